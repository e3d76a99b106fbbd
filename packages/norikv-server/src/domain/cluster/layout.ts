// The initial placement of replicas.
//
// Without zones, nodes are ordered on a ring by a hash of their ids. The node at position g leads group index g, and
// the other replicas follow at offsets that change with each pass around the ring. A dead node's groups therefore fail
// over to all other nodes, not just to its neighbour. Leader and replica counts differ by at most one.
import { addCount, balanceFully, countHeld } from './balance.js';
import type { MemberId } from './hosts.js';
import { inSparsestZones, lowest, mayGiveWay, type ZoneOf } from './zones.js';

/** The 32-bit FNV-1a hash that orders the ring. */
export const ringHash = (name: string): number => {
  let hash = 0x811c9dc5;
  for (const byte of new TextEncoder().encode(name)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  return hash;
};

const byRing = (a: string, b: string): number => ringHash(a) - ringHash(b) || (a < b ? -1 : 1);

/**
 * The nodes of each group's replicas, the preferred leader first.
 * @param nodeIds distinct, at least one
 * @param replicas per group; at most the number of nodes
 */
export const initialLayout = (nodeIds: readonly MemberId[], groupCount: number, replicas: number): string[][] => {
  const ring = [...nodeIds].sort(byRing);
  const size = ring.length;
  const layout: string[][] = [];
  const rounds = Math.floor(groupCount / size);
  // Replica counts of the last, partial pass. Its leaders are known in advance.
  const load = ring.map((_, position) => (position < groupCount % size ? 1 : 0));
  for (let groupIndex = 0; groupIndex < groupCount; groupIndex++) {
    const round = Math.floor(groupIndex / size);
    const positions = [groupIndex % size];
    for (let i = 0; positions.length < replicas; i++) {
      // The partial pass picks the least loaded nodes.
      const next =
        round < rounds
          ? (groupIndex + 1 + ((round + i) % (size - 1))) % size
          : leastLoaded(load, positions, groupIndex % size);
      positions.push(next);
      if (round >= rounds) load[next]!++;
    }
    layout.push(positions.map((position) => ring[position]!));
  }
  return layout;
};

/** The free position with the fewest replicas. Ties go to the nearest one after `from`. */
const leastLoaded = (load: readonly number[], taken: readonly number[], from: number): number => {
  let best = -1;
  for (let step = 1; step < load.length; step++) {
    const position = (from + step) % load.length;
    if (taken.includes(position)) continue;
    if (best < 0 || load[position]! < load[best]!) best = position;
  }
  return best;
};

/**
 * Like {@link initialLayout}, with each group in as many zones as possible, and counts as even as that allows. The
 * bootstrap command carries the result, so this algorithm may change between releases.
 */
export const zonedLayout = (
  nodeIds: readonly MemberId[],
  groupCount: number,
  replicas: number,
  zoneOf: ZoneOf,
): string[][] => {
  const counts = countHeld(nodeIds, []);
  /** The groups that each pair of nodes shares. Keeping these even spreads the load of a failover. */
  const shared = new Map(nodeIds.map((id) => [id, new Map<string, number>()]));
  const layout = Array.from({ length: groupCount }, () => {
    const members: MemberId[] = [];
    while (members.length < replicas) {
      const free = nodeIds.filter((id) => !members.includes(id));
      const emptiest = lowest(inSparsestZones(free, members, zoneOf), (id) => counts.get(id)!);
      const next = lowest(emptiest, (id) => members.reduce((sum, to) => sum + (shared.get(id)!.get(to) ?? 0), 0))[0]!;
      for (const member of members) {
        addCount(shared.get(member)!, next, 1);
        addCount(shared.get(next)!, member, 1);
      }
      addCount(counts, next, 1);
      members.push(next);
    }
    return members;
  });
  balanceFully({ counts, owners: layout, allows: (at, from, to) => mayGiveWay(layout[at]!, from, to, zoneOf) });
  const leaders = layout.map((members) => members.slice(0, 1));
  const allows = (at: number, _from: string, to: string) => layout[at]!.includes(to);
  balanceFully({ counts: countHeld(nodeIds, leaders), owners: leaders, allows });
  return layout.map((members, at) => [...new Set([...leaders[at]!, ...members])]);
};
