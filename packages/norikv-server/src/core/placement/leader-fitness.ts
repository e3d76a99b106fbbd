import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { FitnessStatus, Impairment, ProbeRequest, ProbeResponse, Standing } from '../../ports/leader-fitness.js';
import type { LoadSource } from '../../ports/load-reports.js';
import type { Logger } from '../../ports/logger.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import { type LinkMonitor, OLDER_RELEASE } from '../cluster/link-monitor.js';
import { DiskComparison } from './disk-comparison.js';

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
  readonly state: () => MetaState;
  readonly links: LinkMonitor;
  readonly source: Pick<LoadSource, 'syncs'>;
  readonly log: Pick<ReplicatedLog, 'isBlank' | 'awaitLeader'> & {
    readonly catchingUp: number;
    setStandings(standings: readonly Standing[], declinesTransfers: boolean): void;
  };
}

/**
 * Keeps a node from leading while another replica would lead better. It runs on every node, in each round of
 * the {@link LinkMonitor}.
 *
 * 1. That monitor and {@link DiskComparison} look for a symptom. Without one, the node sends nothing.
 * 2. The monitor probes the peers, to learn whether the fault is this node's own.
 * 3. If it is, the node is *impaired*. It takes a penalty, which it repeats to all members in further probes.
 * 4. The Raft log moves each leadership to a replica with a lower penalty, and moves none back meanwhile.
 *
 * Invariants:
 * - Penalties steer leadership transfers, and in an election only order replicas with equal logs. A lost, late or
 *   repeated probe can misplace a leader for some seconds, but cannot leave a group without one.
 * - A peer that no third node reaches impairs nobody, whether it is down, starting or behind a firewall.
 * - Nothing is stored. An older release takes no penalty and probes for nobody, but its refusal proves a link.
 */
export class LeaderFitness {
  readonly #deps: LeaderFitnessDependencies;
  readonly #links: LinkMonitor;
  readonly #disk = new DiskComparison();
  readonly #linkCooldown: ImpairmentCooldown;
  readonly #diskCooldown: ImpairmentCooldown;
  readonly #impairedPeers = new Map<string, { readonly standing: Standing; readonly atMs: number }>();
  readonly #olderPeers = new Set<string>();

  constructor(deps: LeaderFitnessDependencies) {
    this.#deps = deps;
    this.#links = deps.links;
    this.#linkCooldown = new ImpairmentCooldown('link', deps);
    this.#diskCooldown = new ImpairmentCooldown('disk', deps);
  }

  get status(): FitnessStatus {
    const impairments = [this.#linkCooldown, this.#diskCooldown].flatMap(({ impairment }) => impairment ?? []);
    return { impairments, unreachable: this.#links.others.filter((id) => this.#links.isBroken(id)) };
  }

  handleProbe({ requestedBy, ...standing }: ProbeRequest): ProbeResponse {
    if (standing.penalty === 0) this.#impairedPeers.delete(standing.nodeId);
    else this.#impairedPeers.set(standing.nodeId, { standing, atMs: this.#deps.clock.monotonic() });
    // If only this node's frames are lost, it still hears the other node and has no symptom of its own.
    if (requestedBy !== '') this.#links.suspect(requestedBy);
    return { syncMs: this.#disk.syncMs, hostsMissing: this.#links.hostsMissing };
  }

  onProbed(nodeId: string, response: ProbeResponse): void {
    if (response === OLDER_RELEASE) this.#olderPeers.add(nodeId);
    else this.#olderPeers.delete(nodeId);
    if (response.syncMs === undefined || hostOf(nodeId) === hostOf(this.#links.standing.nodeId)) return;
    this.#disk.notePeer(nodeId, response.syncMs, this.#deps.clock.monotonic());
  }

  onRound(lateMs: number, survey: () => void): void {
    const links = this.#links;
    const nowMs = this.#deps.clock.monotonic();
    this.#disk.sample(this.#deps.source.syncs(), lateMs, nowMs);
    const before = links.standing.penalty;
    links.standing = this.#judge(nowMs);
    this.#applyStandings(nowMs);
    const { penalty } = links.standing;
    const isDue = links.round % SURVEY_ROUNDS === 0 && (penalty > 0 || this.#disk.needsPeers);
    if (!isDue && penalty === before) return;
    survey();
    if (penalty > 0) this.#startBlankGroups();
  }

  #judge(nowMs: number): Standing {
    const { blamed, standing } = this.#links;
    const { isSlow, syncMs = 0, peersMs = 0 } = this.#disk;
    this.#linkCooldown.update(blamed.length > 0 ? describeLinks(blamed) : undefined, nowMs);
    this.#diskCooldown.update(isSlow ? describeDisk(syncMs, peersMs) : undefined, nowMs);
    return {
      nodeId: standing.nodeId,
      penalty: Math.max(0, ...this.status.impairments.map(({ reason }) => PENALTIES[reason])),
      // A disk that is only busy with a backlog needs pacing in order to recover.
      waivesPacing: isSlow && (standing.waivesPacing || this.#deps.log.catchingUp === 0),
    };
  }

  #applyStandings(nowMs: number): void {
    const { standing: own } = this.#links;
    const isImpaired = own.penalty > 0;
    const standings = isImpaired ? [own] : [];
    for (const [id, { standing, atMs }] of this.#impairedPeers) {
      if (nowMs - atMs > STANDING_LIFETIME_MS) this.#impairedPeers.delete(id);
      else standings.push(standing);
    }
    // An older release would keep returning leaderships. Any other node offers one only as a last resort.
    this.#deps.log.setStandings(standings, isImpaired && this.#links.others.some((id) => this.#olderPeers.has(id)));
  }

  /** All nodes expect a group's preferred leader to start it on first use, and only a started group can move. */
  #startBlankGroups(): void {
    const { log, state } = this.#deps;
    for (const group of state().groupIds()) if (log.isBlank(group)) log.awaitLeader(group)?.catch(() => {});
  }
}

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
