import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { PENALTIES } from '../../domain/cluster/unfitness.js';
import type { FitnessStatus, Impairment, ProbeRequest, ProbeResponse, Standing } from '../../ports/leader-fitness.js';
import type { LoadSource } from '../../ports/load-reports.js';
import type { Logger } from '../../ports/logger.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { LinkMonitor } from '../cluster/link-monitor.js';
import { BulkLaneCheck } from './bulk-lane-check.js';
import { Cooldown } from './cooldown.js';
import { DiskComparison } from './disk-comparison.js';
import { QuorumProbation, type QuorumProbationDependencies } from './quorum-probation.js';

/** A node that is impaired, or whose disk may be slow, probes all members once in this many rounds. */
const SURVEY_ROUNDS = 3;
/** A peer's penalty ends unless the peer repeats it within this time. */
const STANDING_LIFETIME_MS = 5_000;
/**
 * How long an impairment outlasts its fault. It doubles if the fault returns within `RELAPSE_MS`. A probe of full size
 * proves the end of the last two faults, so they need less.
 */
const COOLDOWNS_MS: Readonly<Record<Impairment['reason'], { readonly minMs: number; readonly maxMs: number }>> = {
  link: { minMs: 10_000, maxMs: 80_000 },
  disk: { minMs: 10_000, maxMs: 80_000 },
  replication: { minMs: 1_000, maxMs: 80_000 },
  quorum: { minMs: 0, maxMs: 0 },
};
const RELAPSE_MS = 5 * 60_000;

export interface LeaderFitnessDependencies extends QuorumProbationDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly state: () => MetaState;
  readonly links: LinkMonitor;
  readonly source: Pick<LoadSource, 'syncs'>;
  readonly log: Pick<ReplicatedLog, 'isBlank' | 'awaitLeader'> & {
    readonly health: { readonly catchingUp: number };
    readonly isLeading: boolean;
    stalledPeers(): ReadonlySet<string>;
    giveWay(blocked: ReadonlySet<string>, isUp: (nodeId: string) => boolean): void;
    setStandings(standings: readonly Standing[], declinesTransfers: boolean): void;
  };
}

/**
 * Keeps a node from leading while another replica would lead better. It runs on every node, in each round of the
 * {@link LinkMonitor}.
 *
 * Raft replaces only a leader that loses its majority. A leader that is merely bad stays. For example, n1 leads and
 * reaches n3, but has no link with n2. It commits with n3 for ever, while every request that arrives at n2 fails to
 * reach it. Here n1 and n2 both take a penalty, and the leadership moves to n3, which all can reach.
 *
 * 1. That monitor, {@link DiskComparison}, {@link BulkLaneCheck} and {@link QuorumProbation} look for a symptom. Without
 *    one, the node sends nothing.
 * 2. The monitor probes the peers, to learn whether the fault is this node's own.
 * 3. If it is, the node is *impaired*. It takes a penalty, which it repeats to all members in further probes.
 * 4. The Raft log moves each leadership to a replica with a lower penalty, and moves none back meanwhile. A transfer
 *    cannot complete while the leader's entries are lost, so then the leader abdicates.
 *
 * Invariants:
 * - Penalties steer leadership transfers, and in an election only order replicas with equal logs. A lost, late or
 *   repeated probe can misplace a leader for some seconds, but cannot leave a group without one.
 * - A minority that no third node reaches impairs nobody, whether it is down, starting or behind a firewall.
 * - Nothing is stored.
 */
export class LeaderFitness {
  readonly #deps: LeaderFitnessDependencies;
  readonly #links: LinkMonitor;
  readonly #disk = new DiskComparison();
  readonly #lanes: BulkLaneCheck;
  readonly #probation: QuorumProbation;
  readonly #cooldowns: Readonly<Record<Impairment['reason'], ImpairmentCooldown>>;
  readonly #impairedPeers = new Map<string, { readonly standing: Standing; readonly atMs: number }>();
  #surveyedPenalty = 0;

  constructor(deps: LeaderFitnessDependencies) {
    this.#deps = deps;
    this.#links = deps.links;
    // Writes have stopped, so this does not wait for the next round.
    this.#lanes = new BulkLaneCheck(deps.links, () => this.#update(deps.clock.monotonic()));
    this.#probation = new QuorumProbation(deps);
    this.#cooldowns = {
      link: new ImpairmentCooldown('link', deps),
      disk: new ImpairmentCooldown('disk', deps),
      replication: new ImpairmentCooldown('replication', deps),
      quorum: new ImpairmentCooldown('quorum', deps),
    };
  }

  get status(): FitnessStatus {
    const impairments = Object.values(this.#cooldowns).flatMap(({ impairment }) => impairment ?? []);
    return { impairments, unreachable: this.#links.others.filter((id) => this.#links.isBroken(id)) };
  }

  handleProbe({ requestedBy, padding, echoesPadding, ...standing }: ProbeRequest): ProbeResponse {
    if (standing.penalty === 0) this.#impairedPeers.delete(standing.nodeId);
    else this.#impairedPeers.set(standing.nodeId, { standing, atMs: this.#deps.clock.monotonic() });
    // If only this node's frames are lost, it still hears the other node and has no symptom of its own.
    if (requestedBy !== '') this.#links.suspect(requestedBy);
    return {
      syncMs: this.#disk.syncMs,
      hostsMissing: this.#links.hostsMissing,
      bulkBytes: this.#links.bulkBytesFrom(standing.nodeId),
      ...(echoesPadding && padding !== undefined && { padding }),
    };
  }

  onProbed(nodeId: string, response: ProbeResponse): void {
    if (response.syncMs === undefined || hostOf(nodeId) === hostOf(this.#links.standing.nodeId)) return;
    this.#disk.notePeer(nodeId, response.syncMs, this.#deps.clock.monotonic());
  }

  onRound(lateMs: number, survey: () => void): void {
    const links = this.#links;
    const nowMs = this.#deps.clock.monotonic();
    this.#disk.sample(this.#deps.source.syncs(), lateMs, nowMs);
    this.#lanes.onRound(this.#deps.log.stalledPeers());
    this.#probation.onRound(this.#deps.log.isLeading);
    this.#update(nowMs);
    const { penalty } = links.standing;
    const isDue = links.round % SURVEY_ROUNDS === 0 && (penalty > 0 || this.#disk.needsPeers);
    if (!isDue && penalty === this.#surveyedPenalty) return;
    this.#surveyedPenalty = penalty;
    survey();
    if (penalty > 0) this.#startBlankGroups();
  }

  #update(nowMs: number): void {
    const links = this.#links;
    links.standing = this.#judge(nowMs);
    this.#applyStandings(nowMs);
    const { blocked } = this.#lanes;
    if (blocked.length === 0) return;
    const { unlinked } = links;
    this.#deps.log.giveWay(new Set(blocked), (id) => !unlinked.includes(id) || links.isBroken(id));
  }

  #judge(nowMs: number): Standing {
    const { blamed, standing } = this.#links;
    const { isSlow, syncMs = 0, peersMs = 0 } = this.#disk;
    const { link, disk, replication, quorum } = this.#cooldowns;
    const { fault } = this.#probation;
    link.update(blamed.length > 0 ? describeLinks(blamed) : undefined, nowMs);
    disk.update(isSlow ? describeDisk(syncMs, peersMs) : undefined, nowMs);
    replication.update(describeLanes(this.#lanes.blocked) ?? (fault === 'large' ? ONLY_SMALL : undefined), nowMs);
    quorum.update(fault === 'silent' ? NO_RESPONSES : undefined, nowMs);
    const { impairments } = this.status;
    const penalty = Math.max(0, ...impairments.map(({ reason }) => PENALTIES[reason]));
    return {
      nodeId: standing.nodeId,
      penalty,
      reason: impairments.find((each) => PENALTIES[each.reason] === penalty)?.reason ?? '',
      // A disk that is only busy with a backlog needs pacing in order to recover.
      waivesPacing: isSlow && (standing.waivesPacing || this.#deps.log.health.catchingUp === 0),
    };
  }

  #applyStandings(nowMs: number): void {
    const { standing: own } = this.#links;
    // The impairment `quorum` makes a node give up no leadership. It normally has none left, and if it has, the whole
    // network was down and it is no worse than the others.
    const isImpaired = this.status.impairments.some(({ reason }) => reason !== 'quorum');
    const standings = isImpaired ? [own] : [];
    for (const [id, { standing, atMs }] of this.#impairedPeers) {
      if (nowMs - atMs > STANDING_LIFETIME_MS) this.#impairedPeers.delete(id);
      else standings.push(standing);
    }
    // Treat peers without a link as impaired. Their own reports may not arrive, and a leadership transfer that gets no
    // response blocks its group for an election timeout.
    for (const nodeId of this.#links.unlinked.filter((id) => !this.#impairedPeers.has(id))) {
      standings.push(withoutLink(nodeId));
    }
    // Only a leader notices that its entries are lost, so the host's other workers would each have to lead and fail.
    const cutOff = standings.filter(({ reason }) => reason === 'replication').map((it) => hostOf(it.nodeId));
    for (const nodeId of this.#links.others.filter((id) => cutOff.includes(hostOf(id)))) {
      if (!this.#impairedPeers.has(nodeId)) standings.push(withoutLink(nodeId));
    }
    // With these faults, the probes that carry the penalty may be lost too.
    const { replication, quorum } = this.#cooldowns;
    this.#deps.log.setStandings(standings, (replication.impairment ?? quorum.impairment) !== undefined);
  }

  /** All nodes expect a group's preferred leader to start it on first use, and only a started group can move. */
  #startBlankGroups(): void {
    const { log, state } = this.#deps;
    for (const group of state().groupIds()) if (log.isBlank(group)) log.awaitLeader(group)?.catch(() => {});
  }
}

const withoutLink = (nodeId: string): Standing => ({
  nodeId,
  penalty: PENALTIES.link,
  reason: 'link',
  waivesPacing: false,
});

const NO_RESPONSES = 'it receives no responses from a majority of the nodes';
const ONLY_SMALL = 'small packets pass between it and a majority of the nodes, but large ones do not';

const describeNodes = (nodeIds: readonly string[]): string =>
  `${nodeIds.length === 1 ? 'node' : 'nodes'} ${nodeIds.toSorted().join(', ')}`;

const describeLinks = (nodeIds: readonly string[]): string => `it has no link to ${describeNodes(nodeIds)}`;

const describeLanes = (nodeIds: readonly string[]): string | undefined =>
  nodeIds.length === 0
    ? undefined
    : `its heartbeats reach ${describeNodes(nodeIds)}, but its log entries and other large packets do not`;

const describeDisk = (syncMs: number, peersMs: number): string =>
  `its disk takes ${Math.ceil(syncMs)} ms per sync, against ${Math.ceil(peersMs)} ms on other nodes`;

/** Keeps an impairment in force for a while after its fault, so that a flapping fault moves leaders only once. */
class ImpairmentCooldown {
  impairment: Impairment | undefined;
  readonly #reason: Impairment['reason'];
  readonly #logger: Logger;
  readonly #gauge: Gauge;
  readonly #counter: Counter;
  readonly #cooldown: Cooldown;

  constructor(reason: Impairment['reason'], { meter, logger }: Pick<LeaderFitnessDependencies, 'meter' | 'logger'>) {
    this.#reason = reason;
    this.#logger = logger;
    this.#cooldown = new Cooldown({ ...COOLDOWNS_MS[reason], relapseMs: RELAPSE_MS });
    this.#gauge = meter.gauge(
      'cluster_leader_impaired',
      { reason },
      { help: '1 while this node leaves leadership to others, by reason: link, disk, replication or quorum.' },
    );
    this.#counter = meter.counter(
      'cluster_leader_impairments_total',
      { reason },
      { help: 'Times that this node began to leave leadership to others, by reason.' },
    );
  }

  /** @param detail describes the fault; undefined if there is none now */
  update(detail: string | undefined, nowMs: number): void {
    const reason = this.#reason;
    if (detail !== undefined) {
      if (this.impairment === undefined) {
        this.#cooldown.start(nowMs);
        this.#counter.inc();
        this.#logger.warn({ reason }, `This node leaves leadership to other nodes, because ${detail}`);
      }
      this.impairment = { reason, detail };
      this.#cooldown.extend(nowMs);
    } else if (this.impairment !== undefined && !this.#cooldown.isRunning(nowMs)) {
      this.impairment = undefined;
      this.#logger.info({ reason }, `The ${reason} fault no longer keeps this node from leading`);
    }
    this.#gauge.set(Number(this.impairment !== undefined));
  }
}
