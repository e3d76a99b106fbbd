// A set of shards, as ascending pairs of a range's first shard and the shard after its last.
import { asGroupId, type GroupId } from './groups.js';

/** The first shard of each run of one group, and the shard after the last. Health asks for them with every status. */
const boundaries = new WeakMap<Readonly<Uint16Array>, number[]>();

const boundariesOf = (groupOfShard: Readonly<Uint16Array>): number[] =>
  [...groupOfShard.keys(), groupOfShard.length].filter((shard) => groupOfShard[shard] !== groupOfShard[shard - 1]);

/** The shards of the selected groups. @param groupOfShard must never change */
export const shardBounds = (groupOfShard: Readonly<Uint16Array>, isSelected: (group: GroupId) => boolean): number[] => {
  const bounds: number[] = [];
  for (const shard of boundaries.getOrInsertComputed(groupOfShard, boundariesOf)) {
    const group = groupOfShard[shard];
    const isInside = bounds.length % 2 === 1;
    if (isInside !== (group !== undefined && isSelected(asGroupId(group)))) bounds.push(shard);
  }
  return bounds;
};

export const hasShard = (bounds: readonly number[] | undefined, shard: number): boolean =>
  bounds !== undefined && bounds.findLastIndex((bound) => bound <= shard) % 2 === 0;
