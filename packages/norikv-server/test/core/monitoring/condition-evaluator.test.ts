// The health checks and their hysteresis.
import { expect, test } from 'vitest';
import { detectConditions } from '../../../src/core/monitoring/checks.js';
import { ConditionEvaluator } from '../../../src/core/monitoring/condition-evaluator.js';
import type { HealthCounters, HealthInput } from '../../../src/core/monitoring/health-input.js';
import { mergeProblems } from '../../../src/core/monitoring/merge.js';
import { groupsOf, replicationHealth } from '../../../src/core/monitoring/replication.js';

type NodeState = 'alive' | 'suspect' | 'dead' | 'left';

const WELL: HealthCounters = {
  ...{ syncs: 0, syncSeconds: 0, stalls: 0, aheadSeconds: 0, diskBytes: 100e9, diskFreeBytes: 60e9, lateMs: 2 },
  responses: new Map(),
  writes: new Float64Array(1024),
};

/** 24 groups, each with replicas on three consecutive nodes. As in a real view, every group has an expected leader. */
const clusterOf = (states: readonly NodeState[], copies = 3): Pick<HealthInput, 'nodes' | 'replication'> => {
  const nodes = states.map((state, i) => ({
    nodeId: `n${i + 1}`,
    state,
    version: '',
    httpAddress: '',
    leaving: false,
  }));
  const each = <T>(make: (group: number) => T) => Array.from({ length: 24 }, (_, group) => make(group));
  const view = {
    ...{ clusterId: new Uint8Array(16), epoch: 1, revision: 1, shardCount: 24, replicationFactor: 3, nodes },
    stores: nodes.map(({ nodeId }) => ({ nodeId, store: 0, address: '' })),
    shardLeaders: each(() => 1),
    shardTerms: each(() => 0),
    replicaCounts: each(() => copies),
    replicas: each((group) => [0, 1, 2].slice(0, copies).map((i) => ((group + i) % nodes.length) + 1)).flat(),
  };
  return { nodes, replication: replicationHealth(view, groupsOf(view, Uint16Array.from(each((group) => group + 1)))) };
};
const THREE = clusterOf(['alive', 'alive', 'alive']);
const IDLE: HealthInput = {
  ...{ atMs: 0, monotonicMs: 0, ...THREE, replaceAfterMs: 60_000 },
  ...{ lags: [], clock: { state: 'agreed' }, refusals: [], isDiskFull: false, measures: WELL },
};

/** Evaluates one sample per second and returns the resulting problems. */
const diagnose = (
  seconds: number,
  facts: (second: number) => Partial<Omit<HealthInput, 'measures'>> & { readonly measures?: Partial<HealthCounters> },
) => {
  const evaluator = new ConditionEvaluator();
  for (let second = 0; second < seconds; second++) {
    const { measures, ...others } = facts(second);
    evaluator.sample({
      ...IDLE,
      atMs: second * 1000,
      monotonicMs: second * 1000,
      ...others,
      measures: { ...WELL, ...measures },
    });
  }
  return evaluator.problems;
};

const codesOf = (...given: Parameters<typeof diagnose>): string[] => diagnose(...given).map(({ code }) => code);

test('dropped UDP is one warning that names each node once', () => {
  expect(diagnose(10, () => ({ udpBlocked: ['n3', 'n2~1', 'n2'] }))).toMatchObject([
    { code: 'UDP_BLOCKED', isCritical: false, message: expect.stringContaining('nodes n2, n3 works over TCP') },
  ]);
});

test('a healthy cluster under load has no problems', () => {
  const writes = (second: number) => new Float64Array(1024).fill(second * 50);
  const responses = (second: number) =>
    new Map([
      ['OK', second * 50_000],
      ['NOT_FOUND', second * 9000],
      ['VERSION_MISMATCH', second * 20],
    ]);
  expect(
    diagnose(60, (s) => ({
      measures: { syncs: s * 500, syncSeconds: s * 0.5, writes: writes(s), responses: responses(s) },
    })),
  ).toEqual([]);
});

test('an idle node has no problems', () => {
  expect(detectConditions(IDLE, IDLE)).toEqual([]);
});

test('reports a dead node from the time it went down, and ignores a brief outage', () => {
  const gone = (s: number) => (s < 10 ? THREE : clusterOf(['alive', 'alive', 'dead']));
  expect(diagnose(30, gone)).toMatchObject([
    {
      code: 'NODE_AWAY',
      isCritical: true,
      sinceMs: 10_000,
      message: expect.stringContaining('n3'),
      advice: expect.stringContaining('Restart the node'),
    },
    { code: 'FEW_COPIES', isCritical: false },
  ]);
  expect(codesOf(60, (s) => (s === 10 ? clusterOf(['alive', 'dead', 'alive']) : THREE))).toEqual([]);
});

test.each([
  ['a state', (s) => ({ diskFreeBytes: s < 10 ? 4e9 : 60e9 })],
  ['a rate', (s) => ({ stalls: Math.min(s, 9) })],
])('%s that has ended is gone with the next sample', (_, measuresAt) => {
  const countAfter = (seconds: number) => diagnose(seconds, (s) => ({ measures: measuresAt(s) })).length;
  expect([10, 11].map(countAfter)).toEqual([1, 0]);
});

test('a stopped node is progress for a minute, and a crashed one is not', () => {
  const adviceOf = (seconds, state) =>
    diagnose(seconds, () => clusterOf(['alive', 'alive', state])).map(({ advice }) => advice !== '');
  expect([adviceOf(20, 'left'), adviceOf(70, 'left'), adviceOf(20, 'dead')].join(' ')).toBe(
    'false,false true,true true,true',
  );
});

test.each([
  [
    ['alive', 'alive', 'left'],
    ['NODE_AWAY', 'FEW_COPIES'],
  ],
  [
    ['alive', 'dead', 'dead'],
    ['NODE_AWAY', 'NODE_AWAY', 'NO_LEADER'],
  ],
])('the problems of nodes that are %j end when they are back, and return without delay', (states, codes) => {
  const input = (second: number) => (second === 10 ? {} : clusterOf(states));
  expect([10, 11, 12].map((seconds) => codesOf(seconds, input))).toEqual([codes, [], codes]);
});

test('an outage that follows another has its own start', () => {
  const input = (second: number) => (second === 10 ? {} : clusterOf(['alive', 'alive', 'left']));
  expect(diagnose(12, input).map(({ sinceMs }) => sinceMs)).toEqual([11_000, 11_000]);
});

test('a load keeps its start across a short pause, but not across a long one', () => {
  const busyExcept = (from, to) => (second) => (second >= from && second <= to ? {} : { measures: { lateMs: 500 } });
  const startOf = (from, to) => diagnose(20, busyExcept(from, to))[0].sinceMs;
  expect([startOf(10, 10), startOf(10, 15)]).toEqual([startOf(0, -1), 16_000]);
});

test('reports a flapping node as NODE_FLAPS', () => {
  const flapping = (s: number) => ({ nodes: (s % 20 < 10 ? THREE : clusterOf(['alive', 'suspect', 'alive'])).nodes });
  expect(diagnose(80, flapping)).toMatchObject([{ code: 'NODE_FLAPS', message: expect.stringMatching(/n2 .*times/) }]);
});

test('a node that stays down after it has flapped is critical', () => {
  const stateAt = (s: number): NodeState => (s < 60 && s % 20 < 10 ? 'alive' : 'dead');
  const problems = diagnose(120, (s) => clusterOf(['alive', stateAt(s), 'alive']));
  expect(problems[0]).toMatchObject({ code: 'NODE_AWAY', isCritical: true });
  expect(problems.map(({ code }) => code)).toContain('NODE_FLAPS');
});

test('lists critical problems before warnings', () => {
  const lost = { ...clusterOf(['alive', 'dead', 'dead']), measures: { lateMs: 500 } };
  expect(codesOf(20, () => lost)).toEqual(['NODE_AWAY', 'NODE_AWAY', 'NO_LEADER', 'PROCESS_BUSY']);
  expect(codesOf(20, () => clusterOf(['alive', 'alive', 'alive'], 2))).toEqual(['FEW_COPIES']);
});

test('distinguishes a full, a nearly full and a slow disk', () => {
  const full = { refusals: ['No space left'], isDiskFull: true, measures: { diskFreeBytes: 0 } };
  expect(codesOf(20, () => full)).toEqual(['WRITES_REFUSED']);
  expect(codesOf(20, () => ({ measures: { diskFreeBytes: 4e9 } }))).toEqual(['DISK_FILLS']);
  expect(diagnose(20, (s) => ({ measures: { syncs: s * 10, syncSeconds: s * 0.8 } }))).toMatchObject([
    { code: 'DISK_SLOW', message: expect.stringContaining('80 ms') },
  ]);
  expect(codesOf(20, (s) => ({ measures: { stalls: s } }))).toEqual(['WRITES_STALL']);
});

test('does not take a busy event loop for a slow disk', () => {
  expect(codesOf(20, (s) => ({ measures: { syncs: s * 10, syncSeconds: s * 0.8, lateMs: 40 } }))).toEqual([]);
});

test('reports overload while requests are refused', () => {
  const refusing = (s: number) => ({ measures: { overloadRefusals: 50 * Math.min(s, 20) } });
  expect(codesOf(20, refusing)).toEqual(['OVERLOADED']);
  expect(codesOf(60, refusing)).toEqual([]);
});

test('reports clock skew, a hot shard and a retry storm', () => {
  expect(codesOf(20, () => ({ measures: { aheadSeconds: 30 } }))).toEqual(['CLOCKS_APART']);
  const hot = (s: number) => {
    const writes = new Float64Array(1024).fill(s);
    writes[77] = s * 5000;
    return { measures: { writes } };
  };
  expect(diagnose(20, hot)).toMatchObject([
    { code: 'SHARD_HOT', message: expect.stringContaining('Shard 77 receives 83 %') },
  ]);
  const retries = (s: number) => ({
    measures: {
      responses: new Map([
        ['OK', s * 100],
        ['VERSION_MISMATCH', s * 900],
      ]),
    },
  });
  expect(diagnose(20, retries)).toMatchObject([
    { code: 'REQUESTS_FAIL', message: expect.stringContaining('VERSION_MISMATCH, 90 %') },
  ]);
});

test('two dead nodes of six make only the groups that they share unavailable', () => {
  const problems = diagnose(20, () => clusterOf(['alive', 'dead', 'dead', 'alive', 'alive', 'alive']));
  expect(problems.slice(2)).toMatchObject([
    { code: 'NO_LEADER', isCritical: true, message: expect.stringContaining('8 Raft groups have no majority') },
    { code: 'FEW_COPIES', message: expect.stringContaining('8 Raft groups are under-replicated') },
  ]);
});

test('a node that was stopped is a warning, and critical after replace-after-s', () => {
  const stopped = () => clusterOf(['alive', 'alive', 'left']);
  expect(diagnose(20, stopped)[0]).toMatchObject({ code: 'NODE_AWAY', isCritical: false });
  expect(diagnose(70, stopped)[0]).toMatchObject({ code: 'NODE_AWAY', isCritical: true });
});

test('a lagging node is reported with its debt and trend, unless it is down', () => {
  const lagging = (mebibytes: number, isAbandoned = false) => ({
    lags: [{ nodeId: 'n3', bytes: mebibytes * 2 ** 20, isPaced: !isAbandoned, isAbandoned, isStalled: false }],
  });
  expect(codesOf(20, () => ({ lags: [{ ...lagging(4).lags[0]!, isPaced: false }] }))).toEqual([]);
  expect(codesOf(20, () => lagging(4))).toEqual(['REPLICA_BEHIND']);
  expect(diagnose(20, (s) => lagging(119 - s))).toMatchObject([
    { code: 'REPLICA_BEHIND', isCritical: false, message: expect.stringMatching(/n3 is 100 MiB .* is catching up/) },
  ]);
  expect(diagnose(20, (s) => lagging(100 + s, true))).toMatchObject([
    { code: 'REPLICA_BEHIND', isCritical: true, message: expect.stringContaining('is not catching up') },
  ]);
  const down = clusterOf(['alive', 'alive', 'dead']);
  expect(codesOf(20, () => ({ ...lagging(100), ...down }))).not.toContain('REPLICA_BEHIND');
});

test('a node is behind while groups wait for it as their second or third voter', () => {
  const lag = { nodeId: 'n3', bytes: 0, isPaced: false, isAbandoned: false, isStalled: false, missingVoters: 5 };
  expect(diagnose(20, () => ({ lags: [lag] }))).toMatchObject([
    { code: 'REPLICA_BEHIND', isCritical: false, message: expect.stringMatching(/n3 .* 5 Raft groups/) },
  ]);
});

test('a node that gossips but has no peer connection is reported, unless it is only starting or down', () => {
  const cut = {
    lags: [{ nodeId: 'n3', bytes: 0, isPaced: false, isAbandoned: false, isStalled: false, isDisconnected: true }],
  };
  expect(diagnose(20, () => cut)).toMatchObject([{ code: 'PEER_UNREACHABLE', message: expect.stringContaining('n3') }]);
  expect(codesOf(20, (s) => (s < 8 ? cut : {}))).toEqual([]);
  expect(codesOf(20, () => ({ ...cut, ...clusterOf(['alive', 'alive', 'dead']) }))).not.toContain('PEER_UNREACHABLE');
});

test('problems are still found after the wall clock was set back', () => {
  const setBack = (s: number) => (s < 5 ? { atMs: 1e9 + s * 1000 } : { measures: { lateMs: 500 } });
  expect(diagnose(20, setBack)).toMatchObject([{ code: 'PROCESS_BUSY', sinceMs: 5000 }]);
});

test("a cluster-wide list names the node in each of a node's own problems", () => {
  const problems = diagnose(20, (s) => ({
    clock: { state: 'skewed', aheadMs: 9000 },
    refusals: ['The log has failed'],
    measures: { syncs: s, syncSeconds: 2 * s, stalls: s, aheadSeconds: 60, diskFreeBytes: 1e9, lateMs: 500 },
  }));
  expect(problems).toHaveLength(7);
  const merged = mergeProblems(Object.entries({ n1: problems, n2: problems }));
  const named = merged.map(({ message }) => /\b[Nn]ode (n\d)\b/.exec(message)?.[1]).sort();
  expect(named).toEqual([...problems.map(() => 'n1'), ...problems.map(() => 'n2')]);
});

test('a paced or repeated snapshot is reported with its remedy', () => {
  for (const [overruns, text] of [
    [0, 'Writes are throttled'],
    [2, 'another snapshot of Raft group 7'],
  ]) {
    expect(diagnose(20, () => ({ troubledCopies: [{ nodeId: 'n3', group: 7, overruns }] }))).toMatchObject([
      {
        code: 'REPLICA_BEHIND',
        message: expect.stringContaining(text),
        advice: expect.stringContaining('snapshot-mb-per-s'),
      },
    ]);
  }
});

test('the problems of an outage name its nodes, so that they end with it', () => {
  const problems = diagnose(20, () => clusterOf(['alive', 'dead', 'alive']));
  expect(problems.map(({ code, awayNodes }) => [code, awayNodes])).toEqual([
    ['NODE_AWAY', ['n2']],
    ['FEW_COPIES', ['n2']],
  ]);
});

test('a replica that a move is filling is no copy yet', () => {
  const { nodes } = clusterOf(['alive', 'alive', 'dead', 'alive']);
  const view = {
    ...{ nodes, replicationFactor: 3, stores: nodes, shardLeaders: [1], shardTerms: [1], replicaCounts: [4] },
    replicas: [4, 1, 2, 3],
  };
  const countWith = (newReplicas) =>
    replicationHealth(view, groupsOf({ ...view, newReplicas }, Uint16Array.of(1))).underReplicated.length;
  expect([new Map([[1, 4]]), new Map([[1, 3]]), new Map()].map(countWith)).toEqual([1, 0, 0]);
});

test('a lack of contact is reported once it has lasted, and not as the sequel of a restart', () => {
  const away = clusterOf(['alive', 'left', 'alive']);
  const unlinked = { ...THREE, replication: { ...away.replication, lacksContact: true } };
  const codesAt = (seconds) => diagnose(seconds, (at) => (at < 12 ? away : unlinked)).map(({ code }) => code);
  expect([18, 28].map(codesAt)).toEqual([[], ['FEW_COPIES']]);
});

test('a node that restarts for a split reports progress, until that takes too long', () => {
  const facts = () => ({ refusals: ['It restarts'], split: { status: { phase: 'restarting' } } });
  expect(diagnose(10, facts)).toMatchObject([{ code: 'WRITES_REFUSED', isCritical: false, advice: '' }]);
  expect(diagnose(70, facts)).toMatchObject([{ code: 'WRITES_REFUSED', isCritical: true }]);
});

test('a node that is leaving is not said to await its vote', () => {
  const lags = [{ nodeId: 'n3', bytes: 0, missingVoters: 2 }];
  const countIf = (leaving) =>
    diagnose(10, () => ({ lags, nodes: THREE.nodes.map((node) => ({ ...node, leaving })) })).length;
  expect([false, true].map(countIf)).toEqual([1, 0]);
});
