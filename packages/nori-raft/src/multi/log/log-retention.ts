import { type FollowerProgress, isResponding } from '../../core/progress.js';
import type { RaftCore } from '../../core/raft-core.js';
import type { GroupHost } from '../group-host.js';
import type { NodeId } from '../ports.js';
import type { AbsentNodes } from './absent-nodes.js';

/** Progress is awaited for `keepLogMs`, but for at least this many election timeouts: installing takes time. */
export const STALL_TIMEOUTS_MIN = 20;

interface RetainingGroup {
  nodeOf(replicaId: number): NodeId | undefined;
  isSuperseded(replicaId: number): boolean;
}

interface Position {
  /** The last entry that the follower has. */
  readonly index: number;
  readonly sinceMs: number;
  /** It has received a snapshot at `index`, and may be too busy installing it to respond. */
  readonly isInstalling: boolean;
}

/**
 * Decides which entries a leader asks its log to retain for its followers, although the state machine has made them
 * durable. The log's own size limits come first, and a follower that loses entries gets a snapshot.
 *
 * | follower                 | entries that it lacks are retained                     |
 * |--------------------------|--------------------------------------------------------|
 * | receives a snapshot      | until the transfer ends                                |
 * | installs one or responds | as long as it makes progress, however far behind it is |
 * | is silent                | until its node has been silent for `keepLogMs`         |
 * | is silent and superseded | not at all: its node has a newer replica               |
 * | waits for a snapshot     | not at all: the snapshot will cover them               |
 */
export class LogRetention {
  readonly #host: GroupHost<never>;
  readonly #group: RetainingGroup;
  /** By replica, for followers that lack durable entries. */
  #positions: Map<number, Position> | undefined;

  constructor(host: GroupHost<never>, group: RetainingGroup) {
    this.#host = host;
    this.#group = group;
  }

  snapshotArrived(replicaId: number, index: number): void {
    this.#positions ??= new Map();
    this.#positions.set(replicaId, { index, sinceMs: this.#host.clock.nowMs(), isInstalling: true });
  }

  /**
   * The first entry to retain; Infinity: none.
   * @param first the first index of the log
   * @param stored the state machine is durable up to here
   */
  wantedFrom(followers: readonly FollowerProgress[], first: number, stored: number): number {
    if (followers.length === 0) this.#positions = undefined;
    let wantedFrom = Number.POSITIVE_INFINITY;
    for (const follower of followers) {
      const index = follower.state === 'replicate' ? follower.match : follower.next - 1;
      if (index >= stored || follower.next < first) continue;
      if (this.#isAwaited(follower, index)) wantedFrom = Math.min(wantedFrom, index + 1);
    }
    return wantedFrom;
  }

  #isAwaited(follower: FollowerProgress, index: number): boolean {
    if (follower.state === 'snapshot') return true;
    const { absentNodes, clock, options } = this.#host;
    const nowMs = clock.nowMs();
    this.#positions ??= new Map();
    let position = this.#positions.get(follower.id);
    if (position?.index !== index) {
      position = { index, sinceMs: nowMs, isInstalling: false };
      this.#positions.set(follower.id, position);
    }
    if (isResponding(follower) || (position.isInstalling && follower.state === 'probe')) {
      return nowMs - position.sinceMs < Math.max(options.keepLogMs, STALL_TIMEOUTS_MIN * options.electionTimeoutMs);
    }
    if (this.#group.isSuperseded(follower.id)) return false;
    const node = this.#group.nodeOf(follower.id);
    return options.keepLogMs > 0 && node !== undefined && !absentNodes.isGivenUp(node, nowMs);
  }
}

/** Leaders detect a partitioned node after two seconds, and a stopped one at once. */
const PERIOD_MS = 5_000;

/**
 * Retains the entries committed since a replica became absent, although the state machine has made them durable. An
 * absence is detected some seconds late, so the newest entries are always retained.
 *
 *     dropped | retained ........................ |
 *             #from         #next                 last index
 *             5 to 10 s ago at most 5 s ago       both stop advancing while a replica is absent
 *
 * Every replica does this, because it may lead next. A leader also uses {@link LogRetention}.
 */
export class RetentionWindow {
  #from: number;
  #next: number;
  #movedMs: number;

  /** @param firstIndex first index of the recovered log: a replica may have been absent before the restart */
  constructor(firstIndex: number, nowMs: number) {
    this.#from = firstIndex;
    this.#next = firstIndex;
    this.#movedMs = nowMs;
  }

  /**
   * The first index that absent replicas may need; undefined if there are no other replicas. Call it about once per
   * second.
   */
  wantedFrom(
    core: RaftCore,
    peers: ReadonlyMap<number, NodeId>,
    absentNodes: AbsentNodes,
    nowMs: number,
  ): number | undefined {
    const { id, config, commitIndex } = core;
    let hasOthers = false;
    let isAnyAbsent = false;
    for (const ids of [config.voters, config.votersOutgoing, config.learners]) {
      for (const other of ids) {
        if (other === id) continue;
        hasOthers = true;
        const node = peers.get(other);
        isAnyAbsent ||= node !== undefined && absentNodes.isAwaited(node, nowMs);
      }
    }
    const from = this.#keptFrom(nowMs, commitIndex, isAnyAbsent);
    return hasOthers ? from : undefined;
  }

  #keptFrom(nowMs: number, commitIndex: number, isAnyAbsent: boolean): number {
    if (!isAnyAbsent && nowMs - this.#movedMs >= PERIOD_MS) {
      this.#from = this.#next;
      this.#next = commitIndex + 1;
      this.#movedMs = nowMs;
    }
    return this.#from;
  }
}
