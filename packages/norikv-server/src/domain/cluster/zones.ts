// The rules about zones that all placement decisions share. Nodes without a zone count as one unnamed zone.

import type { MemberId } from './hosts.js';

/** A node's zone. Empty if it has none. */
export type ZoneOf = (nodeId: MemberId) => string;

/** How many of `nodeIds` are in a zone. */
export const countInZone = (nodeIds: readonly MemberId[], zone: string, zoneOf: ZoneOf): number => {
  let count = 0;
  for (const id of nodeIds) if (zoneOf(id) === zone) count++;
  return count;
};

/** The candidates whose zones have the fewest of `members`: the best ones to add. */
export const inSparsestZones = (
  candidates: readonly string[],
  members: readonly MemberId[],
  zoneOf: ZoneOf,
): string[] => lowest(candidates, (id) => countInZone(members, zoneOf(id), zoneOf));

/** The candidates whose zones have the most of `members`: the best ones to remove. */
export const inFullestZones = (candidates: readonly string[], members: readonly MemberId[], zoneOf: ZoneOf): string[] =>
  lowest(candidates, (id) => -countInZone(members, zoneOf(id), zoneOf));

/** How many fewer pairs of `members` share a zone once `to` has replaced `from`. Negative if the spread gets worse. */
export const spreadGain = (members: readonly MemberId[], from: MemberId, to: MemberId, zoneOf: ZoneOf): number =>
  zoneOf(from) === zoneOf(to)
    ? 0
    : countInZone(members, zoneOf(from), zoneOf) - 1 - countInZone(members, zoneOf(to), zoneOf);

/** All items with the lowest score, in their order. */
export const lowest = <T>(items: readonly T[], scoreOf: (item: T) => number): T[] => {
  const scores = items.map(scoreOf);
  const min = Math.min(...scores);
  return items.filter((_, i) => scores[i] === min);
};

/** Whether `from` is among the best of `members` to leave when `to` joins. Such a move never worsens the spread. */
export const mayGiveWay = (members: readonly MemberId[], from: MemberId, to: MemberId, zoneOf: ZoneOf): boolean => {
  const gain = spreadGain(members, from, to, zoneOf);
  return gain >= 0 && members.every((other) => other === from || spreadGain(members, other, to, zoneOf) <= gain);
};

/**
 * Whether three replicas survive the loss of any zone and five do not, as with zones of 3, 1 and 1 nodes.
 * @param zones of each host
 */
export const crowdsFiveReplicas = (zones: readonly string[]): boolean => {
  const sizes = [...new Set(zones)].map((zone) => zones.filter((each) => each === zone).length);
  return sizes.length >= 3 && sizes.reduce((sum, size) => sum + Math.min(size, 2), 0) < 5;
};
