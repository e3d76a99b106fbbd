import type { GroupId } from '../../domain/cluster/groups.js';
import { type Holder, type Holdings, holdingsOf, isLight, type SharedByUsers } from '../../domain/holders.js';
import { limitsOf, RESERVE } from '../../domain/memory-limits.js';
import type { NodeError } from '../../domain/node-error.js';
import { type AttemptId, nameOf } from '../../domain/txn/step.js';
import { type PreparedPart, partBytes, TXN_STATE_BYTES_MAX } from '../../domain/txn/txn-table.js';
import { tooManyPrepared } from '../proposals/respond.js';
import type { TxnStore } from '../store/store.js';

export interface PreparedRoomDependencies extends SharedByUsers {
  readonly store: TxnStore;
  /** The size of the prepared parts in all groups of this node. */
  readonly preparedBytes: () => number;
}

/** Decides whether a leader has room for a prepare, and counts the locked keys by user (docs/rules.md, 28). */
export class PreparedRoom {
  readonly holdings: Holdings;
  readonly #deps: PreparedRoomDependencies;
  /** The parts that this node has prepared for a user. The log does not say whose they are. */
  readonly #parts = new Map<PreparedPart, { readonly group: GroupId; readonly holder: string }>();

  constructor(deps: PreparedRoomDependencies) {
    this.#deps = deps;
    this.holdings = holdingsOf(deps, 'preparedBytes', { used: deps.preparedBytes });
  }

  refusalOf(group: GroupId, holder: Holder, bytes: number): NodeError | undefined {
    const { store, preparedBytes } = this.#deps;
    if (preparedBytes() > limitsOf(this.#deps).preparedBytes && !this.holdings.fitsReserve(holder, bytes)) {
      return tooManyPrepared(store.refusals, 'on one of its nodes');
    }
    if (holder === undefined || this.#fitsGroup(group, holder, bytes)) return undefined;
    return tooManyPrepared(store.refusals, 'in one of its groups');
  }

  /** A group's own limit is replicated and cannot be exceeded. So its reserve lies within it, if there are other users. */
  #fitsGroup(group: GroupId, holder: string, bytes: number): boolean {
    const { store, holders } = this.#deps;
    const machine = store.settledMachine(group);
    if ((holders?.userCount ?? 0) < 2 || machine === undefined || machine.hasRaisedLimits) return true;
    const used = machine.txns.partBytes;
    if ((used + bytes) * (1 + RESERVE) <= TXN_STATE_BYTES_MAX) return true;
    return isLight(this.holdings.heldBy(holder) + bytes, TXN_STATE_BYTES_MAX - used);
  }

  onPrepared(group: GroupId, attempt: AttemptId, holder: Holder): void {
    if (holder === undefined) return;
    const part = this.#deps.store.tableOf(group)?.parts.get(nameOf(attempt));
    if (part === undefined || this.#parts.has(part)) return;
    this.#parts.set(part, { group, holder });
    this.holdings.add(holder, partBytes(part));
  }

  /** To be called periodically while there are parts. */
  releaseResolved(): void {
    for (const [part, { group, holder }] of this.#parts) {
      if (this.#deps.store.tableOf(group)?.parts.get(nameOf(part.attempt)) === part) continue;
      this.#parts.delete(part);
      this.holdings.add(holder, -partBytes(part));
    }
  }
}
