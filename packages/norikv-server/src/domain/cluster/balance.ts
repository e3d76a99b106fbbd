// Evens out counts between nodes along augmenting paths. Replicas, leaderships and removals are all balanced this way.

import type { MemberId } from './hosts.js';

/** One unit of a group, such as a replica or its leadership, moves between two nodes. */
export interface Transfer {
  readonly groupIndex: number;
  readonly from: string;
  readonly to: string;
}

export interface BalanceProblem {
  /** By node. It must include all owners. Updated with each transfer. */
  readonly counts: Map<string, number>;
  /** By group index: the nodes that hold a unit of the group. Updated with each transfer. */
  readonly owners: readonly string[][];
  /** Whether a transfer is allowed. `from` holds a unit of the group, and `to` does not. */
  readonly allows: (groupIndex: number, from: string, to: string) => boolean;
}

/**
 * Yields paths of transfers until the counts are as even as `allows` permits. A path takes one unit from its first node
 * and gives one to a node with at least two fewer; the nodes in between keep their counts. Each path therefore lowers
 * the sum of the squared counts, so the sequence ends. A path has at most one transfer per group.
 */
export function* balancingPaths(problem: BalanceProblem): Generator<readonly Transfer[]> {
  const { counts, owners } = problem;
  const held = new Map(Array.from(counts.keys(), (id) => [id, new Set<number>()]));
  for (const [groupIndex, nodeIds] of owners.entries()) for (const id of nodeIds) held.get(id)!.add(groupIndex);
  const search: Search = { ...problem, held, moved: new Set(), exhausted: new Set() };
  for (let hasMoved = true; hasMoved; search.exhausted.clear()) {
    hasMoved = false;
    for (let path = findPath(search); path !== undefined; path = findPath(search)) {
      for (const { groupIndex, from, to } of path) {
        const nodeIds = owners[groupIndex]!;
        nodeIds[nodeIds.indexOf(from)] = to;
        held.get(from)!.delete(groupIndex);
        held.get(to)!.add(groupIndex);
        addCount(counts, from, -1);
        addCount(counts, to, 1);
        search.moved.add(groupIndex);
      }
      hasMoved = true;
      yield path;
    }
  }
}

/** Applies all of {@link balancingPaths} to the problem's counts and owners. */
export const balanceFully = (problem: BalanceProblem): void => {
  for (const _ of balancingPaths(problem));
};

/** The first whole paths that move no group twice: about `limit` transfers, which can run at the same time. */
export const balancingBatch = (problem: BalanceProblem, limit: number): Transfer[] => {
  const batch: Transfer[] = [];
  for (const path of balancingPaths(problem)) {
    const repeats = path.some((next) => batch.some(({ groupIndex }) => groupIndex === next.groupIndex));
    if (repeats || (batch.length > 0 && batch.length + path.length > limit)) break;
    batch.push(...path);
  }
  return batch;
};

export const addCount = (counts: Map<string, number>, id: string, by: number): void => {
  counts.set(id, (counts.get(id) ?? 0) + by);
};

/** How often each of `nodeIds` occurs in `owners`. */
export const countHeld = (nodeIds: Iterable<MemberId>, owners: readonly (readonly string[])[]): Map<string, number> => {
  const counts = new Map(Array.from(nodeIds, (id) => [id, 0]));
  for (const each of owners) for (const id of each) addCount(counts, id, 1);
  return counts;
};

interface Search extends BalanceProblem {
  /** By node: the groups of which it holds a unit. */
  readonly held: ReadonlyMap<string, Set<number>>;
  /** The groups of earlier paths. Others are preferred, which makes batches longer. */
  readonly moved: Set<number>;
  /** The nodes that a failed search has reached. A search from a node with a lower count would fail there too. */
  readonly exhausted: Set<string>;
}

/** A shortest path from the fullest node that has one, by breadth-first search. */
const findPath = (search: Search): readonly Transfer[] | undefined => {
  const { counts, exhausted } = search;
  const ascending = [...counts.keys()].sort((a, b) => counts.get(a)! - counts.get(b)!);
  for (const source of ascending.toReversed()) {
    const goal = counts.get(source)! - 2;
    if (counts.get(ascending[0]!)! > goal) return undefined;
    if (exhausted.has(source)) continue;
    // Iterating over a map includes the entries that are added meanwhile.
    const paths = new Map<string, readonly Transfer[]>([[source, []]]);
    for (const [from, path] of paths) {
      for (const to of ascending) {
        const groupIndex = paths.has(to) || exhausted.has(to) ? undefined : findGroup(search, from, to, path);
        if (groupIndex === undefined) continue;
        const longer = [...path, { groupIndex, from, to }];
        if (counts.get(to)! <= goal) return longer;
        paths.set(to, longer);
      }
    }
    for (const id of paths.keys()) exhausted.add(id);
  }
  return undefined;
};

/** A group that can move between two nodes, and is not on the path yet. */
const findGroup = (search: Search, from: string, to: string, path: readonly Transfer[]): number | undefined => {
  const { held, moved, allows } = search;
  let fallback: number | undefined;
  for (const index of held.get(from)!) {
    if (held.get(to)!.has(index) || (fallback !== undefined && moved.has(index))) continue;
    if (path.some(({ groupIndex }) => groupIndex === index) || !allows(index, from, to)) continue;
    if (!moved.has(index)) return index;
    fallback = index;
  }
  return fallback;
};
