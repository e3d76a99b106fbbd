// The keys of one Raft group, and the changes that each entry must cause. It shares no code with the server, and has
// no index, horizon or compaction: a value stays until an entry names its key.
import type { Cell } from '../clients/txn-requests.js';

/** A group's first entry of this format activates expiry events. */
export const EXPIRY_FORMAT = 4;

/** `value` is empty except for a put. */
export interface TextChange extends Cell {
  readonly kind: 'put' | 'delete' | 'touch' | 'expire';
  readonly key: string;
}

/** A part of a transaction over several groups that an entry has prepared. */
export interface ObservedPart {
  readonly attempt: string;
  readonly version: Cell['version'];
  readonly keys: ReadonlySet<string>;
  /** The kind of each key's write. Empty if the part was rejected. */
  readonly writes: ReadonlyMap<string, TextChange['kind']>;
  /** What a commit stores. Only a split needs it, because no resolve shows it then. */
  readonly changes: readonly TextChange[];
}

export interface ObservedResolve {
  readonly attempt: string;
  /** Of the prepare; 0: any. */
  readonly index: number;
  readonly commits: boolean;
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
  readonly prepared: readonly ObservedPart[];
  readonly resolves: readonly ObservedResolve[];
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
  /** The prepared parts, by attempt. */
  readonly parts = new Map<string, ObservedPart>();
  /** The parts that the last entry has resolved, and whether each has committed. */
  resolved: ReadonlyMap<ObservedPart, boolean> = new Map();
  #timeMs = 0;

  /**
   * Returns the entry's changes: first its expiries, sorted by key, then its writes.
   * @throws Error if it removes a live value unasked, or ignores a lock
   */
  apply({ index, format, timeMs, staged, named, deleted, swept, prepared, resolves }: ObservedEntry): TextChange[] {
    this.#timeMs = timeMs;
    if (format >= EXPIRY_FORMAT) this.activation ??= { index, timeMs };
    const last = staged.filter(({ key }, at) => staged.findLastIndex((later) => later.key === key) === at);
    const locked = new Set([...this.parts.values()].flatMap(({ keys }) => [...keys]));
    const committed = this.#resolve(resolves);
    // A lock postpones the expiry until the last locker's resolve, and a committed write replaces the value in time.
    const isFreed = (key: string): boolean => !committed.has(key) && this.lockersOf(key) === 0;
    const unlocked = [...this.resolved.keys()].flatMap(({ keys }) => [...keys].filter(isFreed));
    const examined = [...[...named, ...swept].filter((key) => !locked.has(key)), ...unlocked];
    for (const part of prepared) {
      const prolonged = [...part.keys].find((key) => locked.has(key) && this.#isPending(key));
      if (prolonged !== undefined) throw new Error(`Entry ${index} adds a locker to ${prolonged}, which has expired`);
      const writes = [...part.writes].filter(([key, kind]) => kind !== 'delete' || this.isLive(this.state.get(key)));
      this.parts.set(part.attempt, { ...part, writes: new Map(writes) });
    }
    const expiries = [...new Set(examined)].flatMap((key): TextChange[] =>
      this.#isPending(key) ? [{ kind: 'expire', key, ...this.state.get(key)!, value: '' }] : [],
    );
    const writes = last.flatMap((change): TextChange | [] => {
      const { kind: stagedKind, key, value } = change;
      const part = committed.get(key);
      if (part === undefined && stagedKind === 'delete' && !this.isLive(this.state.get(key))) return [];
      const kind = part?.writes.get(key) ?? stagedKind;
      const version = part === undefined || kind !== 'delete' ? change.version : part.version;
      return { ...change, kind, version, value: kind === 'put' ? value : '' };
    });
    const early = writes.find(({ kind, key }) => kind === 'delete' && !deleted.has(key) && !committed.has(key));
    if (early !== undefined) throw new Error(`Entry ${index} removes ${early.key}, which has not expired`);
    const intruder = writes.find(({ key }) => this.lockersOf(key) > 0);
    if (intruder !== undefined) throw new Error(`Entry ${index} writes ${intruder.key}, which is locked`);
    const changes = [...expiries.sort(byKey), ...writes];
    for (const change of changes) fold(this.state, change);
    return changes;
  }

  /** Returns the part that writes each key. */
  #resolve(resolves: readonly ObservedResolve[]): Map<string, ObservedPart> {
    const resolved = new Map<ObservedPart, boolean>();
    for (const { attempt, index, commits } of resolves) {
      const part = this.parts.get(attempt);
      if (part === undefined || (index !== 0 && index !== part.version.index)) continue;
      this.parts.delete(attempt);
      resolved.set(part, commits);
    }
    this.resolved = resolved;
    const committed = [...resolved.keys()].filter((part) => resolved.get(part));
    return new Map(committed.flatMap((part) => [...part.writes.keys()].map((key) => [key, part] as const)));
  }

  /** The model of a group of a split, which has some of the keys and no part. */
  inheritedBy(hasKey: (key: string) => boolean): GroupModel {
    const model = new GroupModel();
    for (const [key, cell] of this.state) if (hasKey(key)) model.state.set(key, cell);
    model.activation = this.activation;
    model.#timeMs = this.#timeMs;
    return model;
  }

  /** The number of prepared parts that name the key. */
  lockersOf(key: string): number {
    return [...this.parts.values()].filter(({ keys }) => keys.has(key)).length;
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
