import { countHosts, type HostId, hostOf, type MemberId, onHostOf } from '../../../domain/cluster/hosts.js';
import { hasShard } from '../../../domain/cluster/shard-bounds.js';
import type { PlacedGroup, Placement } from './cluster-facts.js';

/** Why a replica does not count. */
export type Lack = 'silent' | 'notReady' | 'behind' | 'damaged' | 'learner' | 'unlinked';

export interface GroupCount extends PlacedGroup {
  /** How many further nodes the group can lose. -1: it has no quorum. */
  readonly spare: number;
  /** The voters that count. */
  readonly copies: number;
  /** The replicas that do not. */
  readonly lacking: ReadonlyMap<MemberId, Lack>;
}

/** What the loss of some members would cost. */
export interface Loss {
  /** The data groups that would have no quorum of voters that count. */
  readonly groups: readonly GroupCount[];
  readonly includesMeta: boolean;
}

const quorumOf = (voters: number): number => Math.floor(voters / 2) + 1;

/**
 * Counts the spare voters of each Raft group. Availability, under-replication, the failures that the cluster survives,
 * the zones at risk and `--safe-to-stop` all come from this count, so they cannot contradict each other.
 *
 * 1. A voter *counts* if its member has reported that it is ready, the replica is intact, and no leader reports it as
 *    behind. Of two members without a link, one counts. A missing report never counts as good.
 * 2. The *spare* voters are those beyond a quorum. A learner may have been promoted without knowing it yet, so the
 *    group has the lesser of its counts with and without the learners.
 * 3. A group whose voters lack some of that may still serve. It has lost its quorum only if too few of them run and
 *    are linked, or if they know no leader.
 */
export class VoterCounts {
  readonly groups: readonly GroupCount[];
  readonly meta: GroupCount;
  readonly #placement: Placement;
  readonly #running: ReadonlySet<MemberId>;
  readonly #behind: ReadonlySet<MemberId>;

  constructor(placement: Placement) {
    const { nodes, reports, groups } = placement;
    this.#placement = placement;
    const alive = nodes.flatMap(({ nodeId, state }) => (state === 'alive' ? nodeId : []));
    const reporting = alive.filter((id) => reports.has(id));
    // A member that the viewer cannot reach may still serve with the others.
    const isReached = (id: MemberId): boolean => reporting.some((other) => this.#areLinked(id, other));
    const isStalled = (id: MemberId): boolean =>
      reports.get(id)?.findings?.some(({ kind }) => kind === 'diskStalled') === true;
    this.#running = new Set(alive.filter((id) => isReached(id) && !isStalled(id)));
    // A leader of 0.8.0 does not say which peer is behind. Unless one is not ready, it may be any.
    const isAllReady = nodes.every(({ nodeId }) => reports.get(nodeId)?.ready);
    this.#behind = new Set(
      [...reports].flatMap(([id, { behind = [], findings = [] }]) =>
        isAllReady && findings.some((each) => each.kind === 'quoted' && each.code === 'REPLICA_BEHIND')
          ? alive.filter((other) => other !== id)
          : behind.map(({ peer }) => peer),
      ),
    );
    this.groups = groups.map((group) => this.#count(group));
    const metaVoters = nodes.flatMap(({ nodeId, metaVoter }) => (metaVoter ? nodeId : []));
    this.meta = this.#count({ firstShard: -1, shards: 0, replicas: metaVoters });
  }

  /** How many further nodes may fail. -1: a group has no quorum, or the placement is unknown. */
  get failureTolerance(): number {
    const all = [...this.groups, ...(this.meta.replicas.length > 0 ? [this.meta] : [])];
    return this.groups.length === 0 ? -1 : Math.min(...all.map(({ spare }) => spare));
  }

  /** @param countsDamaged a damaged replica still votes */
  lossOf(isLost: (id: MemberId) => boolean, countsDamaged = false): Loss {
    const isAtRisk = (group: GroupCount): boolean => {
      const counts = (id: MemberId): boolean =>
        !isLost(id) && [undefined, 'learner', countsDamaged && 'damaged'].includes(this.#lackOf(group, id));
      return group.replicas.some(isLost) && (group.spare < 0 || this.#spare(group, counts) < 0);
    };
    return { groups: this.groups.filter(isAtRisk), includesMeta: isAtRisk(this.meta) };
  }

  /** A damaged node may need a stop for its own repair, as for a larger disk. So damage elsewhere does not prevent it. */
  lossOfStop(host: HostId): Loss {
    const stops = (id: MemberId): boolean => hostOf(id) === host;
    const isDamaged = [...this.#placement.reports].some(([id, facts]) => stops(id) && facts.damagedShards?.length);
    return this.lossOf(stops, isDamaged);
  }

  #count(group: PlacedGroup): GroupCount {
    const lacking = new Map<MemberId, Lack>();
    for (const id of group.replicas) {
      const lack = this.#lackOf(group, id);
      if (lack !== undefined) lacking.set(id, lack);
    }
    const good = group.replicas.filter((id) => !lacking.has(id));
    const spare = this.#spare(group, (id) => (lacking.get(id) ?? 'learner') === 'learner');
    const copies = this.#linked(good);
    for (const id of good) if (good.some((other) => !this.#areLinked(id, other))) lacking.set(id, 'unlinked');
    return { ...group, spare: this.#hasQuorum(group) ? Math.max(0, spare) : -1, copies, lacking };
  }

  #lackOf(group: PlacedGroup, id: MemberId): Lack | undefined {
    const facts = this.#placement.reports.get(id);
    if (facts === undefined) return 'silent';
    if (!facts.ready) return 'notReady';
    if (!this.#running.has(id)) return 'silent';
    if (group.firstShard < 0) return undefined;
    if (!this.#votes(group, id)) return 'learner';
    if (this.#behind.has(id)) return 'behind';
    return hasShard(facts.damagedShards, group.firstShard) ? 'damaged' : undefined;
  }

  #votes({ firstShard, filling }: PlacedGroup, id: MemberId): boolean {
    const { votingShards } = this.#placement.reports.get(id) ?? {};
    return firstShard < 0 || (votingShards === undefined ? id !== filling : hasShard(votingShards, firstShard));
  }

  /** While a replica moves between the workers of a node, the two are one voter. */
  #spare(group: PlacedGroup, counts: (id: MemberId) => boolean): number {
    const spareOf = (voters: readonly MemberId[]): number =>
      this.#linked(voters.filter((id) => onHostOf(id, voters).every(counts))) - quorumOf(countHosts(voters));
    const voters = group.replicas.filter((id) => this.#votes(group, id));
    return Math.min(spareOf(voters), voters.length < group.replicas.length ? spareOf(group.replicas) : Infinity);
  }

  /** The most nodes among `ids` that all have links to each other. */
  #linked(ids: readonly MemberId[]): number {
    for (const one of ids) {
      const other = ids.find((id) => !this.#areLinked(one, id));
      if (other !== undefined)
        return Math.max(...[one, other].map((end) => this.#linked(ids.filter((id) => id !== end))));
    }
    return countHosts(ids);
  }

  #hasQuorum(group: PlacedGroup): boolean {
    const { reports, factor } = this.#placement;
    const voters = group.replicas.filter((id) => this.#votes(group, id));
    const working = voters.filter(
      (id) => this.#running.has(id) && !hasShard(reports.get(id)?.leaderlessShards, group.firstShard),
    );
    // The map still lists a replica for a moment after the group has removed it.
    const quorum = quorumOf(group.firstShard < 0 ? voters.length : Math.min(voters.length, factor));
    return working.some((leader) => working.filter((id) => this.#areLinked(leader, id)).length >= quorum);
  }

  /** Raft needs both directions, so the report of either end breaks a link. */
  #areLinked(one: MemberId, other: MemberId): boolean {
    const { reports } = this.#placement;
    return !reports.get(one)?.unlinkedMembers?.includes(other) && !reports.get(other)?.unlinkedMembers?.includes(one);
  }
}
