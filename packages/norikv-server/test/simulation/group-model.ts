// The keys of one Raft group, and the changes that each entry must cause. It shares no code with the server, and has
// no index, horizon or compaction: a value stays until an entry names its key.
import type { Cell } from './txn-requests.js';

/** A group's first entry of this format activates expiry events. */
export const EXPIRY_FORMAT = 4;

/** `value` is empty except for a put. */
export interface TextChange extends Cell {
  readonly kind: 'put' | 'delete' | 'touch' | 'expire';
  readonly key: string;
}

/** An entry as a state machine has applied it. */
export interface ObservedEntry {
  readonly index: number;
  readonly format: number;
  /** The group's time after the entry. */
  readonly timeMs: number;
  /** Its calls to the storage. An expired value may have a delete here. */
  readonly staged: readonly TextChange[];
  /** The keys that its requests name, and those that they ask to delete. */
  readonly named: ReadonlySet<string>;
  readonly deleted: ReadonlySet<string>;
  readonly swept: readonly string[];
  /** The keys that the replica has recorded as expired. The model does not use them. */
  readonly reported: readonly string[];
}

/** Updates `state` as a consumer of a watch does. */
export const fold = (state: Map<string, Cell>, { kind, key, value, version, expiresAtMs }: TextChange): void => {
  const before = state.get(key);
  if (kind === 'put') state.set(key, { value, version, expiresAtMs });
  else if (kind !== 'touch') state.delete(key);
  else if (before !== undefined) state.set(key, { ...before, expiresAtMs });
};

export const byKey = (one: TextChange, other: TextChange): number => (one.key < other.key ? -1 : 1);

export class GroupModel {
  /** After the last entry. Values that expired before the activation stay. */
  readonly state = new Map<string, Cell>();
  activation: Pick<ObservedEntry, 'index' | 'timeMs'> | undefined;
  #timeMs = 0;

  /**
   * Returns the entry's changes: first its expiries, sorted by key, then its writes.
   * @throws Error if it removes a live value unasked
   */
  apply({ index, format, timeMs, staged, named, deleted, swept }: ObservedEntry): TextChange[] {
    this.#timeMs = timeMs;
    if (format >= EXPIRY_FORMAT) this.activation ??= { index, timeMs };
    const last = staged.filter(({ key }, at) => staged.findLastIndex((later) => later.key === key) === at);
    const expiries = [...new Set([...named, ...swept])].flatMap((key): TextChange[] =>
      this.#isPending(key) ? [{ kind: 'expire', key, ...this.state.get(key)!, value: '' }] : [],
    );
    const writes = last.filter(({ kind, key }) => kind !== 'delete' || this.isLive(this.state.get(key)));
    const early = writes.find(({ kind, key }) => kind === 'delete' && !deleted.has(key));
    if (early !== undefined) throw new Error(`Entry ${index} removes ${early.key}, which has not expired`);
    const changes = [...expiries.sort(byKey), ...writes];
    for (const change of changes) fold(this.state, change);
    return changes;
  }

  /** By the group's time now. */
  isLive(cell: Cell | undefined): boolean {
    return cell !== undefined && (cell.expiresAtMs === 0 || cell.expiresAtMs > this.#timeMs);
  }

  /** Whether the value expires after the activation, so that its expiry has an event. */
  isCovered({ expiresAtMs }: Cell): boolean {
    return this.activation !== undefined && expiresAtMs > this.activation.timeMs;
  }

  #isPending(key: string): boolean {
    const cell = this.state.get(key);
    return cell !== undefined && this.isCovered(cell) && !this.isLive(cell);
  }
}
