import type { Clock, TimerHandle } from 'nori-io';
import { countHosts, hostOf } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { FAILOVER_MS } from '../../domain/timing.js';
import type { ContactReport } from '../../ports/contact.js';
import type { LinkState, PeerLinks, ProbeResponse, Probes, ReachedNode, Standing } from '../../ports/leader-fitness.js';
import { CONTROL_BYTES_MAX } from '../../ports/peer-calls.js';
import { within } from '../time/waiting.js';
import type { ClusterDirectory } from './cluster-directory.js';

/** Most durations are counted in rounds, so that a node whose own event loop was blocked does not blame its peers. */
export const ROUND_MS = 500;
/** A call that takes longer casts doubt on its route, and so does a probe. */
export const SLOW_CALL_MS = 400;
/** How long the usual route has to respond to a check, before other routes compete with it. */
const HEAD_START_MS = 100;
/** A link that works slowly gets its calls back after this long, so that probing ends. */
const RELAY_MAX_MS = 10_000;
const CALL_TIMEOUT_MS = 3_000;
/** Shorter, so that a frozen target does not hold back the results for the others. */
const INDIRECT_TIMEOUT_MS = 1_000;
/** Larger than any packet, and a call with it takes the bulk lane. */
const PADDING = new Uint8Array(CONTROL_BYTES_MAX);
/** A padded probe may have to cross a slow link. */
const PADDED_TIMEOUT_MS = 10_000;
/** The third nodes that are asked at once. */
const INDIRECT_PROBERS = 3;
/** A link is broken once third nodes have reached the peer in this many rounds in which this node could not. */
const CONFIRMATIONS = 3;
/** Confirmations lapse after this long without another, because the peer may be down by now. */
const CONFIRMATION_LIFETIME_MS = 5_000;
/** After a restart or a partition, links return up to a connect timeout and a retry delay apart. */
const RECONNECT_MS = 8_000;
/** An outage is noticed up to this long after it began. */
const NOTICE_MS = 2 * ROUND_MS;
/** A peer's report is renewed, and dropped, at these ages. */
const RENEW_ROUNDS = 2;
const EXPIRE_ROUNDS = 6;

/** The time from a doubt about a link to the next response over it. */
interface Outage {
  readonly sinceMs: number;
  rounds: number;
  confirmations: number;
  /** When the latest confirmation was requested. */
  confirmedMs: number;
  /** The number of hosts that the peer has no link to. */
  hostsMissing: number;
}

interface Peer {
  /** As of the last round. */
  state?: LinkState | undefined;
  outage?: Outage | undefined;
  /** The third node through which calls reach the peer. */
  relay?: { readonly via: string; readonly sinceMs: number } | undefined;
  /** What the peer observes itself. */
  reported?: { readonly report: ContactReport; readonly round: number } | undefined;
  /** The rounds since the link last worked, by the account of both ends. */
  unlinkedRounds: number;
  checkedMs?: number;
}

export interface LinkListener {
  /**
   * Runs after the links are sampled, and before the round's probes.
   * @param lateMs of the round's timer
   * @param survey makes this round probe all members
   */
  onRound?(lateMs: number, survey: () => void): void;
  onProbed?(nodeId: string, response: ProbeResponse): void;
  /** The route to a peer has been given up for a relay. */
  onRerouted?(nodeId: string): void;
}

export interface LinkMonitorDependencies {
  readonly clock: Clock;
  readonly directory: Pick<ClusterDirectory, 'nodeId' | 'presence'>;
  readonly state: () => MetaState;
  readonly links: PeerLinks;
  readonly probes: Probes;
}

/**
 * Observes this node's links to the other members, and sends every call that tests one.
 *
 * When a peer stops responding, either the peer is down or only the path to it is, and the two need different remedies.
 * Gossip cannot tell them apart: it has its own port, and counts a node as alive if any third node reaches it. For
 * example, a firewall separates n1 from n2, and both reach n3. Gossip reports three live nodes, yet n1 cannot forward a
 * request to a leader on n2. Here n1 asks n3 to probe n2. Since n3 succeeds, n1 knows that the link is at fault.
 *
 * From these observations `ContactMonitor` decides whether the node is ready, `LeaderFitness` whether it should lead,
 * and `PeerRoutes` where its calls go.
 *
 * Each round samples the traffic of every link, so a healthy cluster sends nothing.
 *
 * 1. A link is *suspected* if it lacks a connection, if the peer has ignored this node for a round, or if the peer
 *    suspects it. The response to a probe ends the suspicion, at this and every later step.
 * 2. After another round it is *missing*, and third nodes are asked to probe the peer. The first to reach it becomes
 *    the *relay*. A caller that cannot wait for this gets a relay earlier, from {@link LinkMonitor.check}.
 * 3. Once they have reached the peer repeatedly, the link is *broken*, and not the peer.
 */
export class LinkMonitor {
  /** What the probes say about this node. */
  standing: Standing;
  round = 0;
  readonly #deps: LinkMonitorDependencies;
  readonly #nodeId: string;
  readonly #peers = new Map<string, Peer>();
  readonly #listeners: LinkListener[] = [];
  #turn = 0;
  #timer: TimerHandle | undefined;

  constructor(deps: LinkMonitorDependencies) {
    this.#deps = deps;
    this.#nodeId = deps.directory.nodeId;
    this.standing = { nodeId: this.#nodeId, penalty: 0, reason: '', waivesPacing: false };
  }

  subscribe(listener: LinkListener): void {
    this.#listeners.push(listener);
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

  /** All other members. */
  get others(): string[] {
    return [...this.#deps.state().nodes.keys()].filter((id) => id !== this.#nodeId);
  }

  /** Whether the connections to and from a member are open. */
  isConnected(nodeId: string): boolean {
    return this.#deps.links.linkTo(nodeId) !== undefined;
  }

  /** Whether gossip reports a member as running. */
  isPresent(nodeId: string): boolean {
    const presence = this.#deps.directory.presence(nodeId);
    return presence === 'alive' || presence === 'suspect';
  }

  /** The members to which this node has no working link at this moment, including those that are down. */
  get unlinked(): string[] {
    return this.others.filter((id) => this.#isUnlinked(id));
  }

  /** The members to which it has one, with the time for which each has been connected. */
  get linked(): Map<string, number> {
    const ids = this.others.filter((id) => !this.#isUnlinked(id));
    return new Map(ids.map((id) => [id, this.#deps.links.linkTo(id)!.connectedMs]));
  }

  /** Whether either end has found fault with the link to a running member, in this round. */
  get lacksLink(): boolean {
    return [...this.#peers].some(([id, { unlinkedRounds }]) => unlinkedRounds > 0 && this.isPresent(id));
  }

  /** An unresponsive member is not expected to lead, or to name the leader. */
  isUnresponsive(nodeId: string): boolean {
    return (this.#peers.get(nodeId)?.unlinkedRounds ?? 0) >= FAILOVER_MS / ROUND_MS;
  }

  isBroken(nodeId: string): boolean {
    return (this.#peers.get(nodeId)?.outage?.confirmations ?? 0) >= CONFIRMATIONS;
  }

  /** The number of other hosts of which this node reaches no worker. */
  get hostsMissing(): number {
    const members = [this.#nodeId, ...this.others];
    return countHosts(members) - countHosts(members.filter((id) => !this.#isMissing(id)));
  }

  /** A broken link counts against this node, unless the peer has lost more links and also its majority. */
  get blamed(): string[] {
    const { others } = this;
    return others.filter((id) => {
      if (!this.isBroken(id)) return false;
      const { hostsMissing } = this.#peers.get(id)!.outage!;
      return hostsMissing <= this.hostsMissing || 2 * hostsMissing < countHosts([this.#nodeId, ...others]);
    });
  }

  /** Undefined: the node is called directly. */
  relayTo(nodeId: string): string | undefined {
    return this.#peers.get(nodeId)?.relay?.via;
  }

  /** The current reports of the linked peers. */
  get reports(): ContactReport[] {
    return [...this.#peers.values()].flatMap(({ reported }) => reported?.report ?? []);
  }

  /** Exchanges reports with the linked peers whose own is due. */
  exchange(own: ContactReport): void {
    for (const [id, { reported }] of this.#peers) {
      if (this.#isUnlinked(id) || (reported !== undefined && this.round - reported.round < RENEW_ROUNDS)) continue;
      this.#deps.probes.exchange(id, own, CALL_TIMEOUT_MS).then(
        (report) => this.accept(report),
        // The next round calls again. A starting peer has no report.
        () => {},
      );
    }
  }

  accept(report: ContactReport | undefined): void {
    const peer = report && this.#peers.get(report.nodeId);
    if (peer !== undefined) peer.reported = { report: report!, round: this.round };
  }

  suspect(nodeId: string): void {
    const peer = this.#peers.get(nodeId);
    const sinceMs = this.#deps.clock.monotonic();
    if (peer) peer.outage ??= { sinceMs, rounds: 0, confirmations: 0, confirmedMs: sinceMs, hostsMissing: 0 };
  }

  /**
   * Tests the route to a peer at once, and takes a relay that responds first. It neither suspects nor confirms
   * anything, so that callers cannot make a short stall move the leaders.
   * @param refusedBy a relay that has refused a call, as a starting node does while it already answers probes
   */
  async check(nodeId: string, refusedBy?: string): Promise<void> {
    const { clock } = this.#deps;
    const peer = this.#peer(nodeId);
    const { relay, checkedMs = Number.NEGATIVE_INFINITY } = peer;
    if (clock.monotonic() - checkedMs < SLOW_CALL_MS / 2) return;
    peer.checkedMs = clock.monotonic();
    const reach = async (via: string): Promise<unknown> => (await this.#ask(via, [nodeId], ''))[0];
    let works = false;
    const usual = (relay === undefined ? this.#probe(nodeId) : reach(relay.via)).then((response) => {
      works = response !== undefined && (relay === undefined || relay.via !== refusedBy);
    });
    await within(clock, HEAD_START_MS, usual);
    if (works) return;
    for (const via of this.#thirdNodes((id) => id !== nodeId && id !== relay?.via && !this.#isUnlinked(id))) {
      void reach(via).then((reached) => {
        if (reached !== undefined && !works && peer.relay === relay) this.#reroute(nodeId, via);
      });
    }
  }

  /** What a peer has read on its bulk connection from this node. Undefined: no response. */
  async bulkBytesAt(nodeId: string): Promise<number | undefined> {
    return (await this.#probe(nodeId))?.bulkBytes;
  }

  bulkBytesFrom(nodeId: string): number {
    return this.#deps.links.bulkBytesFrom(nodeId);
  }

  /** Whether packets of full size reach a peer on the bulk lane and, with `bothWays`, also return from it. */
  probeFullSize(nodeId: string, { bothWays }: { readonly bothWays: boolean }): Promise<boolean> {
    const request = { ...this.standing, requestedBy: '', padding: PADDING, echoesPadding: bothWays };
    return this.#deps.probes.probe(nodeId, request, PADDED_TIMEOUT_MS).then(
      () => true,
      () => false,
    );
  }

  /** Whether these members and this one are on a majority of the hosts. */
  isMajority(nodeIds: readonly string[]): boolean {
    return 2 * countHosts([this.#nodeId, ...nodeIds]) > countHosts([this.#nodeId, ...this.others]);
  }

  /** Probes the members of the other hosts. Calls `onMajority` at most once, as soon as a majority has responded. */
  probeMajority(onMajority: () => void): void {
    const reached: string[] = [];
    let isDone = false;
    const count = (): void => {
      if (isDone || !this.isMajority(reached)) return;
      isDone = true;
      onMajority();
    };
    count();
    for (const id of this.others.filter((other) => hostOf(other) !== hostOf(this.#nodeId))) {
      void this.#probe(id).then((response) => {
        if (response !== undefined) reached.push(id);
        count();
      });
    }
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
    const { others } = this;
    const nowMs = this.#deps.clock.monotonic();
    for (const id of this.#peers.keys()) {
      if (this.#deps.state().nodes.has(id)) continue;
      this.#clear(id);
      this.#peers.delete(id);
    }
    this.round++;
    for (const id of others) this.#sample(id, nowMs);
    let probed = others.filter((id) => this.#peer(id).outage ?? this.#peer(id).relay);
    for (const listener of this.#listeners) listener.onRound?.(lateMs, () => (probed = others));
    for (const id of probed) void this.#probe(id);
    const targets = others.filter((id) => this.#isMissing(id) && this.isPresent(id));
    if (targets.length === 0) return;
    for (const via of this.#thirdNodes((id) => hostOf(id) !== hostOf(this.#nodeId) && !this.#isMissing(id))) {
      void this.#ask(via, targets, this.#nodeId).then((reached) => {
        for (const node of reached) this.#confirm(via, node, nowMs);
      });
    }
  }

  #sample(nodeId: string, nowMs: number): void {
    const { links } = this.#deps;
    const peer = this.#peer(nodeId);
    const last = peer.state;
    const state = links.linkTo(nodeId);
    peer.state = state;
    if (state === undefined || (last?.isAwaited && last.framesReceived === state.framesReceived)) this.suspect(nodeId);
    const { outage } = peer;
    if (outage !== undefined) outage.rounds++;
    if (outage !== undefined && nowMs - outage.confirmedMs > CONFIRMATION_LIFETIME_MS) {
      outage.confirmations = 0;
      links.setBroken(nodeId, false);
    }
    const isUnlinked = this.#isUnlinked(nodeId);
    if (isUnlinked || this.round - (peer.reported?.round ?? 0) >= EXPIRE_ROUNDS) peer.reported = undefined;
    const isDenied = peer.reported?.report.unlinked.includes(this.#nodeId);
    peer.unlinkedRounds = isUnlinked || isDenied ? peer.unlinkedRounds + 1 : 0;
  }

  /** Resolves with undefined if the node does not respond. */
  async #probe(nodeId: string, timeoutMs = CALL_TIMEOUT_MS, requestedBy = ''): Promise<ProbeResponse | undefined> {
    const { clock, probes } = this.#deps;
    if (!this.isConnected(nodeId)) return undefined;
    const sentMs = clock.monotonic();
    const response = await probes.probe(nodeId, { ...this.standing, requestedBy }, timeoutMs).catch(() => undefined);
    if (response === undefined) return undefined;
    this.#clear(nodeId);
    const peer = this.#peers.get(nodeId);
    const isPrompt = clock.monotonic() - sentMs < SLOW_CALL_MS;
    if (peer?.relay && (isPrompt || sentMs - peer.relay.sinceMs > RELAY_MAX_MS)) peer.relay = undefined;
    for (const listener of this.#listeners) listener.onProbed?.(nodeId, response);
    return response;
  }

  /** @param requestedBy if given, the targets suspect their links to it */
  #ask(via: string, targets: string[], requestedBy: string): Promise<readonly ReachedNode[]> {
    return this.#deps.probes.probeIndirectly(via, { nodeId: requestedBy, targets }, CALL_TIMEOUT_MS).catch(() => []);
  }

  /** Evenly spaced, because neighbours in the list tend to share a host or a zone, and so the fault. */
  #thirdNodes(isSuitable: (nodeId: string) => boolean): string[] {
    const all = this.others.filter(isSuitable);
    const length = Math.min(INDIRECT_PROBERS, all.length);
    const first = ++this.#turn;
    return Array.from({ length }, (_, i) => all[(first + Math.floor((i * all.length) / length)) % all.length]!);
  }

  /** Node `via` has reached a peer. @param askedMs when the round began that asked it to */
  #confirm(via: string, { nodeId, connectedMs, hostsMissing }: ReachedNode, askedMs: number): void {
    const { clock, links } = this.#deps;
    const { outage, relay } = this.#peers.get(nodeId) ?? {};
    if (outage === undefined || askedMs <= outage.confirmedMs) return;
    if (relay === undefined) this.#reroute(nodeId, via);
    // The workers of a host reach each other even if it is closed to all others.
    if (hostOf(via) === hostOf(nodeId)) return;
    // If the relay's links are younger than the outage, they may only have reconnected first.
    const relayMs = Math.min(connectedMs, links.linkTo(via)?.connectedMs ?? 0);
    if (relayMs < Math.min(RECONNECT_MS, clock.monotonic() - outage.sinceMs + NOTICE_MS)) return;
    outage.confirmedMs = askedMs;
    outage.hostsMissing = hostsMissing;
    if (++outage.confirmations === CONFIRMATIONS) links.setBroken(nodeId, true);
  }

  #reroute(nodeId: string, via: string): void {
    this.#peer(nodeId).relay = { via, sinceMs: this.#deps.clock.monotonic() };
    for (const listener of this.#listeners) listener.onRerouted?.(nodeId);
  }

  #clear(nodeId: string): void {
    const peer = this.#peers.get(nodeId);
    if (peer?.outage === undefined) return;
    peer.outage = undefined;
    this.#deps.links.setBroken(nodeId, false);
  }

  #peer(nodeId: string): Peer {
    if (!this.#peers.has(nodeId)) this.#peers.set(nodeId, { unlinkedRounds: 0 });
    return this.#peers.get(nodeId)!;
  }

  #isMissing(nodeId: string): boolean {
    return (this.#peers.get(nodeId)?.outage?.rounds ?? 0) > 1;
  }

  #isUnlinked(nodeId: string): boolean {
    return !this.isConnected(nodeId) || this.#isMissing(nodeId);
  }
}
