import type { Clock, TimerHandle } from 'nori-io';
import type { RaftGroup } from 'nori-raft';
import { FAILOVER_MS } from '../../domain/timing.js';

const INTERVAL_MS = 25;

/**
 * Shortens the first election of the groups that a node starts with. The first request for votes is lost if the peers
 * are not listening yet, and after a restart they refuse votes for a while. The next request would wait for a random
 * timeout. So the preferred leaders repeat their pre-votes for some seconds after each new connection.
 *
 * That decides only who asks for votes, and when. The promises on which leases depend apply as always.
 */
export class FirstElections {
  readonly #clock: Clock;
  readonly #replicaOf: (group: number) => RaftGroup | undefined;
  /** The groups that have had no leader since the start, with their terms at that time. */
  readonly #terms = new Map<number, number>();
  #untilMs = 0;
  #timer: TimerHandle | undefined;

  constructor(clock: Clock, replicaOf: (group: number) => RaftGroup | undefined) {
    this.#clock = clock;
    this.#replicaOf = replicaOf;
  }

  start(replicas: Iterable<RaftGroup>): void {
    for (const { groupId, leader, term } of replicas) if (leader === 0) this.#terms.set(groupId, term);
    this.onPeerConnected();
  }

  onPeerConnected(): void {
    this.#untilMs = this.#clock.monotonic() + FAILOVER_MS;
    this.#campaign();
  }

  onLeader(group: number): void {
    this.#terms.delete(group);
  }

  close(): void {
    this.#terms.clear();
    this.#timer?.cancel();
  }

  #campaign(): void {
    this.#timer?.cancel();
    for (const [group, term] of this.#terms) {
      const replica = this.#replicaOf(group);
      // A later term means that an election has begun, which another campaign would disrupt.
      if (replica?.term === term) replica.campaignIfPreferred();
      else this.#terms.delete(group);
    }
    if (this.#terms.size === 0 || this.#clock.monotonic() >= this.#untilMs) return;
    this.#timer = this.#clock.setTimer(INTERVAL_MS, () => this.#campaign(), { unref: true });
  }
}
