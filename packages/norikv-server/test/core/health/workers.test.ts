// A node with several workers appears as one node in health checks and reports.
import { describe, expect, test } from 'vitest';
import { ClusterWatcher } from '../../../src/core/health/reports/cluster-watcher.js';
import { combineProblems } from '../../../src/core/health/reports/combined-problems.js';
import { workerReasons } from '../../../src/core/health/reports/host-status.js';
import { MergedEvents } from '../../../src/core/health/reports/merged-events.js';
import { problemsOf } from '../../../src/core/health/reports/problem-lists.js';
import { assess } from '../../../src/core/health/state/assess.js';
import { placedGroups } from '../../../src/core/health/state/cluster-facts.js';
import { SAMPLE_FIELDS } from '../../../src/ports/monitoring.js';
import { diagnose, factsOf } from './support.js';

const IDS = ['n1', 'n2', 'n3', 'n1~1', 'n2~1', 'n3~1'];
const membersOf = (down = []) =>
  IDS.map((nodeId) => ({
    ...{ nodeId, version: '', httpAddress: '', leaving: false, metaVoter: !nodeId.includes('~') },
    state: down.includes(nodeId) ? 'dead' : 'alive',
  }));

describe('health', () => {
  const textsOf = (problems) => problems.map(({ code, message, advice }) => `${code}: ${message} ${advice}`);
  const found = (input) => textsOf(diagnose(4, () => ({ nodes: membersOf(), groupCount: 24, ...input })));

  test('is good with all workers up', () => {
    expect(found({})).toEqual([]);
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
    const at = (second) => ({
      ...cpu,
      ...Object.fromEntries(
        ['loopBusyMs', 'processMs', 'machineIdleMs'].map((name) => [name, (cpu[name] * second) / 10]),
      ),
    });
    expect(textsOf(diagnose(14, (second) => ({ cpu: at(second) })))).toEqual(
      advice.map((text) => expect.stringContaining(text)),
    );
  });

  test('lists what all workers say once, and names the worker otherwise', () => {
    const shared = { kind: 'plaintextRemains', sinceMs: 0 };
    const own = { kind: 'loopBlocked', lateMs: 200, sinceMs: 0 };
    const listOf = (members) => problemsOf(assess(factsOf(members)));
    const lists = [listOf({ n1: { findings: [shared] } }), listOf({ 'n1~2': { findings: [shared, own] } })];
    expect(combineProblems(lists).map(({ message }) => message)).toEqual([
      'Node n1 still has files in plaintext.',
      'The event loop of worker 2 of node n1 was blocked for 200 ms.',
    ]);
  });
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
      state: () => {
        const members = Object.fromEntries(IDS.map((id) => [id, id === 'n3~1' ? 'dead' : {}]));
        return assess(factsOf(members, [], { groups: placedGroups(clusterMap, Uint16Array.of(1, 2)) }));
      },
      reachable: () => IDS.slice(0, -1),
      peers: { request: async (id) => reportOf(id, 0) },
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
