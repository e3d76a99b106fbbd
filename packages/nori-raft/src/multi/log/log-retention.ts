// Which entries a leader asks its log to retain for its followers, although the state machine has made them durable.
// It is only a request: the log's own size limits come first, and a follower that loses entries gets a snapshot.
//
// | follower                 | entries that it lacks are retained                                     |
// |--------------------------|------------------------------------------------------------------------|
// | receives a snapshot      | until the transfer ends                                                |
// | installs one or responds | as long as it makes progress, however far behind it is                 |
// | is silent                | until its node has been silent for `keepLogMs`                         |
// | waits for a snapshot     | not at all: the snapshot will cover them                               |
import { type FollowerProgress, isResponding } from '../../core/progress.js';
import type { GroupHost } from '../group-host.js';
import type { NodeId } from '../ports.js';

/** Progress is awaited for `keepLogMs`, but for at least this many election timeouts: installing takes time. */
const STALL_TIMEOUTS_MIN = 20;

interface Position {
  /** The last entry that the follower has. */
  readonly index: number;
  readonly sinceMs: number;
  /** It has received a snapshot at `index`, and may be too busy installing it to respond. */
  readonly isInstalling: boolean;
}

export class LogRetention {
  readonly #host: GroupHost<never>;
  readonly #group: { nodeOf(replicaId: number): NodeId | undefined };
  /** By replica, of those that lack durable entries. */
  #positions: Map<number, Position> | undefined;

  constructor(host: GroupHost<never>, group: { nodeOf(replicaId: number): NodeId | undefined }) {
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
    const node = this.#group.nodeOf(follower.id);
    return options.keepLogMs > 0 && node !== undefined && !absentNodes.isGivenUp(node, nowMs);
  }
}
