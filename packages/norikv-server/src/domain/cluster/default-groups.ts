// How many Raft groups a cluster gets unless its operator chooses.
import { REPLICATION_FACTOR } from './groups.js';
import { MEMBERS_MAX } from './hosts.js';

/** A new cluster with up to this many members, counting workers, has one Raft group. */
export const ONE_GROUP_MEMBERS_MAX = 3;

const GROUPS_MIN = 24;
const GROUPS_PER_MEMBER = 3;

/**
 * For a larger cluster, or a split: several groups for each member to lead, so that leaders stay balanced as the
 * cluster grows. Initial members accept another's default only up to `MEMBERS_MAX`.
 */
export const manyGroupsFor = (members: number): number =>
  Math.max(GROUPS_MIN, Math.min(MEMBERS_MAX, GROUPS_PER_MEMBER * members));

/** A cluster with the default group splits by itself with this many members. One fewer may include a replacement. */
export const automaticSplitMembers = (replicationFactor: number): number =>
  Math.max(REPLICATION_FACTOR, replicationFactor) + 2;
