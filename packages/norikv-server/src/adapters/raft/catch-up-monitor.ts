// Decides whether this node's replicas are too far behind their leaders for the node to be ready.
//
// A node starts out behind. It is caught up once all its replicas are fresh at the same time, and is behind again when
// one of them falls much further back. The gap between the two thresholds keeps readiness from flapping.

import type { RaftGroup } from 'nori-raft';
import { ELECTION_MS, FAILOVER_MS, QUORUM_TIMEOUT_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';

/** A replica with less staleness is fresh. An idle group stays fresh through its heartbeats. */
const FRESH_MS = ELECTION_MS;
/** A replica with more staleness makes a node that had caught up unready. */
const FAR_BEHIND_MS = SLOW_FAILOVER_MS;
/** After an election or a pause of this process, a replica has this long to learn that it has missed nothing. */
const GRACE_MS = FAILOVER_MS;
/** How long a node that is behind waits for a group without a leader: its other replicas may be starting. */
const LEADER_TIMEOUT_MS = QUORUM_TIMEOUT_MS;

/** What the monitor reads of a replica. */
export type MonitoredReplica = Pick<RaftGroup, 'groupId' | 'replicaId' | 'role' | 'leader' | 'stalenessMs' | 'status'> &
  Partial<Pick<RaftGroup, 'applyState'>>;

interface StaleReplica {
  /** Since when it has been stale while it knew a leader; undefined: it knows none. */
  readonly sinceMs: number | undefined;
  /** When it last knew a leader while stale; otherwise when the node started. */
  readonly ledMs: number;
}

export class CatchUpMonitor {
  readonly #startedMs: number;
  readonly #isEmptied: (groupId: number) => boolean;
  #stale = new Map<number, StaleReplica>();
  #isBehind = true;

  constructor(startedMs: number, isEmptied: (groupId: number) => boolean = () => false) {
    this.#isEmptied = isEmptied;
    this.#startedMs = startedMs;
  }

  /** The result of the last sample. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /**
   * Must be called at least once a second.
   * @returns how many replicas keep the node from being ready
   */
  sample(replicas: Iterable<MonitoredReplica>, nowMs: number): number {
    const isStarting = nowMs - this.#startedMs < LEADER_TIMEOUT_MS;
    const stale = new Map<number, StaleReplica>();
    let count = 0;
    for (const replica of replicas) {
      const { groupId, role, leader, stalenessMs } = replica;
      if (role === 'leader' || stalenessMs < FRESH_MS) continue;
      // It must also apply the entries after its snapshot before the node is ready again.
      if (replica.applyState === 'halted' && this.#isEmptied(groupId)) {
        this.#isBehind = true;
        count++;
      }
      // A replica that is being repaired must not take the node's other groups out of service.
      if (replica.applyState === 'paused' || replica.applyState === 'halted') continue;
      const before = this.#stale.get(groupId);
      if (leader === 0) {
        // A group without a quorum is not this node's fault, and must not take its other groups out of service.
        const ledMs = before?.ledMs ?? this.#startedMs;
        stale.set(groupId, { sinceMs: undefined, ledMs });
        if (nowMs - ledMs < LEADER_TIMEOUT_MS) count++;
      } else if (isVoter(replica)) {
        const sinceMs = before?.sinceMs ?? nowMs;
        stale.set(groupId, { sinceMs, ledMs: nowMs });
        if (stalenessMs > FAR_BEHIND_MS && nowMs - sinceMs >= GRACE_MS) this.#isBehind = true;
        count++;
      } else if (isStarting) count++;
    }
    this.#stale = stale;
    if (count === 0) this.#isBehind = false;
    return this.#isBehind ? count : 0;
  }
}

/** No quorum depends on a learner, and every replica that moves to this node begins as one. */
const isVoter = (replica: MonitoredReplica): boolean => {
  const { voters, votersOutgoing } = replica.status().config;
  return voters.includes(replica.replicaId) || votersOutgoing.includes(replica.replicaId);
};
