// norikv status --safe-to-stop: gathers the state of all members for the rule in stop-safety.ts.
import type { ClusterView } from 'norikv-protocol';
import { type MemberStatus, type MemberStatuses, stopObstacles } from '../core/monitoring/stop-safety.js';
import { hostsOf, memberIdOf } from '../domain/cluster/hosts.js';
import { asSentence } from '../domain/punctuation.js';
import { callAdmin, readView, replicasByShard } from './admin.js';
import { isCredentialFailure } from './connection.js';
import { CommandFailure, usageFailure } from './failure.js';
import type { SessionOptions } from './session.js';

/** {@link stopObstacles} for the view that clients receive. */
export const obstaclesToStop = (view: ClusterView, statuses: MemberStatuses, nodeId: string): string[] => {
  const groups = replicasByShard(view).map((replicas) => ({ shards: 1, replicas }));
  return stopObstacles({ nodes: view.nodes, groups }, statuses, nodeId);
};

/** Asks every member, at the address that the cluster advertises for it. @throws CommandFailure */
export const checkSafeToStop = async (session: SessionOptions, nodeId: string): Promise<string[]> => {
  const view = await readView(session);
  const ids = hostsOf(view.nodes.map((node) => node.nodeId));
  if (!ids.includes(nodeId)) {
    throw usageFailure(`--safe-to-stop: the cluster has no node ${JSON.stringify(nodeId)}. Nodes: ${ids.join(', ')}.`);
  }
  const { timeoutMs } = session;
  const statuses = new Map<string, MemberStatus | undefined>();
  const causes: string[] = [];
  const call = async (endpoint: string): Promise<void> => {
    try {
      const status = await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs }));
      // Another process may have taken over a member's address.
      if (Buffer.compare(status.clusterId, view.clusterId) !== 0) return;
      const { nodeId: host, workers, problems } = status;
      if (workers.length === 0) statuses.set(host, status);
      for (const { number, ready } of workers) statuses.set(memberIdOf(host, number), { ready, problems });
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      if (isCredentialFailure(error)) causes.push(`${endpoint}: ${asSentence(error.message)}`);
    }
  };
  await Promise.all([...new Set([...session.endpoints, ...view.stores.map(({ address }) => address)])].map(call));
  const obstacles = obstaclesToStop(view, statuses, nodeId);
  return obstacles.length === 0 ? [] : [...obstacles, ...causes.sort()];
};
