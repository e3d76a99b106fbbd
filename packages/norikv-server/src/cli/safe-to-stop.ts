// norikv status --safe-to-stop: gathers the state of all members for the rule in stop-safety.ts.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView } from 'norikv-protocol';
import { REPORT_INTERVAL_MS, SILENT_MS } from '../adapters/workers/messages.js';
import { type MemberStatus, type MemberStatuses, stopObstacles } from '../core/monitoring/stop-safety.js';
import { asHostId, distinctHosts, memberIdOf } from '../domain/cluster/hosts.js';
import { asSentence } from '../domain/punctuation.js';
import { callAdmin, readView, replicasByShard } from './admin.js';
import { isCredentialFailure } from './connection.js';
import { CommandFailure, usageFailure } from './failure.js';
import type { SessionOptions } from './session.js';

/** {@link stopObstacles} for the view that clients receive. */
export const obstaclesToStop = (view: ClusterView, statuses: MemberStatuses, nodeId: string): string[] => {
  const groups = replicasByShard(view).map((replicas, firstShard) => ({ shards: 1, firstShard, replicas }));
  return stopObstacles({ nodes: view.nodes, groups }, statuses, asHostId(nodeId));
};

interface Survey {
  readonly statuses: Map<string, MemberStatus | undefined>;
  readonly responding: string[];
  /** The refusals of credentials. */
  readonly causes: string[];
}

const survey = async (session: SessionOptions, view: ClusterView, endpoints: readonly string[]): Promise<Survey> => {
  const { timeoutMs } = session;
  const found: Survey = { statuses: new Map(), responding: [], causes: [] };
  const call = async (endpoint: string): Promise<void> => {
    try {
      const status = await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs }));
      // Another process may have taken over a member's address.
      if (Buffer.compare(status.clusterId, view.clusterId) !== 0) return;
      const { nodeId: host, workers, problems, unlinkedMembers } = status;
      found.responding.push(endpoint);
      for (const { number, ready } of workers.length > 0 ? workers : [{ number: 0, ready: status.ready }]) {
        const votingShards = status.votingShards.find(({ worker }) => worker === number)?.bounds;
        found.statuses.set(memberIdOf(asHostId(host), number), { ready, problems, votingShards, unlinkedMembers });
      }
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      if (isCredentialFailure(error)) found.causes.push(`${endpoint}: ${asSentence(error.message)}`);
    }
  };
  await Promise.all(endpoints.map(call));
  return found;
};

/** Asks every member, at the address that the cluster advertises for it. @throws CommandFailure */
export const checkSafeToStop = async (session: SessionOptions, nodeId: string): Promise<string[]> => {
  const view = await readView(session);
  const ids = distinctHosts(view.nodes.map((node) => node.nodeId));
  if (!ids.includes(asHostId(nodeId))) {
    throw usageFailure(`--safe-to-stop: the cluster has no node ${JSON.stringify(nodeId)}. Nodes: ${ids.join(', ')}.`);
  }
  const startMs = performance.now();
  const endpoints = [...new Set([...session.endpoints, ...view.stores.map(({ address }) => address)])];
  const first = await survey(session, view, endpoints);
  const obstaclesOf = ({ statuses }: Survey): string[] => obstaclesToStop(view, statuses, nodeId);
  let obstacles = obstaclesOf(first);
  if (obstacles.length === 0 && first.responding.length < endpoints.length && ids.length < view.nodes.length) {
    // The silent address may be that of a frozen worker, which its node still reported as ready.
    await sleep(Math.max(0, startMs + SILENT_MS + 2 * REPORT_INTERVAL_MS - performance.now()));
    obstacles = obstaclesOf(await survey(session, view, first.responding));
  }
  return obstacles.length === 0 ? [] : [...obstacles, ...first.causes.sort()];
};
