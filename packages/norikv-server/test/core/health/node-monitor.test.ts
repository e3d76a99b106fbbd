// Metric samples, event history and the cluster-wide report.
import type { VizEvent } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { NodeMonitor } from '../../../src/core/health/node-monitor.js';
import { ClusterWatcher } from '../../../src/core/health/reports/cluster-watcher.js';
import { EventHistory } from '../../../src/core/health/reports/event-history.js';
import { MergedEvents } from '../../../src/core/health/reports/merged-events.js';
import { assess } from '../../../src/core/health/state/assess.js';
import { quantileMs, SampleHistory, sampleOf, type Totals } from '../../../src/core/monitoring/sample-history.js';
import type { ClusterSnapshot, NodeStatus } from '../../../src/ports/kv.js';
import { type ClusterReport, SAMPLE_FIELDS } from '../../../src/ports/monitoring.js';
import { factsOf } from './support.js';

const NO_DURATIONS = { bounds: [0.001, 0.01, 0.1], counts: [0, 0, 0, 0] };
const LEVELS = {
  ...{ memoryBytes: 1e8, lateMs: 1, diskBytes: 1e11, diskFreeBytes: 5e10, sealedMemtables: 0, pendingWrites: 0 },
  ...{ unappliedBytes: 0, behindMs: 0, leads: 8, follows: 16, connections: 2, memoryBudgetBytes: 1e9 },
};

const countsAt = (atMs: number, more: Partial<Totals> = {}): Totals => ({
  ...{ atMs, cpuSeconds: 0, gets: NO_DURATIONS, puts: NO_DURATIONS, scans: NO_DURATIONS, failures: 0 },
  ...{ completed: { gets: 0, puts: 0, deletes: 0, scans: 0 }, syncs: 0, syncSeconds: 0, stallSeconds: 0 },
  ...{ writtenBytes: 0, mergedBytes: 0, tableReads: 0, cacheHits: 0, cacheMisses: 0, levels: LEVELS },
  ...more,
});

test('a sample has per-second rates and the latencies of its interval', () => {
  const before = countsAt(10_000, { cpuSeconds: 3, syncs: 100, syncSeconds: 1 });
  const now = countsAt(12_000, {
    ...{ cpuSeconds: 4, syncs: 150, syncSeconds: 1.5, stallSeconds: 1 },
    completed: { gets: 4000, puts: 100, deletes: 0, scans: 2 },
    puts: { ...NO_DURATIONS, counts: [0, 90, 10, 0] },
  });
  const sample = sampleOf(now, before);
  expect(sample).toMatchObject({
    atMs: 12_000,
    cpu: 0.5,
    gets: 2000,
    puts: 50,
    scans: 1,
    syncMs: 10,
    stalled: 0.5,
    leads: 8,
  });
  expect(sample.putMs).toBeCloseTo(6, 5);
  expect(sample.putP99Ms).toBeCloseTo(91, 5);
  expect(sample.getP99Ms).toBe(0);
});

test('a quantile is capped at the highest bound, and is 0 without observations', () => {
  const none = NO_DURATIONS;
  expect(quantileMs({ ...none, counts: [0, 0, 0, 5] }, none, 0.99)).toBe(100);
  expect(quantileMs(none, none, 0.5)).toBe(0);
});

test('keeps an hour of fifteen-second rows and returns those after a given time', () => {
  const samples = new SampleHistory();
  for (let s = 0; s <= 5400; s += 2) samples.sample(countsAt(s * 1000, { cpuSeconds: s / 3 }));
  const rows = samples.history(0);
  expect(rows.length).toBeGreaterThan(220);
  expect(rows.length).toBeLessThanOrEqual(240);
  expect(rows[0]).toHaveLength(SAMPLE_FIELDS.length);
  expect(rows[0]![1]).toBeCloseTo(1 / 3, 3);
  // A reader that has missed readings gets them up to the last one.
  expect(samples.history(5_390_000).map(([atMs]) => atMs)).toEqual([5_392_000, 5_400_000]);
  expect(samples.history(5_392_000)).toEqual([]);
  // The clock is set back.
  samples.sample(countsAt(1000));
  samples.sample(countsAt(3000, { cpuSeconds: 1 }));
  expect(samples.latest).toMatchObject({ atMs: 3000, cpu: 0.5 });
});

const became = (atMs: number, groupId: number): VizEvent => ({
  ...{ type: 'raft.role_changed', atMs, groupId, role: 'leader', term: 3, leader: 1 },
});

test('merges repeated events and omits routine ones', () => {
  const events = new EventHistory();
  for (let group = 0; group < 8; group++) events.record(became(1000 + group, 1 + group));
  events.record({ type: 'lsm.flushed', atMs: 1500, table: 1, bytes: 1, durationMs: 1 });
  events.record({ type: 'wal.slow_sync', atMs: 2000, durationMs: 300 });
  events.record({ type: 'wal.slow_sync', atMs: 4000, durationMs: 1400 });
  events.record({ type: 'swim.suspect', atMs: 5000, memberId: 'n3', incarnation: 1, by: 'n2', helpers: 2, nacks: 1 });
  events.record(became(60_000, 9));
  expect(events.since(0).map(({ atMs, code, message }) => [atMs, code, message])).toEqual([
    [1000, 'raft.role_changed', 'Became leader of 8 Raft groups.'],
    [2000, 'wal.slow_sync', 'WAL fsync was slow 2 times, taking up to 1.4 s.'],
    [5000, 'swim.suspect', expect.stringMatching(/^Node n3 is suspected: .* from n2\. 1 of 2 indirect probes/)],
    [60_000, 'raft.role_changed', 'Became leader of 1 Raft group.'],
  ]);
  expect(events.since(4000)).toEqual(events.since(0).slice(2, 4));
});

test('lists a second event of a Raft group, and the meta group, apart', () => {
  const events = new EventHistory();
  for (const [at, group] of [0, 1, 1].entries()) events.record(became(1000 + at, group));
  expect(events.since(0).map(({ message }) => message)).toEqual([
    'Became leader of the meta group.',
    'Became leader of 1 Raft group.',
    'Became leader of 1 Raft group.',
  ]);
});

test('a starting node does not report the members as new', () => {
  const events = new EventHistory();
  const joined = (memberId) => ({ type: 'swim.alive', atMs: 1, memberId, incarnation: 1, reason: 'joined' });
  for (const event of [joined('n2'), { type: 'node.ready', atMs: 1 }, joined('n3')]) events.record(event);
  expect(events.since(0).map(({ message }) => message)).toEqual(['Started.', 'Node n3 joined.']);
});

test('extends the entry of an ongoing problem and keeps it for an hour', () => {
  const events = new EventHistory();
  const problem = { id: 'p', code: 'DISK_SLOW', severity: 'warning', sinceMs: 5000, advice: 'Check the disk.' };
  events.recordProblems([{ ...problem, message: 'It takes 30 ms.' }], 8000);
  events.recordProblems([{ ...problem, message: 'It takes 50 ms.' }], 20_000);
  events.recordProblems([], 22_000);
  const told = {
    id: 8000,
    code: 'DISK_SLOW',
    problemId: 'p',
    atMs: 5000,
    lastMs: 20_000,
    isBad: true,
    message: 'It takes 30 ms.',
  };
  expect(events.since(21_000)).toEqual([{ ...told, hasEnded: true }]);
  events.record(became(3_600_000, 1));
  expect(events.since(0)).toHaveLength(2);
  events.record(became(3_700_000, 1));
  expect(events.since(0)).toHaveLength(2);
  expect(events.since(0)[0]!.message).toBe('Became leader of 1 Raft group.');
});

test('the entry of a problem keeps the first message of its highest severity', () => {
  const events = new EventHistory();
  const reports = [
    ['Planned', 'planned'],
    ['24 groups', 'warning'],
    ['No leader', 'critical'],
    ['1 group', 'warning'],
  ];
  const messages = reports.map(([message, severity], at) => {
    events.recordProblems([{ id: 'X', sinceMs: 1 + at, message, severity }], 1000 + at);
    return events.since(0)[0].message;
  });
  expect(messages).toEqual(['Planned', '24 groups', 'No leader', 'No leader']);
});

test.each([
  ['ingest', 20, 0],
  ['ingest', 2000, 1],
  ['l0', 20, 1],
])('a stall for %s of %i ms has %i entries', (reason, durationMs, count) => {
  const events = new EventHistory();
  events.record({ type: 'lsm.stalled', atMs: 1, reason });
  events.record({ type: 'lsm.stall_ended', atMs: 2, durationMs });
  expect(events.since(0)).toHaveLength(count);
});

const clusterMapOf = (...states: ClusterSnapshot['nodes'][number]['state'][]): ClusterSnapshot => {
  const nodes = states.map((state, i) => ({
    nodeId: `n${i + 1}`,
    state,
    version: '1',
    httpAddress: '',
    leaving: false,
  }));
  return {
    ...{ clusterId: new Uint8Array(2), epoch: 1, revision: 1, shardCount: 4, replicationFactor: 3, nodes },
    stores: nodes.map(({ nodeId }) => ({ nodeId, store: 0, address: '' })),
    ...{ shardLeaders: [1, 1, 2, 0], shardTerms: [5, 5, 6, 0], replicaCounts: [2, 2, 1, 0], replicas: [1, 2, 1, 2, 2] },
  };
};

/** Two nodes, of which the first polls the second. */
const pair = (aheadMs = 0) => {
  const clock = new VirtualClock();
  const clusterMap = clusterMapOf('alive', 'alive');
  let isConnected = true;
  const nodes = ['n1', 'n2'].map((nodeId, at) => {
    const monitor = new NodeMonitor();
    const status = { nodeId, uptimeMs: 1, facts: { ready: true }, reasons: [], problems: [], storage: {}, log: {} };
    const report = (sinceMs: number) =>
      monitor.report(status as unknown as NodeStatus, clusterMap, clock.now() + at * aheadMs, sinceMs);
    return { nodeId, monitor, report };
  });
  const watcher = new ClusterWatcher({
    ...{
      clock,
      nodeId: 'n1',
      report: nodes[0]!.report,
      clusterMap: () => clusterMap,
    },
    state: () => assess(factsOf({ n1: {}, n2: {} })),
    reachable: () => (isConnected ? ['n2'] : []),
    peers: { request: async (_nodeId, sinceMs) => nodes[1]!.report(sinceMs) },
  });
  let next = 0;
  return {
    nodes,
    /** Advances one second, in which both nodes take a sample. */
    second: async (): Promise<ClusterReport> => {
      await clock.advanceAsync(1000);
      const atMs = clock.now();
      const input = { atMs, monotonicMs: clock.monotonic(), nodes: clusterMap.nodes, measures: { writes: [] } };
      for (const { monitor } of nodes) monitor.sample(input, countsAt(atMs), factsOf({ n1: {}, n2: {} }), []);
      const told = watcher.since(next);
      next = told.next;
      return told.report;
    },
    whole: () => watcher.since(0).report,
    connect: (isNow: boolean) => {
      isConnected = isNow;
    },
    clock,
  };
};

const messagesOf = ({ nodes }: ClusterReport) =>
  nodes.map(({ report }) => report?.incidents.map(({ message }) => message));

test('sends each peer event once to a subscriber, and the last hour to a new subscriber', async () => {
  const { nodes, second, whole, clock } = pair();
  nodes[1]!.monitor.record(became(clock.now(), 1));
  expect(messagesOf(await second())).toEqual([[], undefined]);
  expect(messagesOf(await second())).toEqual([[], ['Became leader of 1 Raft group.']]);
  expect(messagesOf(await second())).toEqual([[], []]);
  expect(messagesOf(whole())).toEqual([[], ['Became leader of 1 Raft group.']]);
});

test('hides an unreachable peer and resends its history when it returns', async () => {
  const { nodes, second, connect, clock } = pair();
  nodes[1]!.monitor.record(became(clock.now(), 1));
  for (let i = 0; i < 3; i++) await second();
  connect(false);
  let report = await second();
  for (let i = 0; i < 6; i++) report = await second();
  expect(report.nodes[1]).toMatchObject({ nodeId: 'n2', report: undefined });
  connect(true);
  await second();
  expect(messagesOf(await second())).toEqual([[], ['Became leader of 1 Raft group.']]);
});

test('shifts the timestamps of a peer with a skewed clock', async () => {
  const { nodes, second, whole, clock } = pair(-8000);
  const atMs = clock.now();
  nodes[1]!.monitor.record(became(atMs - 8000, 1));
  for (let i = 0; i < 3; i++) await second();
  expect(Math.abs(whole().nodes[1]!.report!.incidents[0]!.atMs - atMs)).toBeLessThan(1100);
});

test('merges the same event from different nodes, but not its repetition on one node', () => {
  const tell = (nodeId: string, id: number, atMs: number) => {
    return { nodeId, report: { incidents: [{ id, atMs, lastMs: atMs, isBad: true, message: 'Node n3 has left.' }] } };
  };
  const report = { nodes: [tell('n1', 1, 5000), tell('n2', 7, 5900)] } as unknown as ClusterReport;
  const told = new MergedEvents();
  expect(told.take(report, true)).toMatchObject([{ atMs: 5000, lastMs: 5900, nodeIds: ['n1', 'n2'] }]);
  const later = { nodes: [tell('n1', 2, 9000)] } as unknown as ClusterReport;
  expect(told.take(later, false).map(({ atMs, nodeIds }) => [atMs, ...nodeIds])).toEqual([
    [9000, 'n1'],
    [5000, 'n1', 'n2'],
  ]);
});

test('incidents of a restarted node do not reuse the ids of its previous process', () => {
  const ids = [1000, 9000].map((atMs) => {
    const events = new EventHistory();
    events.record(became(atMs, 1));
    return events.since(0)[0]!.id;
  });
  expect(ids[1]).toBeGreaterThan(ids[0]!);
});

test("a disconnected node's report does not speak for its next process", async () => {
  const clock = new VirtualClock();
  const report = () => ({ ready: true, problems: [], history: [], incidents: [] });
  let reachable = ['n2'];
  const watcher = new ClusterWatcher({
    ...{ clock, nodeId: 'n1', report, state: () => assess(factsOf({ n1: {}, n2: {} })) },
    clusterMap: () => clusterMapOf('alive', 'alive'),
    reachable: () => reachable,
    peers: { request: async () => report() },
  });
  const isReadyAfterPoll = async () => {
    await clock.advanceAsync(1000);
    watcher.poll();
    await new Promise(setImmediate);
    return watcher.since(0).report.nodes[1].report?.ready;
  };
  expect(await isReadyAfterPoll()).toBe(true);
  reachable = [];
  expect(await isReadyAfterPoll()).toBeUndefined();
});

test('problems that begin together keep their own entries, with their first figures', () => {
  const events = new EventHistory();
  const of = (id, count) => ({ id, sinceMs: 1, severity: 'planned', message: `${id} ${count}` });
  events.recordProblems([of('n1', 5), of('n2', 4)], 1000);
  events.recordProblems([of('n2', 3)], 2000);
  expect(events.since(0).map(({ message, hasEnded }) => [message, hasEnded])).toEqual([
    ['n1 5', true],
    ['n2 4', undefined],
  ]);
});
