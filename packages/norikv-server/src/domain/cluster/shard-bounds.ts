// A set of shards, as ascending pairs of a range's first shard and the shard after its last.
import { asGroupId, type GroupId } from './groups.js';

/** The shards of the selected groups. */
export const shardBounds = (groupOfShard: Readonly<Uint16Array>, isSelected: (group: GroupId) => boolean): number[] => {
  const bounds: number[] = [];
  for (let shard = 0; shard <= groupOfShard.length; shard++) {
    const group = groupOfShard[shard];
    if (shard > 0 && group === groupOfShard[shard - 1]) continue;
    const isInside = bounds.length % 2 === 1;
    if (isInside !== (group !== undefined && isSelected(asGroupId(group)))) bounds.push(shard);
  }
  return bounds;
};

export const hasShard = (bounds: readonly number[] | undefined, shard: number): boolean =>
  bounds !== undefined && bounds.findLastIndex((bound) => bound <= shard) % 2 === 0;
