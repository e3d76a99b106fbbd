import { asGroupId, type GroupId, groupIdAt, META_GROUP } from '../../domain/cluster/groups.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { ELECTION_MS, ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { ContactReport, ObservedReplica } from '../../ports/contact.js';
import { ContactMap, type PlacedGroup } from './contact-map.js';
import { type LinkMonitor, ROUND_MS } from './link-monitor.js';

/** A staler replica has missed several heartbeats. */
const STALE_MS = ELECTION_TIMEOUT_MS;
/** A replica without a leader is reported after this long, so that an ordinary election is not. */
const LEADERLESS_ROUNDS = ELECTION_MS / ROUND_MS;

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

export interface ContactMonitorDependencies {
  readonly nodeId: string;
  readonly links: LinkMonitor;
  readonly state: () => MetaState;
  readonly replicas: () => Iterable<ObservedReplica>;
  readonly isDiskStalled: () => boolean;
  /** Where requests go while no local replica knows the leader. */
  readonly expectedLeader: (group: GroupId) => string | undefined;
}

/**
 * Decides whether this node is cut off from a leader. In each round of the {@link LinkMonitor}, it takes these steps:
 *
 * 1. Observe the leaders of the local replicas.
 * 2. If a link is missing, a replica is stale or the disk is stalled, exchange these observations with all connected
 *    peers. A healthy cluster sends nothing.
 * 3. Combine the reports in a {@link ContactMap}, and look for an obstacle in each group.
 *
 * A node starts out cut off, and stays so until no obstacle is left. It is cut off again once an obstacle outlasts its
 * grace. A group whose other replicas are down is no obstacle, so readiness never waits for another node to start.
 */
export class ContactMonitor {
  readonly #deps: ContactMonitorDependencies;
  /** The last round in which this node knew the leader of the meta group. */
  #metaLedRound = Number.NEGATIVE_INFINITY;
  /** By group: the round since which the local voter has known no leader. */
  #leaderless = new Map<number, number>();
  /** By group: the round since which it has had an obstacle, and a confirmed one. */
  #obstructed = new Map<number, { readonly any: number; readonly confirmed: number | undefined }>();
  #cutOffFrom: readonly string[] = [];
  #isConnecting = true;

  constructor(deps: ContactMonitorDependencies) {
    this.#deps = deps;
  }

  /** The members whose missing links keep this node from being ready. */
  get cutOffFrom(): readonly string[] {
    return this.#cutOffFrom;
  }

  /** Whether the node has just started, and may still lack a link to a leader. */
  get isConnecting(): boolean {
    const { links } = this.#deps;
    // Not waiting for the next round keeps an ordinary start fast.
    this.#isConnecting &&= !links.others.every((id) => links.isConnected(id));
    return this.#isConnecting;
  }

  /** The groups whose local voter has known no leader for longer than an election. */
  get leaderless(): number[] {
    return [...this.#leaderless].flatMap(([id, since]) => (this.#round - since >= LEADERLESS_ROUNDS ? id : []));
  }

  /** Whether the lack of a meta leader, if there is one, may still be an ordinary election or leadership transfer. */
  get mayBeElecting(): boolean {
    const { nodeId, links } = this.#deps;
    if (this.#round - this.#metaLedRound > LEADERLESS_ROUNDS) return false;
    return links.others.some((id) => hostOf(id) !== hostOf(nodeId) && links.isConnected(id));
  }

  /** Serves a peer's call. */
  handle(report: ContactReport | undefined): ContactReport {
    this.#deps.links.accept(report);
    return this.#report();
  }

  onRound(): void {
    const { nodeId, links, isDiskStalled, state } = this.#deps;
    if (state().settings === undefined) return;
    const seesFault = this.#observeReplicas() || links.lacksLink || isDiskStalled();
    const { reports } = links;
    if (!seesFault && reports.length === 0 && this.#obstructed.size === 0 && !this.#isConnecting) return;
    const own = this.#report();
    if (seesFault) links.exchange(own);
    const map = new ContactMap(own, reports, [nodeId, ...links.others], (id) => links.isPresent(id));
    this.#decide(map, placedGroups(state()));
  }

  get #round(): number {
    return this.#deps.links.round;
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
    const { links, replicas, isDiskStalled } = this.#deps;
    const leaders = new Map<string, number[]>();
    for (const replica of replicas()) {
      const { groupId, leaderNode } = replica;
      // A learner has no election timeout, and names its last leader forever.
      if (leaderNode === undefined || !isVoter(replica)) continue;
      if (!leaders.has(leaderNode)) leaders.set(leaderNode, []);
      leaders.get(leaderNode)!.push(groupId);
    }
    return {
      nodeId: this.#deps.nodeId,
      unlinked: links.unlinked,
      leaders: Array.from(leaders, ([nodeId, groups]) => ({ nodeId, groups })),
      leaderless: this.leaderless,
      isDiskStalled: isDiskStalled(),
    };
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
    const { nodeId, expectedLeader } = this.#deps;
    const isUnlinked = (id: string | undefined): id is string => id !== undefined && !map.areLinked(nodeId, id);
    const leader = map.leaderOf(group.id);
    if (isUnlinked(leader)) return { kind: 'confirmed', members: [leader] };
    if (group.id === META_GROUP) return isUnlinked(followed) ? { kind: 'presumed', members: [followed] } : undefined;
    const members = group.members.filter((id) => isUnlinked(id) && map.isUp(id));
    if (members.length === 0) return undefined;
    const hasQuorum = map.hasQuorum(group);
    if (this.#leaderless.has(group.id)) return { kind: hasQuorum ? 'presumed' : 'shared', members };
    const target = followed ?? expectedLeader(asGroupId(group.id));
    return hasQuorum && (target === undefined || isUnlinked(target)) ? { kind: 'presumed', members } : undefined;
  }
}

const isVoter = ({ replicaId, config }: ObservedReplica): boolean =>
  config.voters.includes(replicaId) || config.votersOutgoing.includes(replicaId);

const placedGroups = ({ groups, settings }: MetaState): PlacedGroup[] =>
  groups.map(({ replicas }, index) => ({
    id: groupIdAt(index),
    members: replicas.map(({ nodeId }) => nodeId),
    // During a move the list includes a learner.
    quorum: Math.floor(Math.min(replicas.length, settings!.replicationFactor) / 2) + 1,
  }));
