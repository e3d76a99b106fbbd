// Chooses the groups and leaders of a cut (docs/rules.md, 20).
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';

/** The groups of each leader. */
export type Plan = ReadonlyMap<string, readonly GroupId[]>;

export interface CutPlanDependencies {
  readonly leaders: LeaderLocator;
  readonly peers: GroupPeers;
  readonly groupCount: number;
}

export const allGroupsOf = ({ groupCount }: Pick<CutPlanDependencies, 'groupCount'>): GroupId[] =>
  Array.from({ length: groupCount }, (_, at) => groupIdAt(at));

/** The group's leader, if it is known and can be reached. */
export const reachableLeaderOf = ({ leaders, peers }: CutPlanDependencies, group: GroupId): string | undefined => {
  const id = leaders.leaderOf(group)?.nodeId;
  return id !== undefined && (id === peers.nodeId || peers.reachable().includes(id)) ? id : undefined;
};

/** Leaves out the groups without a reachable leader. */
export const planOf = (deps: CutPlanDependencies, groups: Iterable<GroupId>): Plan => {
  const plan = new Map<string, GroupId[]>();
  for (const group of groups) {
    const leader = reachableLeaderOf(deps, group);
    if (leader === undefined) continue;
    if (!plan.has(leader)) plan.set(leader, []);
    plan.get(leader)!.push(group);
  }
  return plan;
};

export const groupsIn = (plan: Plan): GroupId[] => [...plan.values()].flat();

/** A prepared part, as a leader has reported it. */
export interface NamedPart {
  readonly name: string;
  readonly group: GroupId;
  readonly home: GroupId;
}

/** @param name as `SnapshotHoldResponse` defines it */
export const parsePart = (name: string): NamedPart => ({
  name,
  home: Number.parseInt(name, 10) as GroupId,
  group: Number(name.split('/')[1]) as GroupId,
});

/** The groups, the homes of their parts, the homes of those homes' parts and so on, as far as they are available. */
export const withHomes = (
  groups: Iterable<GroupId>,
  parts: readonly NamedPart[],
  isAvailable: (group: GroupId) => boolean,
): Set<GroupId> => {
  const all = new Set(groups);
  const byGroup = Map.groupBy(parts, ({ group }) => group);
  for (const group of all) for (const { home } of byGroup.get(group) ?? []) if (isAvailable(home)) all.add(home);
  return all;
};
