// The leader's side of follower reads (follower-reads.ts).
import { type GroupId, groupIdAt, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { LeaderConsistency } from '../../domain/kv/read.js';
import { NodeError } from '../../domain/node-error.js';
import { decodeReadIndexRequest, encodeReadIndexes } from '../../domain/peer-calls/read-indexes.js';
import { BARRIER_WAIT_MS, barrierWaitMs, OwnGroups } from './own-groups.js';
import type { PartContext } from './scan-part.js';

/**
 * Responds with the read indexes of the groups that this node leads and may read now.
 * @throws NodeError `INVALID_ARGUMENT`, which is sent to the caller
 */
export const serveReadIndexes = async (
  body: Uint8Array,
  { store, clock }: Pick<PartContext, 'store' | 'clock'>,
): Promise<Uint8Array> => {
  let consistency: LeaderConsistency;
  try {
    consistency = decodeReadIndexRequest(body);
  } catch (cause) {
    throw new NodeError('INVALID_ARGUMENT', 'Cannot decode the read index request of another node.', { cause });
  }
  const led: GroupId[] = [];
  for (let at = 0; at < SHARD_COUNT; at++) if (store.log.mayLead(groupIdAt(at))) led.push(groupIdAt(at));
  // Respond before the caller stops waiting, so that one group without a quorum does not cost it the others.
  const barriers = new OwnGroups(store, led, consistency, barrierWaitMs(store, BARRIER_WAIT_MS / 2), clock);
  await barriers.confirmed;
  return encodeReadIndexes(
    barriers
      .readable()
      // A sole voter may report an expiry without committing it (read-path.ts), which a follower cannot know.
      .filter((group) => store.isActive(group) && !store.reads.isSoleVoter(group))
      .map((group) => ({ group, index: store.position(group)!.index, timeMs: store.reads.groupNowMs(group) })),
  );
};
