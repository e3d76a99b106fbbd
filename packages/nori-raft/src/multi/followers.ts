// The followers of a group that this node leads: how many bytes each lacks, and what it has acknowledged.
import type { FlowControl } from '../options.js';
import type { FollowerProgress } from '../progress.js';
import type { RaftCore } from '../raft-core.js';
import type { GroupHost } from './group-host.js';
import type { DebtVisitor } from './peer-lag.js';
import type { GroupLog, NodeId, StateMachine } from './ports.js';
import type { RestingCore } from './resting-core.js';

/** The state machine is asked for its size at most this often: the estimate may be expensive. */
const SIZE_REFRESH_MS = 1_000;
/** Assumed for each entry of a log that does not implement `dataBytes`. */
const ASSUMED_ENTRY_BYTES = 1024;

/** What {@link Followers} needs of its group. */
export interface FollowedGroup {
  readonly groupId: number;
  readonly replicaId: number;
  readonly machine: StateMachine;
  readonly rest: RestingCore;
  readonly failure: Error | undefined;
  nodeOf(replicaId: number): NodeId | undefined;
}

export class Followers implements FlowControl {
  readonly #host: GroupHost<never>;
  readonly #group: FollowedGroup;
  readonly #log: GroupLog;
  /** Acknowledged bytes of the snapshots in flight, by replica. */
  #snapshotOffsets: Map<number, number> | undefined;
  #sizeBytes = 0;
  #sizeAtMs = Number.NEGATIVE_INFINITY;

  constructor(host: GroupHost<never>, group: FollowedGroup, log: GroupLog) {
    this.#host = host;
    this.#group = group;
    this.#log = log;
  }

  get #core(): RaftCore {
    return this.#group.rest.asleep;
  }

  acknowledged(follower: FollowerProgress, bytes: number): void {
    const node = this.#group.nodeOf(follower.id);
    if (node !== undefined && !follower.learner) this.#host.lags.acknowledged(node, bytes);
  }

  /** A replica has acknowledged `bytes` more of its snapshot, which makes `offset` in total. */
  snapshotAcknowledged(replicaId: number, offset: number, bytes: number): void {
    this.#snapshotOffsets ??= new Map();
    this.#snapshotOffsets.set(replicaId, offset);
    const follower = this.#core.progress.find(({ id }) => id === replicaId);
    if (follower !== undefined) this.acknowledged(follower, bytes);
  }

  snapshotEnded(replicaId: number): void {
    this.#snapshotOffsets?.delete(replicaId);
  }

  /** Visits each voting follower, if this replica is the leader. */
  forEachDebt(visit: DebtVisitor): void {
    const group = this.#group;
    if (group.failure !== undefined) return;
    for (const follower of this.#core.progress) {
      if (follower.id === group.replicaId || follower.learner) continue;
      const node = group.nodeOf(follower.id);
      if (node === undefined) continue;
      visit(node, group.groupId, this.debtBytes(follower), follower.recentActive || follower.wasActive);
    }
  }

  /** See `PeerLag.debtBytes`. */
  debtBytes({ id, state, match, next }: FollowerProgress): number {
    const { commitIndex } = this.#core;
    if (match >= commitIndex) return 0;
    if (state === 'snapshot') {
      const remainingBytes = Math.max(0, this.#snapshotBytes - (this.#snapshotOffsets?.get(id) ?? 0));
      return remainingBytes + this.#logBytes(next, commitIndex);
    }
    // The snapshot that it waits for will include everything that is applied by then.
    if (next < this.#log.firstIndex()) return Math.max(1, this.#snapshotBytes);
    // While probing, `match` may be unknown or predate a snapshot, so `next` is the better estimate.
    return this.#logBytes(state === 'probe' ? next : match + 1, commitIndex);
  }

  #logBytes(first: number, last: number): number {
    return this.#log.dataBytes?.(first, last + 1) ?? Math.max(0, last + 1 - first) * ASSUMED_ENTRY_BYTES;
  }

  /** Estimated size of a snapshot; 0: unknown. */
  get #snapshotBytes(): number {
    const nowMs = this.#host.clock.nowMs();
    if (nowMs - this.#sizeAtMs >= SIZE_REFRESH_MS) {
      this.#sizeAtMs = nowMs;
      this.#sizeBytes = this.#group.machine.snapshotBytes?.() ?? 0;
    }
    return this.#sizeBytes;
  }
}
