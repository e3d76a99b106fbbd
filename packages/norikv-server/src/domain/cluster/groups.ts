// Where shards live. A Raft group carries a range of them, or one: how many groups there are is decided when the cluster is made. Group 0 is the
// cluster's meta group; the others are numbered from 1, and have their descriptors at a place from 0 in the state of the meta group, which also
// says which group has which shard.

/** Virtual shards of a cluster, fixed at bootstrap. */
export const SHARD_COUNT = 1024;

/** The group in which the cluster agrees on nodes and placement. */
export const META_GROUP = 0;

/** Replicas of each shard, where there are so many nodes. */
export const REPLICATION_FACTOR = 3;

/** Groups of a store at most: all shards and the meta group. */
export const GROUP_COUNT_MAX = SHARD_COUNT + 1;

/** The group whose descriptor is at a place. */
export const groupIdAt = (groupIndex: number): number => groupIndex + 1;

/** Where the descriptor of a group is. */
export const groupIndexOf = (group: number): number => group - 1;

/** Which group has each shard when so many share them: ranges that are even to within one. */
export const evenRanges = (shardCount: number, groupCount: number): Uint16Array =>
  Uint16Array.from({ length: shardCount }, (_, shard) => groupIdAt(Math.floor((shard * groupCount) / shardCount)));
