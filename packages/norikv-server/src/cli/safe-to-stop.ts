// Decides whether every Raft group keeps a caught-up majority without one node.
import type { ClusterView, StatusResponse } from 'norikv-protocol';
import { withNodeId } from '../core/monitoring/merge.js';
import { asSentence } from '../domain/punctuation.js';
import { callAdmin, readView, shardsOf } from './admin.js';
import { isCredentialFailure } from './connection.js';
import { CommandFailure, usageFailure } from './failure.js';
import type { SessionOptions } from './session.js';

/** The status of each member; undefined if it did not respond. */
export type MemberStatuses = ReadonlyMap<string, Pick<StatusResponse, 'ready' | 'problems'> | undefined>;

/** Why stopping the node would make data unavailable, as sentences. Empty: it is safe to stop. */
export const obstaclesToStop = (view: ClusterView, statuses: MemberStatuses, nodeId: string): string[] => {
  const isReady = (id: string): boolean => statuses.get(id)?.ready === true;
  const atRisk = shardsOf(view, nodeId).filter(
    (replicas) => 2 * replicas.filter((id) => id !== nodeId && isReady(id)).length <= replicas.length,
  );
  const obstacles: string[] = [];
  if (atRisk.length > 0) {
    obstacles.push(`${atRisk.length} of ${view.shardCount} shards would have no majority of ready replicas.`);
    for (const id of new Set(atRisk.flat().sort())) {
      if (id === nodeId || isReady(id)) continue;
      obstacles.push(`Node ${id} ${statuses.get(id) === undefined ? 'does not respond' : 'is not ready'}.`);
    }
    return obstacles;
  }
  // No group depends on a node that is not ready. It may itself be the one that leaders report as behind.
  if (!isReady(nodeId)) return obstacles;
  obstacles.push(...metaObstacles(view, nodeId, isReady));
  for (const [id, status] of statuses) {
    for (const { code, message } of status?.problems ?? []) {
      if (code === 'REPLICA_BEHIND' || code === 'PEER_UNREACHABLE') obstacles.push(withNodeId(message, id));
    }
  }
  return obstacles;
};

const metaObstacles = ({ nodes }: ClusterView, nodeId: string, isReady: (id: string) => boolean): string[] => {
  const voters = nodes.filter(({ metaVoter }) => metaVoter).map((node) => node.nodeId);
  const down = (voters.length > 0 ? voters : nodes.map((node) => node.nodeId)).filter((id) => !isReady(id));
  // An older node does not name the voters, of which there are at most five.
  const isAtRisk =
    voters.length === 0 ? down.length >= 2 : voters.includes(nodeId) && 2 * (down.length + 1) >= voters.length;
  if (!isAtRisk) return [];
  if (down.length === 0) return [`The meta group would lose its majority: its only voters are ${voters.join(', ')}.`];
  return [`The meta group could lose its majority: ${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} not ready.`];
};

/** Asks every member, at the address that the cluster advertises for it. @throws CommandFailure */
export const checkSafeToStop = async (session: SessionOptions, nodeId: string): Promise<string[]> => {
  const view = await readView(session);
  const ids = view.nodes.map((node) => node.nodeId);
  if (!ids.includes(nodeId)) {
    throw usageFailure(`--safe-to-stop: the cluster has no node ${JSON.stringify(nodeId)}. Nodes: ${ids.join(', ')}.`);
  }
  const { timeoutMs } = session;
  const statuses = new Map<string, StatusResponse | undefined>();
  const causes: string[] = [];
  const call = async (endpoint: string): Promise<void> => {
    try {
      const status = await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs }));
      // Another process may have taken over a member's address.
      if (Buffer.compare(status.clusterId, view.clusterId) === 0) statuses.set(status.nodeId, status);
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      if (isCredentialFailure(error)) causes.push(`${endpoint}: ${asSentence(error.message)}`);
    }
  };
  await Promise.all([...new Set([...session.endpoints, ...view.stores.map(({ address }) => address)])].map(call));
  const obstacles = obstaclesToStop(view, statuses, nodeId);
  return obstacles.length === 0 ? [] : [...obstacles, ...causes.sort()];
};
