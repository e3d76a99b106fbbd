import type { Clock } from 'nori-io';
import type { MultiRaft, PeerTransport, RaftGroup } from 'nori-raft';
import { asGroupId, type GroupId } from '../../domain/cluster/groups.js';
import { FAILOVER_MS } from '../../domain/timing.js';
import type { ObservedReplica } from '../../ports/contact.js';
import type { Backlog } from '../../ports/health.js';
import type { Placement } from '../../ports/placement.js';
import type { PeerLag, TroubledCopy } from '../../ports/replicated-log.js';
import type { BallastedStorage } from './ballasted-storage.js';
import { CatchUpMonitor } from './catch-up-monitor.js';
import { LatePeers } from './late-peers.js';
import type { WriteFlowControl } from './write-flow-control.js';

/** Leaders step down earlier. The longer wait keeps one slow write from making the node unready. */
const DISK_STALLED_MS = FAILOVER_MS;

interface LogHealthDependencies {
  readonly clock: Clock;
  readonly storage: Pick<BallastedStorage, 'stalledMs'>;
  readonly transport: PeerTransport;
  readonly placement: Placement;
}

/** What health, readiness and placement read of the Raft log. It changes nothing, and works while the log is closed. */
export class LogHealth {
  readonly #deps: LogHealthDependencies;
  readonly #flow: WriteFlowControl;
  readonly #multi: () => MultiRaft | undefined;
  /** The commit index at the start, of the replicas that may not have applied it yet. */
  readonly #replayTargets = new Map<RaftGroup, number>();
  readonly #latePeers = new LatePeers();
  #catchUp!: CatchUpMonitor;

  /** @param multi undefined unless the log is open */
  constructor(deps: LogHealthDependencies, flow: WriteFlowControl, multi: () => MultiRaft | undefined) {
    this.#deps = deps;
    this.#flow = flow;
    this.#multi = multi;
  }

  onOpened(isEmptied: (group: number) => boolean): void {
    this.#catchUp = new CatchUpMonitor(this.#deps.clock.monotonic(), isEmptied);
  }

  /** Call when the stored replicas are open. */
  onReplayBegun(): void {
    for (const replica of this.#multi()?.groups ?? []) this.#replayTargets.set(replica, replica.commitIndex);
  }

  /** Must be called about twice a second. @returns how many replicas are behind */
  sample(): number {
    const multi = this.#multi();
    return multi === undefined ? 0 : this.#catchUp.sample(multi.groups, this.#deps.clock.monotonic());
  }

  /** Must be called twice a second. */
  samplePeers(): void {
    this.#latePeers.sample(this.#multi()?.peerLag() ?? new Map());
  }

  /** Entries that were committed before the start and are not applied yet, except those of suspended replicas. */
  get entriesToReplay(): number {
    let count = 0;
    for (const [replica, index] of this.#replayTargets) {
      const isRunning = this.#multi()?.group(replica.groupId) === replica && replica.applyState === 'running';
      if (isRunning && replica.appliedIndex < index) count += index - replica.appliedIndex;
      else this.#replayTargets.delete(replica);
    }
    return count;
  }

  /** As of the last sample. */
  get isBehind(): boolean {
    return this.#catchUp.isBehind;
  }

  /** How many replicas keep this node from being ready: after a start, and when it has fallen far behind later. */
  get catchingUp(): number {
    return this.#multi() !== undefined && this.isBehind ? this.sample() : 0;
  }

  /** The nodes whose snapshots need more log than this node's disk allows. */
  troubledCopies(): readonly TroubledCopy[] {
    return (this.#multi()?.replicaCopies() ?? [])
      .filter(({ node, overruns }) => overruns > 0 || node === this.#flow.pacedFor)
      .map(({ node, groupId, overruns }) => ({ nodeId: node, group: asGroupId(groupId), overruns }));
  }

  /** The rest of each snapshot that this node is sending. */
  snapshotBacklogs(): Backlog[] {
    return (this.#multi()?.replicaCopies() ?? []).map(({ node, remainingBytes }) => ({
      peer: node,
      bytes: remainingBytes,
    }));
  }

  /** Whether the replica that the placement assigns to this node is a voter, as far as it knows. */
  votesIn(group: GroupId): boolean {
    const multi = this.#multi();
    const assigned = multi && this.#deps.placement.replicaOf(group);
    if (assigned === undefined) return false;
    const replica = multi!.group(group);
    // An initial voter is created on first use.
    if (replica?.replicaId !== assigned.replicaId) return assigned.bootstrap;
    return replica.config.voters.includes(replica.replicaId);
  }

  observedReplicas(): Iterable<ObservedReplica> {
    return this.#multi()?.groups ?? [];
  }

  /** Whether nori-raft refuses proposals because a write to the log does not complete. */
  get isDiskStalled(): boolean {
    return this.#multi()?.isDiskStalled === true;
  }

  /** How long the oldest write to the log has been in flight, if the disk is stalled. Otherwise 0. */
  get diskStalledMs(): number {
    const ms = this.isDiskStalled ? this.#deps.storage.stalledMs() : 0;
    return ms >= DISK_STALLED_MS ? ms : 0;
  }

  /** The nodes that have a voter in a group that this node leads. */
  peerLag(): readonly PeerLag[] {
    const multi = this.#multi();
    if (multi === undefined) return [];
    const lags = multi.peerLag();
    const reachable = new Set(this.#deps.transport.reachable?.() ?? lags.keys());
    return Array.from(lags, ([nodeId, { debtBytes }]) => ({
      nodeId,
      bytes: debtBytes,
      isLate: this.#latePeers.has(nodeId),
      isDisconnected: !reachable.has(nodeId),
      ...this.#flow.pacingOf(nodeId),
    }));
  }
}
