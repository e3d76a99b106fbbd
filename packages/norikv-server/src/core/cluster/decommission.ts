import { asGroupId } from '../../domain/cluster/groups.js';
import { hostOf, type MemberId, mainWorkerOf } from '../../domain/cluster/hosts.js';
import { successorNumber } from '../../domain/cluster/incarnation.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { NodeError } from '../../domain/node-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { Departure } from '../../ports/kv.js';
import type { MetaClient } from '../meta/meta-client.js';

/**
 * Starts or cancels the decommission of a node.
 * @param known this node's meta state, which decides the member that `nodeId` stands for
 * @throws NodeError `INVALID_ARGUMENT`, `UNAVAILABLE`
 */
export const decommission = async (
  client: Pick<MetaClient, 'propose'>,
  known: MetaState,
  nodeId: MemberId,
  isLeaving: boolean,
): Promise<Departure> => {
  const successor = successorNumber(known.nodes.get(nodeId)?.incarnation ?? '');
  const command = { type: 'decommission', id: nodeId, isLeaving, ...(successor > 0 && { successor }) } as const;
  const { result, state } = await client.propose(command, SLOW_FAILOVER_MS);
  if (result.ok) return { replicas: shardsOn(state, nodeId), removed: false };
  if (isLeaving && result.code === 'NODE_REMOVED') return { replicas: 0, removed: true };
  throw new NodeError('INVALID_ARGUMENT', result.why);
};

/** The number of shards whose groups have a replica on a node, in any of its workers. */
const shardsOn = (state: MetaState, nodeId: MemberId): number =>
  state.groupOfShard.filter((group) =>
    state
      .descriptorOf(asGroupId(group))!
      .replicas.some((replica) => [replica.nodeId, mainWorkerOf(hostOf(replica.nodeId))].includes(nodeId)),
  ).length;
