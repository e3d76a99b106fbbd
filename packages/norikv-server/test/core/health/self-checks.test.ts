// A member's checks of itself, and their hysteresis.
import { expect, test } from 'vitest';
import { diagnose } from './support.js';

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

test.each([
  ['a state', (s) => ({ diskFreeBytes: s < 10 ? 4e9 : 60e9 })],
  ['a rate', (s) => ({ stalls: Math.min(s, 9) })],
])('%s that has ended is gone with the next sample', (_, measuresAt) => {
  const countAfter = (seconds: number) => diagnose(seconds, (s) => ({ measures: measuresAt(s) })).length;
  expect([10, 11].map(countAfter)).toEqual([1, 0]);
});

test('a load keeps its start across a short pause, but not across a long one', () => {
  const busyExcept = (from, to) => (second) => (second >= from && second <= to ? {} : { measures: { lateMs: 500 } });
  const startOf = (from, to) => diagnose(20, busyExcept(from, to))[0].sinceMs;
  expect([startOf(10, 10), startOf(10, 15)]).toEqual([startOf(0, -1), 16_000]);
});

test('distinguishes a full, a nearly full and a slow disk', () => {
  const full = {
    refusal: { cause: 'store', reason: 'No space left' },
    isDiskFull: true,
    measures: { diskFreeBytes: 0 },
  };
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

test('a node that gossips but has no peer connection is reported, unless it is only starting or down', () => {
  const cut = {
    lags: [{ nodeId: 'n3', bytes: 0, isPaced: false, isAbandoned: false, isStalled: false, isDisconnected: true }],
  };
  expect(diagnose(20, () => cut)).toMatchObject([{ code: 'PEER_UNREACHABLE', message: expect.stringContaining('n3') }]);
  expect(codesOf(20, (s) => (s < 8 ? cut : {}))).toEqual([]);
  expect(codesOf(20, () => ({ ...cut, nodes: [{ nodeId: 'n3', state: 'dead' }] }))).not.toContain('PEER_UNREACHABLE');
});

test('problems are still found after the wall clock was set back', () => {
  const setBack = (s: number) => (s < 5 ? { atMs: 1e9 + s * 1000 } : { measures: { lateMs: 500 } });
  expect(diagnose(20, setBack)).toMatchObject([{ code: 'PROCESS_BUSY', sinceMs: 5000 }]);
});

test("each of a node's own problems names the node", () => {
  const problems = diagnose(20, (s) => ({
    clock: { state: 'skewed', aheadMs: 9000 },
    refusal: { cause: 'store', reason: 'The log has failed' },
    measures: { syncs: s, syncSeconds: 2 * s, stalls: s, aheadSeconds: 60, diskFreeBytes: 1e9, lateMs: 500 },
  }));
  expect(problems).toHaveLength(7);
  for (const { message } of problems) expect(message).toMatch(/\b[Nn]ode n1\b/);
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
