// A node with several workers appears as one node in health checks, reports and the rule for stopping.
import { describe, expect, test } from 'vitest';
import { detectConditions } from '../../../src/core/monitoring/checks.js';
import { ClusterWatcher, encodeReport } from '../../../src/core/monitoring/cluster-watcher.js';
import { combineProblems, workerReasons } from '../../../src/core/monitoring/host-status.js';
import { MergedEvents, mergeProblems } from '../../../src/core/monitoring/merge.js';
import { stopObstacles } from '../../../src/core/monitoring/stop-safety.js';
import { SAMPLE_FIELDS } from '../../../src/ports/monitoring.js';

const IDS = ['n1', 'n2', 'n3', 'n1~1', 'n2~1', 'n3~1'];
const membersOf = (down = []) =>
  IDS.map((nodeId) => ({
    ...{ nodeId, version: '', httpAddress: '', leaving: false, metaVoter: !nodeId.includes('~') },
    state: down.includes(nodeId) ? 'dead' : 'alive',
  }));

describe('health', () => {
  const IDLE = {
    ...{ atMs: 0, monotonicMs: 0, nodes: membersOf(), groupCount: 24, replaceAfterMs: 60_000, lags: [], refusals: [] },
    replication: { wanted: 3, unavailable: [], underReplicated: [], zonesAtRisk: [] },
    clock: { state: 'agreed' },
    measures: { syncs: 0, stalls: 0, aheadSeconds: 0, diskBytes: 0, lateMs: 0, responses: new Map(), writes: [] },
  };
  const found = (now, before = {}) =>
    detectConditions({ ...IDLE, monotonicMs: 10_000, ...now }, { ...IDLE, ...before }).map(
      ({ code, message, advice }) => `${code}: ${message} ${advice}`,
    );

  test('is good with all workers up', () => {
    expect(found({})).toEqual([]);
  });

  test('reports a lost node once', () => {
    expect(found({ nodes: membersOf(['n2', 'n2~1']) })).toEqual([expect.stringMatching(/^NODE_AWAY: Node n2 is/)]);
  });

  test.each([
    ['n2', 'Worker 0 of node n2'],
    ['n2~1', 'Worker 1 of node n2'],
  ])('names the worker if only %s is down', (id, name) => {
    expect(found({ nodes: membersOf([id]) })).toEqual([expect.stringContaining(`WORKER_AWAY: ${name}`)]);
  });

  test('warns from the 73rd worker on, also if every node has only one', () => {
    const member = (nodeId) => ({ ...membersOf()[0], nodeId });
    const hosts = (count) => Array.from({ length: count }, (_, at) => member(`n${at + 1}`));
    const among = (nodes) => found({ nodes, groupCount: 1024 });
    expect(among(hosts(72))).toEqual([]);
    expect(among([...hosts(72), { ...member('n73'), leaving: true }])).toEqual([]);
    expect(among(hosts(73))).toEqual([
      expect.stringMatching(/^CLUSTER_TOO_LARGE: .* 73 workers .* Decommission nodes/),
    ]);
    expect(among([...hosts(72), member('n1~1')])).toEqual([expect.stringMatching(/on 72 nodes.* Lower --workers/)]);
  });

  test('gives the remedy for a worker that cannot join', () => {
    const starting = (problems) => [{ number: 1, isNeeded: true, state: 'starting', report: { status: { problems } } }];
    expect(workerReasons(starting([]))).toEqual(['Worker 1 is starting']);
    expect(workerReasons(starting([{ code: 'JOIN_STUCK', advice: 'Open the ports.' }]))).toEqual([
      'Worker 1 cannot join the cluster. Open the ports',
    ]);
  });

  test('notes workers that can lead nothing', () => {
    expect(found({ groupCount: 6 })).toEqual([]);
    expect(found({ groupCount: 4 })).toEqual([expect.stringContaining('at least 2 of them lead nothing')]);
    expect(found({ groupCount: 1, nodes: membersOf().slice(0, 3) })).toEqual([]);
  });

  test.each([
    ['beside idle cores', { loopBusyMs: 9800, machineIdleMs: 140_000, cores: 16 }, ['with --workers 8']],
    ['not with a loop that has room', { loopBusyMs: 7000, machineIdleMs: 140_000, cores: 16 }, []],
    ['not on a busy machine', { loopBusyMs: 9800, machineIdleMs: 5000, cores: 16 }, []],
    ['not when a container has used its quota', { loopBusyMs: 9800, machineIdleMs: 140_000, cores: 2 }, []],
  ])('advises workers %s', (_, times, advice) => {
    const cpu = { processMs: 15_000, workersFitting: times.cores / 2, ...times };
    const before = { cpu: { ...cpu, loopBusyMs: 0, processMs: 0, machineIdleMs: 0 } };
    expect(found({ cpu }, before)).toEqual(advice.map((text) => expect.stringContaining(text)));
  });

  test('lists what all workers say once, and names the worker otherwise', () => {
    const problem = (message) => ({ code: 'X', message, advice: '', isCritical: false, sinceMs: 1 });
    const [shared, own] = [problem('Disk space is low on this node.'), problem('This node is slow.')];
    const problems = combineProblems(new Map([[0, [shared]]]).set(2, [shared, own]));
    expect(mergeProblems([['n1', problems]]).map(({ message }) => message)).toEqual([
      'Disk space is low on node n1.',
      'Worker 2 of node n1 is slow.',
    ]);
  });
});

test('a node is not safe to stop while any worker that shares a group with it is down', () => {
  const groups = [IDS.slice(0, 3), IDS.slice(3)].map((replicas) => ({ shards: 1, replicas }));
  const obstaclesOf = (nodeId, down) => {
    const statuses = new Map(IDS.map((id) => [id, down.includes(id) ? undefined : { ready: true, problems: [] }]));
    return stopObstacles({ nodes: membersOf(), groups }, statuses, nodeId);
  };
  expect(obstaclesOf('n1', [])).toEqual([]);
  expect(obstaclesOf('n1', ['n2~1'])).toEqual([expect.stringContaining('1 of 2 shards'), 'Node n2 is not ready.']);
  expect(obstaclesOf('n1', ['n2', 'n2~1'])).toEqual([expect.stringContaining('2 of 2'), 'Node n2 does not respond.']);
  expect(obstaclesOf('n2', ['n2~1'])).toEqual([]);
});

test('while replicas await their repair, only their own nodes are safe to stop', () => {
  const damaged = [{ code: 'REPLICA_DAMAGED', message: 'The data is damaged on this node.' }];
  const statuses = new Map(IDS.map((id) => [id, { ready: true, problems: /n[23]~/.test(id) ? damaged : [] }]));
  const placement = { nodes: membersOf(), groups: [{ shards: 1, replicas: IDS.slice(3) }] };
  expect(stopObstacles(placement, statuses, 'n1')).toContain('The data is damaged on node n2.');
  expect(stopObstacles(placement, statuses, 'n2')).toEqual([]);
});

test("the dashboard's report has one entry for each node, with its workers as detail", async () => {
  const sample = (atMs) => ({ ...Object.fromEntries(SAMPLE_FIELDS.map((field) => [field, 0])), atMs, puts: 10 });
  const reportOf = (id, sinceMs) => {
    const latest = { ...sample(id.includes('~') ? 90_000 : 95_000), putP99Ms: id.length, diskBytes: 7 };
    const storage = { memtableBytes: 0, memtables: 1, tableBytes: 5, levelTables: [1], levelBytes: [5] };
    return {
      ...{ atMs: 100_000, uptimeMs: 1, ready: true, reasons: [], problems: [], sees: {}, hotShards: [], latest },
      ...{ storage: { ...storage, blockCacheBytes: 0 }, log: { segments: 1, bytes: 2 } },
      history: sinceMs > 0 ? [] : [SAMPLE_FIELDS.map((field) => latest[field])],
      incidents: [{ id: 1, atMs: 5, lastMs: 5, isBad: false, message: 'Started.' }],
    };
  };
  const nodes = membersOf(['n3~1']);
  const clusterMap = {
    ...{ clusterId: new Uint8Array(16), epoch: 1, revision: 1, shardCount: 2, replicationFactor: 3, nodes },
    ...{ stores: nodes, shardLeaders: [1, 5], shardTerms: [1, 1], replicaCounts: [3, 4] },
    replicas: [1, 2, 3, 4, 5, 6, 2],
  };
  const watcherOn = (nodeId) =>
    new ClusterWatcher({
      clock: { now: () => 100_000, monotonic: () => 10_000 },
      nodeId,
      report: (sinceMs) => reportOf(nodeId, sinceMs),
      clusterMap: () => clusterMap,
      groupOfShard: () => Uint16Array.of(1, 2),
      calls: () => ({ reachable: () => IDS.slice(0, -1), call: async (id) => encodeReport(reportOf(id, 0)) }),
    });
  const [watcher, main] = ['n1~1', 'n1'].map(watcherOn);
  const { next } = main.since(0);
  watcher.since(0);
  await new Promise(setImmediate);
  // The first report had the history of only the serving worker.
  expect(main.since(next).report.nodes[0].report.history.map((row) => row[SAMPLE_FIELDS.indexOf('puts')])).toEqual([
    20,
  ]);
  const { report } = watcher.since(0);
  expect([report.nodeId, ...report.nodes.map(({ nodeId }) => nodeId)]).toEqual(['n1', 'n1', 'n2', 'n3']);
  expect(report.groups).toMatchObject([
    { leader: 0, replicas: [0, 1, 2] },
    { leader: 1, replicas: [0, 1, 2] },
  ]);
  const [, n2, n3] = report.nodes;
  expect(n2.report).toMatchObject({
    ...{ ready: true, storage: { tableBytes: 10, levelTables: [2] } },
    latest: { puts: 20, putP99Ms: 4, diskBytes: 7 },
  });
  expect(n2.report.history.map((row) => row[SAMPLE_FIELDS.indexOf('puts')])).toEqual([20]);
  expect(n3).toMatchObject({ state: 'alive', report: { ready: false, reasons: ['Worker 1 does not respond'] } });
  expect(report.nodes.map(({ workers }) => workers.map(({ leads }) => leads))).toEqual([
    [1, 0],
    [0, 1],
    [0, 0],
  ]);
  expect(n3.workers.map(({ state }) => state)).toEqual(['alive', 'dead']);
  expect(new MergedEvents().take(report, true).map(({ nodeIds }) => nodeIds)).toEqual([['n1', 'n2', 'n3']]);
});
