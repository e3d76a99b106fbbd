// A key hashes to one of 1,024 shards, and each shard belongs to one Raft group:
//
//   key ── hash ──▶ ShardId (0 to 1023) ── groupOfShard ──▶ GroupId (from 1) ── groupIndexOf ──▶ group index (from 0)
//
// The number of groups is set at bootstrap, and changes only when a single one is split. Each group holds a contiguous
// range of shards. Group 0 is the meta group, which holds no shards. A group index is the position of a data group in
// the meta state, in meta commands and in group bitmaps. It never appears in messages.

declare const brand: unique symbol;

/** One of the hash partitions of the key space. The brand exists only at compile time. */
export type ShardId = number & { readonly [brand]: 'ShardId' };

/** A Raft group. The brand exists only at compile time. */
export type GroupId = number & { readonly [brand]: 'GroupId' };

/** Brands the result of the key hash. */
export const asShardId = (shard: number & { readonly [brand]?: never }): ShardId => shard as number as ShardId;

/** Brands a group ID that comes from a library, a stored key or a typed array. Rejects a {@link ShardId}. */
export const asGroupId = (group: number & { readonly [brand]?: never }): GroupId => group as number as GroupId;

export const SHARD_COUNT = 1024;

/** The group in which the cluster agrees on its members and on replica placement. */
export const META_GROUP: GroupId = asGroupId(0);

/** Replicas of each group once the cluster has that many nodes, unless an operator chooses five (topology.ts). */
export const REPLICATION_FACTOR = 3;

/** A cluster's only Raft group gets the limits of so many groups together. It is part of applied state format 9. */
export const ONLY_GROUP_SHARES = 24;

/** The size of an array indexed by {@link GroupId}: one group per shard, plus the meta group. */
export const GROUP_COUNT_MAX = SHARD_COUNT + 1;

export const groupIdAt = (groupIndex: number & { readonly [brand]?: never }): GroupId => asGroupId(groupIndex + 1);

export const groupIndexOf = (group: GroupId): number => group - 1;

/** Maps each shard to a group. The sizes of the groups' ranges differ by at most one. */
export const evenRanges = (shardCount: number, groupCount: number): Uint16Array =>
  Uint16Array.from({ length: shardCount }, (_, shard) => groupIdAt(Math.floor((shard * groupCount) / shardCount)));

/** For messages: "1 Raft group" or "24 Raft groups". */
export const countGroups = (count: number): string => `${count} Raft ${count === 1 ? 'group' : 'groups'}`;

/** A message lists no more groups than this. */
const LISTED_GROUPS_MAX = 8;

/** For messages: "Raft group 4", "Raft groups 4, 9", or "Raft groups 1, 2, … and 16 more". */
export const describeGroups = (groups: readonly GroupId[]): string => {
  const more = groups.length - LISTED_GROUPS_MAX;
  const listed = groups.slice(0, LISTED_GROUPS_MAX).join(', ');
  return `Raft ${groups.length === 1 ? 'group' : 'groups'} ${listed}${more > 0 ? ` and ${more} more` : ''}`;
};
