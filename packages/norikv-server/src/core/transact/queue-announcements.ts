import type { Clock, TimerHandle } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { QueueStatus } from '../../domain/txn/view.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { QueueCalls } from '../../ports/view-calls.js';
import { ANNOUNCE_EVERY_MS, IDLE_MS } from './contention-queues.js';

/** After announcing, a member pauses this long for each peer. That bounds its calls in a cluster of any size. */
const PAUSE_MS_PER_PEER = 10;
/**
 * How long a received status counts: the interval between announcements, plus the time until an idle queue is dropped.
 */
const VALID_MS = ANNOUNCE_EVERY_MS + IDLE_MS;
const RECEIVED_MAX = 8_192;

export interface QueueAnnouncementsDependencies {
  readonly clock: Clock;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable'>;
  readonly remote: (member: MemberId) => Pick<QueueCalls, 'announce'>;
}

/**
 * Tells the other members which contention queues this one has, and remembers theirs. A member can therefore tell
 * without a round trip that a key is not contended. A queue in use is announced again and again, so a lost announcement
 * only delays contention control, and nothing is sent while no transaction conflicts.
 */
export class QueueAnnouncements {
  readonly #deps: QueueAnnouncementsDependencies;
  /** By name, oldest first. */
  readonly #received = new Map<number, QueueStatus & { readonly untilMs: number }>();
  readonly #unsent = new Map<number, QueueStatus>();
  #timer: TimerHandle | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: QueueAnnouncementsDependencies) {
    this.#deps = deps;
  }

  /** Undefined: no other member has announced this queue lately. */
  statusOf(name: number): QueueStatus | undefined {
    const status = this.#received.get(name);
    return status !== undefined && this.#deps.clock.monotonic() < status.untilMs ? status : undefined;
  }

  receive(queues: readonly QueueStatus[]): void {
    const nowMs = this.#deps.clock.monotonic();
    for (const { name, isLimiting } of queues) {
      this.#received.delete(name);
      this.#received.set(name, { name, isLimiting, untilMs: nowMs + VALID_MS });
    }
    for (const [name, { untilMs }] of this.#received) {
      if (untilMs > nowMs && this.#received.size <= RECEIVED_MAX) break;
      this.#received.delete(name);
    }
  }

  send(status: QueueStatus): void {
    const { clock } = this.#deps;
    this.#unsent.set(status.name, status);
    const delayMs = Math.max(0, this.#pausedUntilMs - clock.monotonic());
    this.#timer ??= clock.setTimer(delayMs, () => this.#flush(), { unref: true });
  }

  close(): void {
    this.#timer?.cancel();
  }

  #flush(): void {
    const { clock, peers, remote } = this.#deps;
    const queues = [...this.#unsent.values()];
    const others = peers.reachable().filter((member) => member !== peers.nodeId);
    this.#unsent.clear();
    this.#timer = undefined;
    this.#pausedUntilMs = clock.monotonic() + PAUSE_MS_PER_PEER * others.length;
    for (const member of others) {
      remote(member)
        .announce(queues)
        .catch(() => {});
    }
  }
}
