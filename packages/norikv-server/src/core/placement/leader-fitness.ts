import type { Clock, TimerHandle } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { asNodeError } from '../../domain/node-error.js';
import type {
  FitnessStatus,
  Impairment,
  PeerLinks,
  ProbeRequest,
  ProbeResponse,
  Probes,
  ReachedNode,
  Standing,
} from '../../ports/leader-fitness.js';
import type { LoadSource } from '../../ports/load-reports.js';
import type { Logger } from '../../ports/logger.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { ClusterDirectory } from '../cluster/cluster-directory.js';
import { DiskComparison } from './disk-comparison.js';
import { LinkMonitor } from './link-monitor.js';

const ROUND_MS = 500;
const CALL_TIMEOUT_MS = 3_000;
/** Shorter, so that a frozen target does not hold back the results for the others. */
const INDIRECT_TIMEOUT_MS = 1_000;
/** The third nodes that are asked in one round. */
const INDIRECT_PROBERS = 3;
/** A node that is impaired, or whose disk may be slow, probes all members once in this many rounds. */
const SURVEY_ROUNDS = 3;
/** A peer's penalty ends unless the peer repeats it within this time. */
const STANDING_LIFETIME_MS = 5_000;
/** How long an impairment outlasts its fault. It doubles if the fault returns within `RELAPSE_MS`. */
const COOLDOWN_MS = { min: 10_000, max: 80_000 };
const RELAPSE_MS = 5 * 60_000;
/** A missing link fails requests, while a slow disk only delays them. */
const PENALTIES: Readonly<Record<Impairment['reason'], number>> = { disk: 1, link: 2 };

export interface LeaderFitnessDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  readonly directory: Pick<ClusterDirectory, 'nodeId' | 'presence'>;
  readonly state: () => MetaState;
  readonly links: PeerLinks;
  readonly probes: Probes;
  readonly source: Pick<LoadSource, 'syncs'>;
  readonly log: Pick<ReplicatedLog, 'isBlank' | 'awaitLeader'> & {
    readonly catchingUp: number;
    setStandings(standings: readonly Standing[], declinesTransfers: boolean): void;
  };
}

/**
 * Keeps a node from leading while another replica would lead better. It runs on every node, twice a second.
 *
 * 1. {@link LinkMonitor} and {@link DiskComparison} look for a symptom. Without one, the node sends nothing.
 * 2. The node probes its peers, to learn whether the fault is its own.
 * 3. If it is, the node is *impaired*. It takes a penalty, which it repeats to all members in further probes.
 * 4. The Raft log moves each leadership to a replica with a lower penalty, and moves none back meanwhile.
 *
 * Invariants:
 * - Penalties steer only leadership transfers, never elections. A lost, late or repeated probe can misplace a leader
 *   for some seconds, but cannot leave a group without one.
 * - A peer that no third node reaches impairs nobody, whether it is down, starting or behind a firewall.
 * - Nothing is stored. An older release takes no penalty and probes for nobody, but its refusal proves a link.
 */
export class LeaderFitness {
  readonly #deps: LeaderFitnessDependencies;
  readonly #nodeId: string;
  readonly #links: LinkMonitor;
  readonly #disk = new DiskComparison();
  readonly #linkCooldown: ImpairmentCooldown;
  readonly #diskCooldown: ImpairmentCooldown;
  readonly #impairedPeers = new Map<string, { readonly standing: Standing; readonly atMs: number }>();
  readonly #olderPeers = new Set<string>();
  #standing: Standing;
  #rounds = 0;
  #timer: TimerHandle | undefined;

  constructor(deps: LeaderFitnessDependencies) {
    this.#deps = deps;
    this.#nodeId = deps.directory.nodeId;
    this.#links = new LinkMonitor(this.#nodeId, deps.links, deps.clock);
    this.#linkCooldown = new ImpairmentCooldown('link', deps);
    this.#diskCooldown = new ImpairmentCooldown('disk', deps);
    this.#standing = { nodeId: this.#nodeId, penalty: 0, waivesPacing: false };
  }

  start(): void {
    const { clock } = this.#deps;
    const dueMs = clock.monotonic() + ROUND_MS;
    const run = (): void => {
      this.start();
      // One pause of the process must not outweigh all other rounds.
      this.#runRound(Math.min(ROUND_MS, Math.max(0, clock.monotonic() - dueMs)));
    };
    this.#timer = clock.setTimer(ROUND_MS, run, { unref: true });
  }

  close(): void {
    this.#timer?.cancel();
  }

  get status(): FitnessStatus {
    const impairments = [this.#linkCooldown, this.#diskCooldown].flatMap(({ impairment }) => impairment ?? []);
    return { impairments, unreachable: this.#links.broken };
  }

  lacksLinkTo(nodeId: string): boolean {
    return this.#links.isSuspected(nodeId) && this.#links.broken.includes(nodeId);
  }

  /** The members that do not respond to this node, whether or not others reach them. */
  get silent(): readonly string[] {
    return this.#links.missing;
  }

  handleProbe({ requestedBy, ...standing }: ProbeRequest): ProbeResponse {
    if (standing.penalty === 0) this.#impairedPeers.delete(standing.nodeId);
    else this.#impairedPeers.set(standing.nodeId, { standing, atMs: this.#deps.clock.monotonic() });
    // If only this node's frames are lost, it still hears the other node and has no symptom of its own.
    if (requestedBy !== '') this.#links.suspect(requestedBy);
    return { syncMs: this.#disk.syncMs, hostsMissing: this.#links.hostsMissing };
  }

  /** Probes the nodes that do not respond to another one. */
  async probeFor(requestedBy: string, targets: readonly string[]): Promise<ReachedNode[]> {
    const reach = async (nodeId: string): Promise<ReachedNode[]> => {
      const response = await this.#probe(nodeId, INDIRECT_TIMEOUT_MS, requestedBy);
      const connectedMs = this.#deps.links.linkTo(nodeId)?.connectedMs ?? 0;
      return response === undefined ? [] : [{ nodeId, connectedMs, hostsMissing: response.hostsMissing }];
    };
    return (await Promise.all(targets.map(reach))).flat();
  }

  #runRound(lateMs: number): void {
    const { clock, source, state } = this.#deps;
    const nowMs = clock.monotonic();
    const peers = [...state().nodes.keys()].filter((id) => id !== this.#nodeId);
    this.#links.sample(peers);
    this.#disk.sample(source.syncs(), lateMs, nowMs);
    const before = this.#standing.penalty;
    this.#standing = this.#judge(nowMs);
    this.#applyStandings(peers, nowMs);
    const { penalty } = this.#standing;
    const isDue = ++this.#rounds % SURVEY_ROUNDS === 0 && (penalty > 0 || this.#disk.needsPeers);
    const surveys = isDue || penalty !== before;
    for (const id of peers) if (surveys || this.#links.isSuspected(id)) void this.#probe(id, CALL_TIMEOUT_MS);
    this.#probeIndirectly(peers, nowMs);
    if (surveys && penalty > 0) this.#startBlankGroups();
  }

  #judge(nowMs: number): Standing {
    const { blamed } = this.#links;
    const { isSlow, syncMs = 0, peersMs = 0 } = this.#disk;
    this.#linkCooldown.update(blamed.length > 0 ? describeLinks(blamed) : undefined, nowMs);
    this.#diskCooldown.update(isSlow ? describeDisk(syncMs, peersMs) : undefined, nowMs);
    return {
      nodeId: this.#nodeId,
      penalty: Math.max(0, ...this.status.impairments.map(({ reason }) => PENALTIES[reason])),
      // A disk that is only busy with a backlog needs pacing in order to recover.
      waivesPacing: isSlow && (this.#standing.waivesPacing || this.#deps.log.catchingUp === 0),
    };
  }

  #applyStandings(peers: readonly string[], nowMs: number): void {
    const isImpaired = this.#standing.penalty > 0;
    const standings = isImpaired ? [this.#standing] : [];
    for (const [id, { standing, atMs }] of this.#impairedPeers) {
      if (nowMs - atMs > STANDING_LIFETIME_MS) this.#impairedPeers.delete(id);
      else standings.push(standing);
    }
    // An older release would keep returning leaderships. Any other node offers one only as a last resort.
    this.#deps.log.setStandings(standings, isImpaired && peers.some((id) => this.#olderPeers.has(id)));
  }

  /** Resolves with undefined if the node does not respond. */
  async #probe(nodeId: string, timeoutMs: number, requestedBy = ''): Promise<ProbeResponse | undefined> {
    const { clock, links, probes } = this.#deps;
    if (links.linkTo(nodeId) === undefined) return undefined;
    const response = await probes.probe(nodeId, { ...this.#standing, requestedBy }, timeoutMs).catch(olderResponse);
    if (response === undefined) return undefined;
    this.#links.clear(nodeId);
    if (response === OLDER_RELEASE) this.#olderPeers.add(nodeId);
    else this.#olderPeers.delete(nodeId);
    const { syncMs } = response;
    if (syncMs !== undefined && this.#isOnOtherHost(nodeId)) this.#disk.notePeer(nodeId, syncMs, clock.monotonic());
    return response;
  }

  #probeIndirectly(peers: readonly string[], nowMs: number): void {
    const { directory, probes } = this.#deps;
    const { missing } = this.#links;
    const targets = missing.filter((id) => ['alive', 'suspect'].includes(directory.presence(id)));
    if (targets.length === 0) return;
    const others = peers.filter((id) => this.#isOnOtherHost(id) && !missing.includes(id));
    const count = Math.min(INDIRECT_PROBERS, others.length);
    for (let i = 0; i < count; i++) {
      // Evenly spaced, because neighbours in the list tend to share a host or a zone, and so the fault.
      const via = others[(this.#rounds + Math.floor((i * others.length) / count)) % others.length]!;
      const confirm = (reached: readonly ReachedNode[]): void => {
        for (const node of reached) this.#links.confirm(via, node, nowMs);
      };
      // The next round asks again.
      probes.probeIndirectly(via, targets, CALL_TIMEOUT_MS).then(confirm, () => {});
    }
  }

  /** All nodes expect a group's preferred leader to start it on first use, and only a started group can move. */
  #startBlankGroups(): void {
    const { log, state } = this.#deps;
    for (const group of state().groupIds()) if (log.isBlank(group)) log.awaitLeader(group)?.catch(() => {});
  }

  #isOnOtherHost(nodeId: string): boolean {
    return hostOf(nodeId) !== hostOf(this.#nodeId);
  }
}

const OLDER_RELEASE: ProbeResponse = { hostsMissing: 0 };

const olderResponse = (error: unknown): ProbeResponse | undefined =>
  asNodeError(error).code === 'UNIMPLEMENTED' ? OLDER_RELEASE : undefined;

const describeLinks = (nodeIds: readonly string[]): string =>
  `it has no link to ${nodeIds.length === 1 ? 'node' : 'nodes'} ${nodeIds.toSorted().join(', ')}`;

const describeDisk = (syncMs: number, peersMs: number): string =>
  `its disk takes ${Math.ceil(syncMs)} ms per sync, against ${Math.ceil(peersMs)} ms on other nodes`;

/** Keeps an impairment in force for a while after its fault, so that a flapping fault moves leaders only once. */
class ImpairmentCooldown {
  impairment: Impairment | undefined;
  readonly #reason: Impairment['reason'];
  readonly #logger: Logger;
  readonly #gauge: Gauge;
  readonly #counter: Counter;
  #faultMs = Number.NEGATIVE_INFINITY;
  #cooldownMs = COOLDOWN_MS.min;

  constructor(reason: Impairment['reason'], { meter, logger }: Pick<LeaderFitnessDependencies, 'meter' | 'logger'>) {
    this.#reason = reason;
    this.#logger = logger;
    this.#gauge = meter.gauge(
      'cluster_leader_impaired',
      { reason },
      { help: '1 while this node leaves leadership to others, by reason: a missing link or a slow disk.' },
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
        this.#cooldownMs =
          nowMs - this.#faultMs < RELAPSE_MS ? Math.min(2 * this.#cooldownMs, COOLDOWN_MS.max) : COOLDOWN_MS.min;
        this.#counter.inc();
        this.#logger.warn({ reason }, `This node leaves leadership to other nodes, because ${detail}`);
      }
      this.impairment = { reason, detail };
      this.#faultMs = nowMs;
    } else if (this.impairment !== undefined && nowMs - this.#faultMs >= this.#cooldownMs) {
      this.impairment = undefined;
      this.#logger.info({ reason }, `The ${reason} fault no longer keeps this node from leading`);
    }
    this.#gauge.set(Number(this.impairment !== undefined));
  }
}
