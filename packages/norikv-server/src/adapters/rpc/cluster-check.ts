// The `norikv-cluster-id` header, with which a client keeps its `Kv` calls from being executed by another cluster.
import type { IncomingHttpHeaders } from 'node:http';
import { CLUSTER_ID_ANY, CLUSTER_ID_HEADER } from 'norikv-protocol';
import type { Caller } from '../../core/access/caller.js';
import { toHex } from '../../domain/codec/hex.js';
import { NodeError } from '../../domain/node-error.js';

const CLUSTER_ID = /^[0-9a-f]{32}$/;

export interface ClusterCheck {
  /** The ID of the node's cluster, in hex. Empty while it has none. */
  readonly clusterId: string;
  /** Why the call must not be executed. */
  readonly error?: NodeError;
}

/**
 * Compares the cluster that a call names with the node's own. Returns undefined if the call has no such header. It
 * takes a `Caller`, so only those who may read the cluster map learn the ID.
 */
export const checkCluster = (headers: IncomingHttpHeaders, caller: Caller): ClusterCheck | undefined => {
  const header = headers[CLUSTER_ID_HEADER];
  if (header === undefined) return undefined;
  const clusterId = toHex(caller.node.cluster().clusterId);
  const named = String(header).trim().toLowerCase();
  if (clusterId !== '' && (named === clusterId || named === CLUSTER_ID_ANY)) return { clusterId };
  if (named !== CLUSTER_ID_ANY && !CLUSTER_ID.test(named)) {
    const message = `The header ${CLUSTER_ID_HEADER} must be 32 hex digits or '${CLUSTER_ID_ANY}'`;
    return { clusterId, error: new NodeError('INVALID_ARGUMENT', message) };
  }
  const own = clusterId === '' ? 'has not joined a cluster yet' : `belongs to cluster ${clusterId}`;
  const message = `The call is for cluster ${named}, but this node ${own}. It was not executed; use another node`;
  return { clusterId, error: new NodeError('UNAVAILABLE', message) };
};
