// norikv status --safe-to-stop: gathers the state of all members for the rule in stop-safety.ts.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, StatusResponse } from 'norikv-protocol';
import { REPORT_INTERVAL_MS, SILENT_MS } from '../adapters/workers/messages.js';
import { withNodeId } from '../core/monitoring/merge.js';
import { cannotRestart } from '../core/monitoring/restart-checks.js';
import {
  type MemberStatus,
  type MemberStatuses,
  reportedRestartObstacles,
  stopObstacles,
} from '../core/monitoring/stop-safety.js';
import { REPLICATION_FACTOR } from '../domain/cluster/groups.js';
import { asHostId, distinctHosts, hostOf, memberIdOf } from '../domain/cluster/hosts.js';
import { asSentence } from '../domain/punctuation.js';
import { callAdmin, readView, replicasByShard } from './admin.js';
import { isCredentialFailure } from './connection.js';
import { CommandFailure, usageFailure } from './failure.js';
import type { SessionOptions } from './session.js';
import { upgradeObstacle } from './upgrade-obstacle.js';

/** A key command may take 30 s. It runs twice for a new key, and perhaps after a periodic run. */
const RESTART_CHECK_TIMEOUT_MS = 100_000;
/** After a longer restart check, the members are asked again. */
const SURVEY_VALID_MS = 1_000;
const RESTART_ADVICE = 'For a restart without this upgrade, use the norikv command of the release that the node runs.';
const SKIP_ADVICE = 'Correct that first. Add --skip-restart-check only if the node will not start like this again.';

/** {@link stopObstacles} for the view that clients receive. */
export const obstaclesToStop = (view: ClusterView, statuses: MemberStatuses, nodeId: string): string[] => {
  const groups = replicasByShard(view).map((replicas, firstShard) => ({ shards: 1, firstShard, replicas }));
  return stopObstacles({ nodes: view.nodes, groups }, statuses, asHostId(nodeId));
};

interface Survey {
  readonly statuses: Map<string, MemberStatus | undefined>;
  readonly responding: string[];
  readonly responses: StatusResponse[];
  /** One responding endpoint for each node. */
  readonly endpointOf: Map<string, string>;
  /** The refusals of credentials. */
  readonly causes: string[];
  /** The failure tolerance that each node reports, with five replicas. */
  readonly tolerances: number[];
}

const survey = async (session: SessionOptions, view: ClusterView, endpoints: readonly string[]): Promise<Survey> => {
  const { timeoutMs } = session;
  const found: Survey = {
    statuses: new Map(),
    responding: [],
    responses: [],
    endpointOf: new Map(),
    causes: [],
    tolerances: [],
  };
  const call = async (endpoint: string): Promise<void> => {
    try {
      const status = await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs }));
      // Another process may have taken over a member's address.
      if (Buffer.compare(status.clusterId, view.clusterId) !== 0) return;
      const { nodeId: host, workers, problems, unlinkedMembers, replication } = status;
      if (replication && replication.factor > REPLICATION_FACTOR) found.tolerances.push(replication.failureTolerance);
      found.responding.push(endpoint);
      found.responses.push(status);
      found.endpointOf.set(host, endpoint);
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

export interface StopVerdict {
  /** Empty: the node is safe to stop. */
  readonly reasons: readonly string[];
  /** What the restart check could not see. */
  readonly unchecked: readonly string[];
  /** Before the stop. Only with five replicas, where a safe stop may or may not leave a spare failure. */
  readonly failureTolerance?: number;
}

/**
 * Asks every member, at the address that the cluster advertises for it. Only if the cluster can spare the node does it
 * ask the node for a restart check, so that a loop which waits for the cluster does not call a KMS.
 * @throws CommandFailure
 */
export const checkSafeToStop = async (
  session: SessionOptions,
  nodeId: string,
  { checksRestart, mayUpgrade }: { readonly checksRestart: boolean; readonly mayUpgrade: boolean },
): Promise<StopVerdict> => {
  const first = await checkQuorums(session, nodeId);
  const obstacle = mayUpgrade ? upgradeObstacle(first.view.nodes, first.found.responses, nodeId) : undefined;
  if (obstacle !== undefined) return { reasons: [obstacle, RESTART_ADVICE], unchecked: [] };
  const { tolerances } = first.found;
  const verdict = await verdictAfter(first, session, nodeId, checksRestart);
  return tolerances.length === 0 ? verdict : { ...verdict, failureTolerance: Math.min(...tolerances) };
};

const verdictAfter = async (
  first: QuorumCheck,
  session: SessionOptions,
  nodeId: string,
  checksRestart: boolean,
): Promise<StopVerdict> => {
  if (!checksRestart) return { reasons: first.reasons, unchecked: [] };
  if (first.reasons.length > 0) {
    const reported = reportedRestartObstacles(first.found.statuses, asHostId(nodeId));
    return { reasons: [...reported, ...first.reasons], unchecked: [] };
  }
  const startMs = performance.now();
  const verdict = await checkRestart(session, nodeId, first);
  if (verdict.reasons.length > 0 || performance.now() - startMs < SURVEY_VALID_MS) return verdict;
  return { ...verdict, reasons: (await checkQuorums(session, nodeId)).reasons };
};

interface QuorumCheck {
  readonly view: ClusterView;
  readonly found: Survey;
  readonly reasons: readonly string[];
}

const checkQuorums = async (session: SessionOptions, nodeId: string): Promise<QuorumCheck> => {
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
  return { view, found: first, reasons: obstacles.length === 0 ? [] : [...obstacles, ...first.causes.sort()] };
};

const checkRestart = async (
  session: SessionOptions,
  nodeId: string,
  { view, found }: QuorumCheck,
): Promise<StopVerdict> => {
  const unconfirmed = (why: string): StopVerdict => ({
    reasons: [`Node ${nodeId} has not confirmed that it could start again: ${asSentence(why)}`, SKIP_ADVICE],
    unchecked: [],
  });
  const endpoint = found.endpointOf.get(nodeId);
  if (endpoint === undefined) {
    const { NodeState } = await import('norikv-protocol');
    const isRunning = view.nodes.some((node) => hostOf(node.nodeId) === nodeId && node.state === NodeState.ALIVE);
    if (isRunning) return unconfirmed(['it runs, but does not respond.', ...found.causes].join(' '));
    return { reasons: [], unchecked: ['Its next start is not checked, because it is down.'] };
  }
  const timeoutMs = Math.max(session.timeoutMs, RESTART_CHECK_TIMEOUT_MS);
  try {
    const { restart } = await callAdmin(session, endpoint, (admin) =>
      admin.status({ checkRestart: true }, { timeoutMs }),
    );
    if (restart === undefined) {
      return {
        reasons: [],
        unchecked: ['Its next start is not checked, because it is embedded.'],
      };
    }
    const reasons = restart.obstacles.map((why) => withNodeId(cannotRestart(why), nodeId));
    return { reasons: reasons.length === 0 ? [] : [...reasons, SKIP_ADVICE], unchecked: restart.unchecked };
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
    return unconfirmed(error.message);
  }
};
