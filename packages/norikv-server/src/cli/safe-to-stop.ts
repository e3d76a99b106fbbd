// norikv status --safe-to-stop: gathers the facts of all members, and counts the voters that would remain.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, StatusResponse } from 'norikv-protocol';
import { REPORT_INTERVAL_MS, SILENT_MS } from '../adapters/workers/messages.js';
import { textOf } from '../core/health/reports/problem-texts.js';
import { restartObstacles, stopObstacles } from '../core/health/reports/stop-obstacles.js';
import type { Placement } from '../core/health/state/cluster-facts.js';
import { VoterCounts } from '../core/health/state/voter-counts.js';
import { REPLICATION_FACTOR } from '../domain/cluster/groups.js';
import { asHostId, distinctHosts, hostOf } from '../domain/cluster/hosts.js';
import { asSentence } from '../domain/punctuation.js';
import type { MemberFacts } from '../ports/health.js';
import { callAdmin, readView, replicasByShard } from './admin.js';
import { isCredentialFailure } from './connection.js';
import { CommandFailure, usageFailure } from './failure.js';
import { factsIn } from './node-facts.js';
import type { SessionOptions } from './session.js';
import { upgradeObstacle } from './upgrade-obstacle.js';

/** A key command may take 30 s. It runs twice for a new key, and perhaps after a periodic run. */
const RESTART_CHECK_TIMEOUT_MS = 100_000;
/** After a longer restart check, the members are asked again. */
const SURVEY_VALID_MS = 1_000;
const RESTART_ADVICE = 'For a restart without this upgrade, use the norikv command of the release that the node runs.';
const SKIP_ADVICE = 'Correct that first. Add --skip-restart-check only if the node will not start like this again.';

/** A member runs if it has responded, whatever gossip says. */
const placementOf = (view: ClusterView, { reports, responses }: Survey): Placement => ({
  nodes: view.nodes.map((node) => ({ ...node, state: reports.has(node.nodeId) ? 'alive' : 'dead' })),
  groups: replicasByShard(view).map((replicas, firstShard) => ({ shards: 1, firstShard, replicas })),
  factor: Math.max(REPLICATION_FACTOR, ...responses.map(({ replication }) => replication?.factor ?? 0)),
  reports,
});

interface Survey {
  readonly reports: Map<string, MemberFacts>;
  readonly responding: string[];
  readonly responses: StatusResponse[];
  /** One responding endpoint for each node. */
  readonly endpointOf: Map<string, string>;
  /** The refusals of credentials. */
  readonly causes: string[];
}

const survey = async (session: SessionOptions, view: ClusterView, endpoints: readonly string[]): Promise<Survey> => {
  const { timeoutMs } = session;
  const found: Survey = {
    reports: new Map(),
    responding: [],
    responses: [],
    endpointOf: new Map(),
    causes: [],
  };
  const call = async (endpoint: string): Promise<void> => {
    try {
      const status = await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs }));
      // Another process may have taken over a member's address.
      if (Buffer.compare(status.clusterId, view.clusterId) !== 0) return;
      found.responding.push(endpoint);
      found.responses.push(status);
      found.endpointOf.set(status.nodeId, endpoint);
      for (const [id, facts] of factsIn(status)) found.reports.set(id, facts);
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
  const placement = placementOf(first.view, first.found);
  const verdict = await verdictAfter(first, session, nodeId, checksRestart);
  return placement.factor > REPLICATION_FACTOR
    ? { ...verdict, failureTolerance: new VoterCounts(placement).failureTolerance }
    : verdict;
};

const verdictAfter = async (
  first: QuorumCheck,
  session: SessionOptions,
  nodeId: string,
  checksRestart: boolean,
): Promise<StopVerdict> => {
  if (!checksRestart) return { reasons: first.reasons, unchecked: [] };
  if (first.reasons.length > 0) {
    const reported = restartObstacles(placementOf(first.view, first.found), asHostId(nodeId));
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
  const obstaclesOf = (found: Survey): string[] => {
    const placement = placementOf(view, found);
    return stopObstacles(placement, new VoterCounts(placement), asHostId(nodeId));
  };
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
    const reasons = restart.obstacles.map(
      (detail) => textOf({ kind: 'restartBlocked', cause: 'config', detail }, nodeId)[0],
    );
    return { reasons: reasons.length === 0 ? [] : [...reasons, SKIP_ADVICE], unchecked: restart.unchecked };
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
    return unconfirmed(error.message);
  }
};
