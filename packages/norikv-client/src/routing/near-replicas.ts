// Chooses the replica for the first attempt of a stale read. The README of norikv-protocol has the rule, under
// "Stale gets".
import { NodeRole } from 'norikv-protocol';
import type { Channel } from '../transport/channel.js';

/** A replica is near if it can respond within this time of the nearest one. */
const NEAR_MS = 5;
/** A channel's load is counted in steps of this many operations, so that consecutive reads share a frame. */
const LOAD_STEP = 32;

const loadOf = ({ pending }: Channel): number => Math.floor(pending / LOAD_STEP);

/** Whether the node reports that it follows some leader, and that all its replicas are current. */
export const isCurrentFollower = ({ role }: Channel): boolean =>
  role === NodeRole.FOLLOWER || role === NodeRole.PARTIAL_FOLLOWER;

/**
 * Returns the leader if it is near and the load is light, and otherwise the least loaded of the near replicas.
 *
 * @param leader undefined if it does not respond
 * @param followers the responsive channels to the other current replicas, each with a known distance
 */
export const nearReplica = (
  leader: Channel | undefined,
  followers: readonly Channel[],
  isHeavy: boolean,
): Channel | undefined => {
  let nearestMs = leader?.distance.medianMs ?? Number.POSITIVE_INFINITY;
  for (const { distance } of followers) nearestMs = Math.min(nearestMs, distance.medianMs);
  // Under load, the times of equally near replicas differ by as much as the times themselves.
  const limitMs = (isHeavy ? 2 : 1) * nearestMs + NEAR_MS;
  let best = leader !== undefined && leader.distance.fastestMs <= limitMs ? leader : undefined;
  if (best !== undefined && !isHeavy) return best;
  for (const other of followers) {
    if (other.distance.fastestMs > limitMs) continue;
    const order = best === undefined ? -1 : loadOf(other) - loadOf(best);
    if (order < 0 || (order === 0 && best !== leader && other.distance.medianMs < best!.distance.medianMs))
      best = other;
  }
  if (best !== undefined && isHeavy) best.distance.isLoaded = true;
  return best;
};
