import { type Counter, type Gauge, type Histogram, InstanceMeter, type Meter } from 'nori-observe';
import type { Role } from '../types.js';
import type { RaftEvent } from './ports.js';

const ROLES: readonly Role[] = ['leader', 'follower', 'candidate', 'pre-candidate'];

/** Periodically sampled values. Counts are totals since the node was opened. */
export interface Levels {
  readonly framesSent: number;
  readonly framesDropped: number;
  readonly framesRefused: number;
  readonly messagesDropped: number;
  readonly proposalBytes: number;
  readonly unappliedBytes: number;
  /** Of the stalest replica. */
  readonly stalenessMs: number;
  /** Of the next heartbeat rounds. */
  readonly leaseMs: number;
}

interface Known {
  role: Role;
  /** The last term with a known leader. */
  ledTerm: number;
  hasLeader: boolean;
}

/** Records a node's Raft metrics. No series has a group label, because a node may have thousands of groups. */
export class RaftMetrics {
  /** Seconds from a proposal until it is applied locally. */
  readonly commitDuration: Histogram;
  readonly #meter: InstanceMeter;
  readonly #nowMs: () => number;
  readonly #groups = new Map<number, Known>();
  readonly #byRole: Readonly<Record<Role, Gauge>>;
  readonly #leaderless: Gauge;
  readonly #term: Gauge;
  readonly #leaderChanges: Counter;
  readonly #elections: Readonly<Record<'started' | 'won', Counter>>;
  readonly #snapshots: Readonly<Record<'sent' | 'installed' | 'failed', Counter>>;
  readonly #frames: Readonly<Record<'sent' | 'dropped' | 'refused', Counter>>;
  readonly #messagesDropped: Counter;
  readonly #proposalBytes: Gauge;
  readonly #unappliedBytes: Gauge;
  readonly #staleness: Gauge;
  readonly #lease: Gauge;
  #last: Levels | undefined;

  /** @param nowMs wall-clock time, for events */
  constructor(shared: Meter, nowMs: () => number) {
    const meter = new InstanceMeter(shared, ['raft_term_max', 'raft_staleness_max_seconds', 'raft_lease_seconds']);
    this.#meter = meter;
    this.#nowMs = nowMs;
    const counters = <Result extends string>(name: string, results: readonly Result[], help: string) =>
      Object.fromEntries(results.map((result) => [result, meter.counter(name, { result }, { help })])) as Record<
        Result,
        Counter
      >;
    const roles = { help: 'Replicas on this node, by role.' };
    this.#byRole = Object.fromEntries(
      ROLES.map((role) => [role, meter.gauge('raft_groups', { role }, roles)]),
    ) as Record<Role, Gauge>;
    const leaderless = { help: 'Replicas on this node with no known leader.' };
    this.#leaderless = meter.gauge('raft_groups_without_leader', {}, leaderless);
    const term = { help: 'Highest term seen by any replica on this node.' };
    this.#term = meter.gauge('raft_term_max', {}, term);
    const changes = { help: 'Leader changes observed by replicas on this node.' };
    this.#leaderChanges = meter.counter('raft_leader_changes_total', {}, changes);
    this.#elections = counters(
      'raft_elections_total',
      ['started', 'won'],
      'Elections started and won by replicas on this node.',
    );
    this.#snapshots = counters(
      'raft_snapshots_total',
      ['sent', 'installed', 'failed'],
      'Raft snapshots sent, installed and failed.',
    );
    this.#frames = counters(
      'raft_frames_total',
      ['sent', 'dropped', 'refused'],
      'Peer frames: sent, dropped (no connection or queue full), or refused (received but malformed).',
    );
    const messages = { help: 'Received Raft messages that were dropped as stale or invalid.' };
    this.#messagesDropped = meter.counter('raft_messages_dropped_total', {}, messages);
    this.#proposalBytes = meter.gauge(
      'raft_proposal_bytes',
      {},
      { help: 'Bytes of proposals queued and not yet appended.' },
    );
    const unapplied = { help: 'Bytes of entries committed but not yet applied.' };
    this.#unappliedBytes = meter.gauge('raft_unapplied_bytes', {}, unapplied);
    const staleness = { help: 'Staleness of the stalest replica on this node.' };
    this.#staleness = meter.gauge('raft_staleness_max_seconds', {}, staleness);
    const lease = {
      help: 'Length of the leases of leaders on this node. A failover after its crash takes about as long.',
    };
    this.#lease = meter.gauge('raft_lease_seconds', {}, lease);
    const duration = { help: 'Time from proposing an entry until it is applied on the proposing node.' };
    this.commitDuration = meter.histogram('raft_commit_duration_seconds', {}, duration);
  }

  /** Number of local replicas that are leaders. */
  leading = 0;
  #termMax = 0;

  /** Updates the metrics for an event, and forwards it to the meter. */
  event(event: RaftEvent): void {
    if (event.type === 'raft.role_changed') this.#roleChanged(event.groupId, event.role, event.term, event.leader);
    else if (event.type === 'raft.group_created') this.#roleChanged(event.groupId, 'follower', 0, 0);
    else if (event.type === 'raft.group_removed' || event.type === 'raft.group_failed') this.#forget(event.groupId);
    else if (event.type === 'raft.snapshot_sent') this.#snapshots.sent.inc();
    else if (event.type === 'raft.snapshot_installed') this.#snapshots.installed.inc();
    else if (event.type === 'raft.snapshot_failed') this.#snapshots.failed.inc();
    if (this.#meter.wantsEvents) this.#meter.event({ atMs: this.#nowMs(), ...event });
  }

  #roleChanged(groupId: number, role: Role, term: number, leader: number): void {
    let known = this.#groups.get(groupId);
    if (known === undefined) {
      known = { role, ledTerm: 0, hasLeader: false };
      this.#groups.set(groupId, known);
      this.#count(role, 1);
      this.#leaderless.add(1);
    } else if (known.role !== role) {
      this.#count(known.role, -1);
      this.#count(role, 1);
      if (role === 'pre-candidate' || (role === 'candidate' && known.role !== 'pre-candidate'))
        this.#elections.started.inc();
      known.role = role;
      if (role === 'leader') this.#elections.won.inc();
    }
    if (known.hasLeader !== (leader !== 0)) {
      known.hasLeader = leader !== 0;
      this.#leaderless.add(known.hasLeader ? -1 : 1);
    }
    if (term > this.#termMax) {
      this.#termMax = term;
      this.#term.set(term);
    }
    if (leader === 0 || term === known.ledTerm) return;
    known.ledTerm = term;
    this.#leaderChanges.inc();
  }

  /** All replicas have stopped. */
  end(): void {
    for (const groupId of this.#groups.keys()) this.#forget(groupId);
    this.#meter.close();
  }

  #forget(groupId: number): void {
    const known = this.#groups.get(groupId);
    if (known === undefined) return;
    this.#count(known.role, -1);
    if (!known.hasLeader) this.#leaderless.add(-1);
    this.#groups.delete(groupId);
  }

  #count(role: Role, by: number): void {
    this.#byRole[role].add(by);
    if (role === 'leader') this.leading += by;
  }

  /** Called about once per second. */
  update(levels: Levels): void {
    const last = this.#last;
    this.#last = levels;
    this.#frames.sent.inc(levels.framesSent - (last?.framesSent ?? 0));
    this.#frames.dropped.inc(levels.framesDropped - (last?.framesDropped ?? 0));
    this.#frames.refused.inc(levels.framesRefused - (last?.framesRefused ?? 0));
    this.#messagesDropped.inc(levels.messagesDropped - (last?.messagesDropped ?? 0));
    this.#proposalBytes.set(levels.proposalBytes);
    this.#unappliedBytes.set(levels.unappliedBytes);
    this.#staleness.set(levels.stalenessMs / 1000);
    this.#lease.set(levels.leaseMs / 1000);
  }
}
