import { asGroupId, type GroupId, groupIdAt, META_GROUP } from '../../domain/cluster/groups.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { ELECTION_MS, ELECTION_TIMEOUT_MS, FAILOVER_MS } from '../../domain/timing.js';
import type { ContactReport, ObservedReplica } from '../../ports/contact.js';
import type { ClusterDirectory } from '../cluster/cluster-directory.js';
import { PeriodicTask, type PeriodicTaskDependencies } from '../cluster/periodic-task.js';
import { ContactMap, type GroupContact, type PlacedGroup } from './contact-map.js';

/** Durations are counted in rounds, so that a node whose own event loop was blocked does not blame its peers. */
const ROUND_MS = 500;
/** A staler replica has missed several heartbeats. */
const STALE_MS = ELECTION_TIMEOUT_MS;
/** A member that has had no link for this long is not expected to lead, or to name the leader. */
const UNRESPONSIVE_ROUNDS = FAILOVER_MS / ROUND_MS;
/** A replica without a leader is reported after this long, so that an ordinary election is not. */
const LEADERLESS_ROUNDS = ELECTION_MS / ROUND_MS;
/** A peer's report is renewed, and dropped, at these ages. */
const RENEW_ROUNDS = 2;
const EXPIRE_ROUNDS = 6;
/** A group counts as degraded only after this long, so that a busy peer or a reconnect raises no alarm. */
const DEGRADED_ROUNDS = 4;

/** How long each kind of obstacle must last before it makes a ready node unready. */
const GRACE_ROUNDS = {
  /** A peer follows a leader to which this node has no link. */
  confirmed: 4,
  /** The replicas to which this node has no link may have a leader, but no peer says so. It outlasts a failover. */
  presumed: 12,
  /** The group has no quorum, and this node lacks a link within it. Either end may be at fault. */
  shared: Number.POSITIVE_INFINITY,
} as const;

/** Why this node cannot serve a group. */
interface Obstacle {
  readonly kind: keyof typeof GRACE_ROUNDS;
  readonly members: readonly string[];
}

interface PeerState {
  /** By this node's own observation. */
  isUnlinked: boolean;
  /** The last round in which the link worked. */
  linkedRound: number;
  report: ContactReport | undefined;
  reportRound: number;
}

export interface ContactMonitorDependencies extends PeriodicTaskDependencies {
  readonly directory: Pick<ClusterDirectory, 'nodeId' | 'presence'>;
  readonly state: () => MetaState;
  readonly replicas: () => Iterable<ObservedReplica>;
  readonly isDiskStalled: () => boolean;
  /** Where requests go while no local replica knows the leader. */
  readonly expectedLeader: (group: GroupId) => string | undefined;
  /** Whether the connections to and from a member are open. */
  readonly isConnected: (nodeId: string) => boolean;
  /** The members that do not respond, even if their connections are open. */
  readonly silent: () => readonly string[];
  readonly exchange: (nodeId: string, report: ContactReport, timeoutMs: number) => Promise<ContactReport | undefined>;
}

/**
 * Decides whether this node is cut off from a leader, and which groups have a working quorum. Gossip cannot tell: it
 * has its own port, and probes through third nodes. Each round has these steps:
 *
 * 1. Observe the links to all members, and the leaders of the local replicas.
 * 2. If a link is missing, a replica is stale or the disk is stalled, exchange these observations with all connected
 *    peers. A healthy cluster sends nothing.
 * 3. Combine the reports in a {@link ContactMap}, and look for an obstacle in each group.
 *
 * A node starts out cut off, and stays so until no obstacle is left. It is cut off again once an obstacle outlasts its
 * grace. A group whose other replicas are down is no obstacle, so readiness never waits for another node to start.
 */
export class ContactMonitor extends PeriodicTask {
  readonly #deps: ContactMonitorDependencies;
  readonly #peers = new Map<string, PeerState>();
  #round = 0;
  /** The last round in which this node knew the leader of the meta group. */
  #metaLedRound = Number.NEGATIVE_INFINITY;
  /** By group: the round since which the local voter has known no leader. */
  #leaderless = new Map<number, number>();
  /** By group: the round since which it has had an obstacle, and a confirmed one. */
  #obstructed = new Map<number, { readonly any: number; readonly confirmed: number | undefined }>();
  /** The contact of each group in the last rounds, since a fault was first seen. */
  #recent: readonly ReadonlyMap<number, GroupContact>[] = [];
  #cutOffFrom: readonly string[] = [];
  #isConnecting = true;

  constructor(deps: ContactMonitorDependencies) {
    super(deps, 'Contact monitoring', ROUND_MS);
    this.#deps = deps;
  }

  /** The members whose missing links keep this node from being ready. */
  get cutOffFrom(): readonly string[] {
    return this.#cutOffFrom;
  }

  /** The members to which this node has no working link at this moment, including those that are down. */
  get unlinked(): string[] {
    const silent = this.#deps.silent();
    return this.#others().filter((id) => !this.#deps.isConnected(id) || silent.includes(id));
  }

  /** Whether the node has just started, and may still lack a link to a leader. */
  get isConnecting(): boolean {
    // Not waiting for the next round keeps an ordinary start fast.
    this.#isConnecting &&= !this.#others().every(this.#deps.isConnected);
    return this.#isConnecting;
  }

  /** By group ID. Undefined unless this node or a peer sees a lasting fault. */
  get groups(): ReadonlyMap<number, GroupContact> | undefined {
    if (this.#recent.length < DEGRADED_ROUNDS) return undefined;
    const bestOf = (id: number): GroupContact => ({
      hasQuorum: this.#recent.some((round) => round.get(id)!.hasQuorum),
      copies: Math.max(...this.#recent.map((round) => round.get(id)!.copies)),
    });
    return new Map(Array.from(this.#recent[0]!.keys(), (id) => [id, bestOf(id)]));
  }

  /** Whether the lack of a meta leader, if there is one, may still be an ordinary election or leadership transfer. */
  get mayBeElecting(): boolean {
    const { directory, isConnected } = this.#deps;
    if (this.#round - this.#metaLedRound > LEADERLESS_ROUNDS) return false;
    return this.#others().some((id) => hostOf(id) !== hostOf(directory.nodeId) && isConnected(id));
  }

  isUnresponsive(nodeId: string): boolean {
    return this.#round - (this.#peers.get(nodeId)?.linkedRound ?? this.#round) >= UNRESPONSIVE_ROUNDS;
  }

  /** Serves a peer's call. */
  handle(report: ContactReport | undefined): ContactReport {
    this.#accept(report);
    return this.#report();
  }

  protected async runOnce(): Promise<void> {
    const { directory, isDiskStalled, state } = this.#deps;
    if (state().settings === undefined) return;
    this.#round++;
    const lacksLink = this.#observeLinks();
    const seesFault = this.#observeReplicas() || lacksLink || isDiskStalled();
    const reports = [...this.#peers.values()].flatMap(({ report }) => report ?? []);
    if (!seesFault && reports.length === 0 && this.#obstructed.size === 0 && !this.#isConnecting) {
      this.#recent = [];
      return;
    }
    const own = this.#report();
    if (seesFault) this.#exchange(own);
    const map = new ContactMap(own, reports, [directory.nodeId, ...this.#others()], (id) => this.#isPresent(id));
    const groups = placedGroups(state());
    const contacts = new Map(groups.map((group) => [group.id, map.contactOf(group)]));
    this.#recent = [...this.#recent, contacts].slice(-DEGRADED_ROUNDS);
    this.#decide(map, groups);
  }

  #others(): string[] {
    return [...this.#deps.state().nodes.keys()].filter((id) => id !== this.#deps.directory.nodeId);
  }

  #isPresent(nodeId: string): boolean {
    const presence = this.#deps.directory.presence(nodeId);
    return presence === 'alive' || presence === 'suspect';
  }

  /** @returns whether a link is missing that gossip does not account for */
  #observeLinks(): boolean {
    const { directory, isConnected, state } = this.#deps;
    const silent = this.#deps.silent();
    for (const id of this.#peers.keys()) if (!state().nodes.has(id)) this.#peers.delete(id);
    let lacksLink = false;
    for (const id of this.#others()) {
      const peer = this.#peers.get(id) ?? newPeer(this.#round);
      this.#peers.set(id, peer);
      peer.isUnlinked = !isConnected(id) || silent.includes(id);
      if (peer.isUnlinked || this.#round - peer.reportRound >= EXPIRE_ROUNDS) peer.report = undefined;
      if (peer.isUnlinked || peer.report?.unlinked.includes(directory.nodeId)) lacksLink ||= this.#isPresent(id);
      else peer.linkedRound = this.#round;
    }
    return lacksLink;
  }

  /** @returns whether a replica is stale */
  #observeReplicas(): boolean {
    const leaderless = new Map<number, number>();
    let isStale = false;
    for (const replica of this.#deps.replicas()) {
      // A replica that is being repaired is always stale, and has its own health problem.
      if (replica.applyState !== 'running') continue;
      const { groupId, leaderNode, stalenessMs } = replica;
      isStale ||= stalenessMs >= STALE_MS;
      if (groupId === META_GROUP && leaderNode !== undefined) this.#metaLedRound = this.#round;
      if (leaderNode === undefined && isVoter(replica)) {
        leaderless.set(groupId, this.#leaderless.get(groupId) ?? this.#round);
      }
    }
    this.#leaderless = leaderless;
    return isStale;
  }

  #report(): ContactReport {
    const { directory, replicas, isDiskStalled } = this.#deps;
    const leaders = new Map<string, number[]>();
    for (const replica of replicas()) {
      const { groupId, leaderNode } = replica;
      // A learner has no election timeout, and names its last leader forever.
      if (leaderNode === undefined || !isVoter(replica)) continue;
      if (!leaders.has(leaderNode)) leaders.set(leaderNode, []);
      leaders.get(leaderNode)!.push(groupId);
    }
    return {
      nodeId: directory.nodeId,
      unlinked: [...this.#peers].flatMap(([id, peer]) => (peer.isUnlinked ? id : [])),
      leaders: Array.from(leaders, ([nodeId, groups]) => ({ nodeId, groups })),
      leaderless: [...this.#leaderless].flatMap(([id, since]) => (this.#round - since >= LEADERLESS_ROUNDS ? id : [])),
      isDiskStalled: isDiskStalled(),
    };
  }

  #exchange(own: ContactReport): void {
    for (const [id, peer] of this.#peers) {
      if (peer.isUnlinked || this.#round - peer.reportRound < RENEW_ROUNDS) continue;
      this.#deps.exchange(id, own, EXPIRE_ROUNDS * ROUND_MS).then(
        (report) => this.#accept(report),
        // The next round calls again. An older or starting peer has no report.
        () => {},
      );
    }
  }

  #accept(report: ContactReport | undefined): void {
    const peer = report && this.#peers.get(report.nodeId);
    if (peer === undefined) return;
    peer.report = report;
    peer.reportRound = this.#round;
  }

  #decide(map: ContactMap, groups: readonly PlacedGroup[]): void {
    const followed = new Map(Array.from(this.#deps.replicas(), ({ groupId, leaderNode }) => [groupId, leaderNode]));
    const before = this.#obstructed;
    const members = new Set<string>();
    let isCutOff = this.#cutOffFrom.length > 0;
    this.#obstructed = new Map();
    for (const group of [{ id: META_GROUP, members: [], quorum: 0 }, ...groups]) {
      const obstacle = this.#obstacleOf(group, followed.get(group.id), map);
      if (obstacle === undefined) continue;
      const { any = this.#round, confirmed = this.#round } = before.get(group.id) ?? {};
      const isConfirmed = obstacle.kind === 'confirmed';
      this.#obstructed.set(group.id, { any, confirmed: isConfirmed ? confirmed : undefined });
      isCutOff ||= this.#round - (isConfirmed ? confirmed : any) + 1 >= GRACE_ROUNDS[obstacle.kind];
      isCutOff ||= this.#isConnecting && this.#round - any + 1 >= GRACE_ROUNDS.presumed;
      for (const id of obstacle.members) members.add(id);
    }
    this.#cutOffFrom = isCutOff ? [...members].sort() : [];
    // Before its first connections, all other members look down to a node.
    if (members.size === 0 && this.#metaLedRound === this.#round) this.#isConnecting = false;
  }

  /** @param followed the leader that the local replica knows */
  #obstacleOf(group: PlacedGroup, followed: string | undefined, map: ContactMap): Obstacle | undefined {
    const { directory, expectedLeader } = this.#deps;
    const isUnlinked = (id: string | undefined): id is string =>
      id !== undefined && !map.areLinked(directory.nodeId, id);
    const leader = map.leaderOf(group.id);
    if (isUnlinked(leader)) return { kind: 'confirmed', members: [leader] };
    if (group.id === META_GROUP) return isUnlinked(followed) ? { kind: 'presumed', members: [followed] } : undefined;
    const members = group.members.filter((id) => isUnlinked(id) && map.isUp(id));
    if (members.length === 0) return undefined;
    const { hasQuorum } = map.contactOf(group);
    if (this.#leaderless.has(group.id)) return { kind: hasQuorum ? 'presumed' : 'shared', members };
    const target = followed ?? expectedLeader(asGroupId(group.id));
    return hasQuorum && (target === undefined || isUnlinked(target)) ? { kind: 'presumed', members } : undefined;
  }
}

const newPeer = (round: number): PeerState => ({
  isUnlinked: true,
  linkedRound: round,
  report: undefined,
  reportRound: Number.NEGATIVE_INFINITY,
});

const isVoter = ({ replicaId, config }: ObservedReplica): boolean =>
  config.voters.includes(replicaId) || config.votersOutgoing.includes(replicaId);

const placedGroups = ({ groups, settings }: MetaState): PlacedGroup[] =>
  groups.map(({ replicas }, index) => ({
    id: groupIdAt(index),
    members: replicas.map(({ nodeId }) => nodeId),
    // During a move the list includes a learner.
    quorum: Math.floor(Math.min(replicas.length, settings!.replicationFactor) / 2) + 1,
  }));
