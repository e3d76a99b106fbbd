// The input of `assess`: the cluster map, and what each member has reported.
import type { MemberId } from '../../../domain/cluster/hosts.js';
import type { LastingFinding, MemberFacts } from '../../../ports/health.js';
import type { ClusterSnapshot } from '../../../ports/kv.js';
import type { ClusterMember, Problem } from '../../../ports/monitoring.js';

export interface PlacedGroup {
  readonly firstShard: number;
  readonly shards: number;
  readonly replicas: readonly MemberId[];
  /** The replica that a move is filling. */
  readonly filling?: MemberId | undefined;
  /** Until the group has elected one, the expected leader. */
  readonly leader?: MemberId | undefined;
  readonly term?: number;
}

export interface Placement {
  readonly nodes: readonly Pick<ClusterMember, 'nodeId' | 'state' | 'leaving' | 'zone' | 'metaVoter'>[];
  readonly groups: readonly PlacedGroup[];
  readonly factor: number;
  /** A member that is absent does not respond. */
  readonly reports: ReadonlyMap<MemberId, MemberFacts>;
}

export interface ClusterFacts extends Placement {
  /** The member that has gathered them. */
  readonly viewer: MemberId;
  /** The cluster's time. It can jump, so durations are measured with `monotonicMs`. */
  readonly atMs: number;
  readonly monotonicMs: number;
  /** How long a node may be down before its replicas are replaced. */
  readonly replaceAfterMs: number;
  /** Best first. */
  readonly leaderZones: readonly string[];
}

/** @param groupOfShard the group ID of each shard */
export const placedGroups = (map: ClusterSnapshot, groupOfShard: Readonly<Uint16Array>): PlacedGroup[] => {
  const memberAt = (position = 0): MemberId | undefined => map.stores[position - 1]?.nodeId;
  const groups = new Map<number, PlacedGroup & { shards: number }>();
  let end = 0;
  for (let shard = 0; shard < map.replicaCounts.length; shard++) {
    const count = map.replicaCounts[shard]!;
    const id = groupOfShard[shard] ?? shard;
    end += count;
    groups.getOrInsertComputed(id, () => ({
      firstShard: shard,
      shards: 0,
      replicas: map.replicas.slice(end - count, end).map((position) => memberAt(position) ?? ''),
      filling: memberAt(map.newReplicas?.get(id)),
      leader: memberAt(map.shardLeaders[shard]),
      term: map.shardTerms[shard] ?? 0,
    })).shards++;
  }
  return [...groups.values()];
};

/** What a node of 0.8.0 concludes about the cluster. This release derives it from the facts instead. */
export const VERDICTS =
  /^(NODE_AWAY|NODE_FLAPS|WORKER_AWAY|NO_LEADER|FEW_COPIES|ZONE_AT_RISK|LEADER_ZONE_UNMET|.*_DIFFERS?)$/;

type Worded = Pick<Problem, 'code' | 'isCritical' | 'message' | 'advice' | 'sinceMs'>;

/** Completes the facts of a node of 0.8.0 with its problems. */
export const withFindings = (facts: MemberFacts, problems: readonly Worded[]): MemberFacts => {
  if (facts.findings !== undefined) return facts;
  const findings = problems
    .filter(({ code }) => !VERDICTS.test(code))
    .map(({ code, isCritical, message, advice, sinceMs }, at, all): LastingFinding => {
      const number = all.slice(0, at).filter((earlier) => earlier.code === code).length;
      return { kind: 'quoted', code, isCritical, message, advice, sinceMs, number };
    });
  const has = (...codes: string[]): boolean => problems.some(({ code }) => codes.includes(code));
  const damagedShards = has('REPLICA_DAMAGED', 'REPLICA_DIVERGED') ? [0] : [];
  return { ...facts, findings, damagedShards, isCatchingUp: !facts.ready && !has('WRITES_REFUSED', 'DISK_STALLED') };
};
