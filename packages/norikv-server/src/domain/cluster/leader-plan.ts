// Chooses the preferred leaders of the data groups. It never moves a replica.
//
// Groups with replicas on the same hosts form a *replica set*. If one host leads a whole set, the groups of each of its
// workers share every peer frame and log sync. Spread leaders divide the requests among all event loops instead.
import { addCount, balancingBatch, countHeld } from './balance.js';
import { distinctHosts, hostOf } from './hosts.js';
import type { MetaCommand } from './meta-command.js';
import { MetaState } from './meta-state.js';
import { lowest } from './zones.js';

/** The values of the setting `leader-placement`. */
export const LEADER_PLACEMENTS = ['spread', 'gather', 'auto'] as const;

export type LeaderPlacement = (typeof LEADER_PLACEMENTS)[number];

export const DEFAULT_LEADER_PLACEMENT: LeaderPlacement = 'auto';

/** More groups than this would take too long to spread again, at nori-raft's rate of leadership transfers. */
const GATHERED_GROUPS_MAX = 128;

interface ReplicaSet {
  readonly hosts: readonly string[];
  readonly groupIndexes: number[];
}

const leaderOf = ({ groups }: MetaState, groupIndex: number): string => groups[groupIndex]!.replicas[0]!.nodeId;

/** The largest first. */
const replicaSetsOf = ({ groups }: MetaState): ReplicaSet[] => {
  const sets = new Map<string, ReplicaSet>();
  for (const [groupIndex, { replicas }] of groups.entries()) {
    const hosts = distinctHosts(replicas.map(({ nodeId }) => nodeId)).sort();
    const key = hosts.join();
    if (!sets.has(key)) sets.set(key, { hosts, groupIndexes: [] });
    sets.get(key)!.groupIndexes.push(groupIndex);
  }
  return [...sets.values()].sort((a, b) => b.groupIndexes.length - a.groupIndexes.length);
};

/** By group index: the members that the leader zones allow (leader-zones.ts). Undefined: all. */
type Candidates = readonly (readonly string[])[] | undefined;

export const prefer = ({ groups }: MetaState, groupIndex: number, id: string): MetaCommand => ({
  type: 'prefer',
  groupIndex,
  replicaId: groups[groupIndex]!.replicas.find(({ nodeId }) => nodeId === id)!.replicaId,
});

/**
 * Whether `auto` may gather. That must leave some host without a leadership: with more replica sets, every host
 * exchanges frames with most others anyway.
 */
export const canGather = (state: MetaState): boolean => {
  if (state.groups.length > GATHERED_GROUPS_MAX) return false;
  const sets = replicaSetsOf(state);
  return sets.length < Math.min(state.groups.length, new Set(sets.flatMap(({ hosts }) => hosts)).size);
};

/** The hosts of the preferred leaders, if each replica set has only one. Otherwise empty. */
export const gatheredHosts = (state: MetaState): string[] => {
  const hosts = replicaSetsOf(state).map(({ groupIndexes }) =>
    distinctHosts(groupIndexes.map((at) => leaderOf(state, at))),
  );
  return hosts.every(({ length }) => length === 1) ? [...new Set(hosts.flat())] : [];
};

/** About `limit` commands that even out the counts of preferred leaders. Only nodes of `up` gain any. */
export const spreadLeaders = (
  state: MetaState,
  up: readonly string[],
  limit: number,
  allowed?: Candidates,
): MetaCommand[] => {
  const owners = state.groups.map((_, at) => [leaderOf(state, at)]);
  const allows = (at: number, _from: string, to: string): boolean =>
    up.includes(to) && (allowed?.[at]?.includes(to) ?? state.groups[at]!.replicas.some(({ nodeId }) => nodeId === to));
  const batch = balancingBatch({ counts: countHeld(up, owners), owners, allows }, limit);
  return batch.map(({ groupIndex, to }) => prefer(state, groupIndex, to));
};

/**
 * At most `limit` commands that give each replica set one leading host. Different sets go to different zones and
 * hosts as far as possible. Among equal candidates, the host that leads most of a set keeps it, so plans are stable.
 * @param avoided members whose hosts lead a set only if it has no better host that is up
 */
export const gatherLeaders = (
  state: MetaState,
  up: readonly string[],
  avoided: readonly string[],
  limit: number,
  allowed?: Candidates,
): MetaCommand[] => {
  const byHost = new Map<string, number>();
  const byZone = new Map<string, number>();
  const commands: MetaCommand[] = [];
  const memberOn = (host: string, at: number): string =>
    state.groups[at]!.replicas.find(({ nodeId }) => hostOf(nodeId) === host)!.nodeId;
  for (const { hosts, groupIndexes } of replicaSetsOf(state)) {
    const elsewhere = (host: string): number[] => groupIndexes.filter((at) => hostOf(leaderOf(state, at)) !== host);
    const scores: readonly ((host: string) => number)[] = [
      (host) => Number(groupIndexes.some((at) => avoided.includes(memberOn(host, at)))),
      (host) => byZone.get(state.zoneOf(host)) ?? 0,
      (host) => byHost.get(host) ?? 0,
      (host) => elsewhere(host).length,
    ];
    const mayLead = (at: number, id: string): boolean => up.includes(id) && (allowed?.[at]?.includes(id) ?? true);
    const candidates = hosts.filter((host) => groupIndexes.every((at) => mayLead(at, memberOn(host, at))));
    const [leader] = scores.reduce((best, score) => lowest(best, score), candidates);
    if (leader === undefined) continue;
    addCount(byHost, leader, groupIndexes.length);
    addCount(byZone, state.zoneOf(leader), groupIndexes.length);
    commands.push(...elsewhere(leader).map((at) => prefer(state, at, memberOn(leader, at))));
  }
  return commands.slice(0, limit);
};

/**
 * The commands to propose together with `form`, so that the first elections already gather the leaders. Every release
 * must derive the same layout from `form` itself, and that layout is spread.
 */
export const initialGathering = (form: MetaCommand & { readonly type: 'form' }): MetaCommand[] => {
  const state = new MetaState();
  state.apply(form, 1);
  return canGather(state) ? gatherLeaders(state, form.members, [], GATHERED_GROUPS_MAX) : [];
};
