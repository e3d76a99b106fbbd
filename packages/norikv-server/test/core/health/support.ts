// Builds the inputs of health, and runs them through the real checks and the assessment.
import { SelfChecks } from '../../../src/core/health/checks/self-checks.js';
import { problemsOf } from '../../../src/core/health/reports/problem-lists.js';
import { stopObstacles } from '../../../src/core/health/reports/stop-obstacles.js';
import { assess } from '../../../src/core/health/state/assess.js';
import { VoterCounts } from '../../../src/core/health/state/voter-counts.js';

export const READY = { ready: true, findings: [] };

/**
 * @param members by ID: its facts, or its gossip state if it does not respond
 * @param groups the replicas of each group, which has one shard
 */
export const factsOf = (members, groups = [Object.keys(members)], more = {}) => {
  const entries = Object.entries(members);
  const silent = entries.flatMap(([id, each]) => (typeof each === 'string' ? id : []));
  const reporting = entries.filter(([, each]) => typeof each !== 'string');
  return {
    ...{ viewer: entries[0][0], atMs: 0, monotonicMs: 0, replaceAfterMs: 300_000, factor: 3, leaderZones: [] },
    nodes: entries.map(([nodeId, each]) => ({
      ...{ nodeId, leaving: false, metaVoter: !nodeId.includes('~'), state: typeof each === 'string' ? each : 'alive' },
      ...each.node,
    })),
    groups: groups.map((replicas, firstShard) => ({ firstShard, shards: 1, replicas, leader: replicas[0] })),
    reports: new Map(reporting.map(([id, each]) => [id, { ...READY, unlinkedMembers: silent, ...each }])),
    ...more,
  };
};

/** Assesses the facts of each second, and returns the last state. */
export const stateAfter = (seconds, factsAt) => {
  let state = assess(factsAt(0));
  for (let second = 1; second < seconds; second++) {
    state = assess({ ...factsAt(second), atMs: second * 1000, monotonicMs: second * 1000 }, state);
  }
  return state;
};

export const obstaclesOf = (facts, host) => stopObstacles(facts, new VoterCounts(facts), host);

/** The obstacles to a stop, by the facts that these real nodes report now. */
export const obstaclesAmong = (services, host) => {
  const { nodes, replicationFactor: factor, replicaCounts, replicas, stores } = services[0].cluster();
  let end = 0;
  const groups = replicaCounts.map((count, firstShard) => {
    return { firstShard, shards: 1, replicas: replicas.slice(end, (end += count)).map((at) => stores[at - 1].nodeId) };
  });
  const reports = new Map(services.map((each) => each.status()).map(({ nodeId, facts }) => [nodeId, facts]));
  const running = nodes.map((node) => ({ ...node, state: reports.has(node.nodeId) ? 'alive' : 'dead' }));
  return obstaclesOf({ nodes: running, groups, factor, reports }, host);
};

const WELL = {
  ...{ syncs: 0, syncSeconds: 0, stalls: 0, aheadSeconds: 0, diskBytes: 100e9, diskFreeBytes: 60e9, lateMs: 2 },
  ...{ responses: new Map(), writes: new Float64Array(1024) },
};
const IDLE = { nodes: factsOf({ n1: {}, n2: {}, n3: {} }).nodes, factor: 3, lags: [], clock: { state: 'agreed' } };

/** The problems of node n1 after one sample in each second. */
export const diagnose = (seconds, inputAt) => {
  const checks = new SelfChecks();
  let atMs = 0;
  for (let second = 0; second < seconds; second++) {
    const { measures, ...input } = inputAt(second);
    atMs = input.atMs ?? second * 1000;
    checks.sample({ ...IDLE, monotonicMs: second * 1000, ...input, atMs, measures: { ...WELL, ...measures } });
  }
  return problemsOf(assess(factsOf({ n1: { findings: checks.findings }, n2: {}, n3: {} }, undefined, { atMs })));
};

/** The same for a state that lasts. */
export const problemsWith = (input) => diagnose(4, () => input);
