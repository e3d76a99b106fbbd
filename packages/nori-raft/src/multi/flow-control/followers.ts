import type { FlowControl } from '../../core/options.js';
import { type FollowerProgress, isResponding } from '../../core/progress.js';
import { jointVote } from '../../core/quorum.js';
import type { RaftCore } from '../../core/raft-core.js';
import type { GroupHost } from '../group-host.js';
import type { GroupLog, NodeId, StateMachine } from '../ports.js';
import type { QuiescibleCore } from '../quiescence/quiescible-core.js';
import { ReplicaCopies, type ReplicaCopy } from '../snapshot/replica-copies.js';
import type { DebtVisitor } from './peer-lag.js';
import type { WindowUser } from './send-windows.js';

/** The state machine is asked for its size at most this often: the estimate may be expensive. */
const SIZE_REFRESH_MS = 1_000;
/** Assumed for each entry of a log that does not implement `dataBytes`. */
const ASSUMED_ENTRY_BYTES = 1024;
/** Election timeouts that a follower waits for a cheaper snapshot while its node receives no other. */
const SHORTCUT_WAIT_TIMEOUTS = 10;

export interface FollowedGroup {
  readonly groupId: number;
  readonly replicaId: number;
  readonly machine: StateMachine;
  readonly quiescence: QuiescibleCore;
  readonly failure: Error | undefined;
  nodeOf(replicaId: number): NodeId | undefined;
  isSuperseded(replicaId: number): boolean;
  resumeAppends(replicaId: number): void;
}

/**
 * Flow control for the followers of a group that this node leads. It estimates how many bytes each one lacks, and
 * decides whether to send entries, wait, or send a snapshot instead.
 */
export class Followers implements FlowControl, WindowUser {
  readonly copies: ReplicaCopies;
  readonly #host: GroupHost<never>;
  readonly #group: FollowedGroup;
  readonly #log: GroupLog;
  /**
   * A *shortcut* is a snapshot that is sent although the log has what the follower lacks. By replica: since when it has
   * waited for one, or `spent` if it has had its chance and replays the log until it has caught up.
   */
  #shortcuts: Map<number, number | 'spent'> | undefined;
  #sizeBytes = 0;
  #sizeAtMs = Number.NEGATIVE_INFINITY;

  constructor(host: GroupHost<never>, group: FollowedGroup, log: GroupLog) {
    this.#host = host;
    this.#group = group;
    this.#log = log;
    this.copies = new ReplicaCopies(host, group.groupId);
  }

  get #core(): RaftCore {
    return this.#group.quiescence.peek;
  }

  admit(follower: FollowerProgress, isCatchUp: boolean): 'send' | 'wait' | 'snapshot' {
    const node = this.#group.nodeOf(follower.id);
    if (node === undefined) return 'send';
    // A silent replica gets no share of the window. Its next heartbeat response resumes it.
    if (!isResponding(follower)) return 'wait';
    if (!isCatchUp) this.#shortcuts?.delete(follower.id);
    // An acknowledgement of an earlier append would make the core abandon the snapshot.
    else if (this.#wantsShortcut(follower, node)) return follower.inflightBytes === 0 ? 'snapshot' : 'wait';
    return this.#host.windows.admit(node, this, follower.id, isCatchUp) ? 'send' : 'wait';
  }

  #wantsShortcut({ id, next }: FollowerProgress, node: NodeId): boolean {
    const sinceMs = this.#shortcuts?.get(id);
    if (sinceMs === 'spent') return false;
    const { clock, lags, options } = this.#host;
    const excessBytes = this.#logBytes(next, this.#core.appliedIndex) - options.snapshotLagBytes;
    if (excessBytes <= 0 || this.#snapshotBytes === 0 || excessBytes <= 2 * this.#snapshotBytes) {
      this.#shortcuts?.delete(id);
      return false;
    }
    const nowMs = clock.nowMs();
    const idleMs = nowMs - Math.max(sinceMs ?? nowMs, lags.snapshotProgressMs(node));
    const isOverdue = idleMs > SHORTCUT_WAIT_TIMEOUTS * options.electionTimeoutMs;
    this.#shortcuts ??= new Map();
    this.#shortcuts.set(id, isOverdue ? 'spent' : (sinceMs ?? nowMs));
    return !isOverdue;
  }

  sent(follower: FollowerProgress, bytes: number, isCatchUp: boolean): void {
    const node = this.#group.nodeOf(follower.id);
    if (node !== undefined) this.#host.windows.sent(node, bytes, isCatchUp);
  }

  acknowledged(follower: FollowerProgress, bytes: number): void {
    const node = this.#group.nodeOf(follower.id);
    if (node === undefined) return;
    this.#host.windows.acknowledged(node, bytes);
    if (this.#countsAsLag(follower)) this.#host.lags.acknowledged(node, bytes);
  }

  #countsAsLag({ id, learner }: FollowerProgress): boolean {
    return !learner || this.copies.needsPacing(id);
  }

  resume(replicaId: number): void {
    this.#group.resumeAppends(replicaId);
  }

  forEachInflight(visit: (node: NodeId, bytes: number) => void): void {
    if (this.#group.failure !== undefined) return;
    for (const follower of this.#core.progress) {
      // A replica that has failed or was removed never acknowledges, and must not block the other groups.
      if (follower.inflightBytes === 0 || !isResponding(follower)) continue;
      const node = this.#group.nodeOf(follower.id);
      if (node !== undefined) visit(node, follower.inflightBytes);
    }
  }

  /** Whether the snapshot that a replica needs should wait for its node to catch up in other groups. */
  defersSnapshot(replicaId: number, node: NodeId): boolean {
    if (typeof this.#shortcuts?.get(replicaId) === 'number' || !this.#host.windows.defersSnapshots(node)) return false;
    // Never at the cost of this group's quorum.
    const { config, progress } = this.#core;
    const healthy = progress.filter((f) => f.id !== replicaId && f.state === 'replicate' && isResponding(f));
    const { voters, votersOutgoing } = config;
    return jointVote(voters, votersOutgoing, (voter) => healthy.some(({ id }) => id === voter)) === 'won';
  }

  snapshotStarted(replicaId: number, node: NodeId): void {
    this.copies.snapshotStarted(replicaId, this.#log.firstIndex());
    this.#host.windows.snapshotStarted(node);
  }

  /** A replica has acknowledged `bytes` more of its snapshot, which makes `offset` in total. */
  snapshotAcknowledged(replicaId: number, node: NodeId, offset: number, bytes: number): void {
    this.copies.snapshotAcknowledged(replicaId, offset);
    const { clock, lags } = this.#host;
    lags.snapshotProgressed(node, clock.nowMs());
    if (this.#core.progress.some(({ id, learner }) => id === replicaId && !learner)) lags.acknowledged(node, bytes);
  }

  snapshotEnded(replicaId: number, isRefused: boolean): void {
    // A busy receiver is retried.
    if (isRefused) return;
    this.#shortcuts ??= new Map();
    this.#shortcuts.set(replicaId, 'spent');
  }

  addCopies(copies: ReplicaCopy[]): void {
    if (this.#group.failure !== undefined) return;
    for (const follower of this.#core.progress) {
      const node = this.copies.has(follower.id) ? this.#group.nodeOf(follower.id) : undefined;
      if (node !== undefined) copies.push(this.copies.describe(follower, node, this.#snapshotBytes));
    }
  }

  /** Visits each follower that counts for `PeerLag`, if this replica is the leader. */
  forEachDebt(visit: DebtVisitor): void {
    const group = this.#group;
    if (group.failure !== undefined) return;
    for (const follower of this.#core.progress) {
      if (follower.id === group.replicaId || !this.#countsAsLag(follower)) continue;
      const node = group.nodeOf(follower.id);
      // A lost replica's debt would never be paid, and must not count against its successor's node.
      if (node === undefined || (!isResponding(follower) && group.isSuperseded(follower.id))) continue;
      visit(node, group.groupId, this.#debtBytes(follower), isResponding(follower));
    }
  }

  /** See `PeerLag.debtBytes`. */
  #debtBytes({ id, state, match, next }: FollowerProgress): number {
    const { commitIndex } = this.#core;
    if (match >= commitIndex) return 0;
    if (state === 'snapshot') {
      const remainingBytes = Math.max(0, this.#snapshotBytes - this.copies.offsetOf(id));
      return remainingBytes + this.#logBytes(next, commitIndex);
    }
    // The snapshot that it waits for will include everything that is applied by then.
    const awaitsSnapshot = next < this.#log.firstIndex() || typeof this.#shortcuts?.get(id) === 'number';
    if (awaitsSnapshot) return Math.max(1, this.#snapshotBytes);
    // While probing, `match` may be unknown or predate a snapshot, so `next` is the better estimate.
    return this.#logBytes(state === 'probe' ? next : match + 1, commitIndex);
  }

  /** Bytes of committed entries that a follower lacks; Infinity: the log no longer has them all. */
  replayBytes({ match }: FollowerProgress): number {
    if (match + 1 < this.#log.firstIndex()) return Number.POSITIVE_INFINITY;
    return this.#logBytes(match + 1, this.#core.commitIndex);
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
