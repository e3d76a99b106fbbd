// Range deletes, on real nodes in virtual time.
import { afterEach, expect, test, vi } from 'vitest';
import { decodeStep, encodeStep } from '../../src/core/range-delete/step.js';
import { NodeError } from '../../src/domain/node-error.js';
import { text, utf8 } from '../core/fixture.js';
import { deleteOf, incrementOf, putOf, requestOf, txnOf } from '../core/txns.js';
import { GROUPS, SnapshotCluster } from './snapshot-cluster.js';

const CLIENT = 'ab'.repeat(16);
const ALL_KEYS = { start: utf8(''), end: utf8('') };

let c: SnapshotCluster;
let sequence: number;
const launch = async (config = {}, groups = GROUPS) => {
  const sizes = { memtableBytes: 2 ** 24, logSegmentBytes: 2 ** 22 };
  c = await SnapshotCluster.launch(groups.length > 1 ? 'spread' : 'gather', 3, { ...sizes, ...config }, groups);
  sequence = 0;
};
const numbered = (count, prefix = 'r:m') => Array.from({ length: count }, (_, i) => prefix + `${i}`.padStart(5, '0'));
const fill = async (keys, value = 'old') => {
  for (let at = 0; at < keys.length; at += 1000) {
    await c.settle(c.writing(keys.slice(at, at + 1000).map((key) => putOf(key, value))));
  }
};
const rangeOf = (step, prefix = 'r:') => ({ prefix: utf8(prefix), startExclusive: false, endInclusive: false, step });

/** Sends one request. With `isRetry`, it has the sequence of the previous one. */
const send = (step, { via = c.running[0], isRetry = false, range = rangeOf(step) } = {}) => {
  if (!isRetry) sequence++;
  const identity = { clientId: CLIENT, sequence, floor: sequence, ageMs: Number(isRetry) };
  const request = requestOf({}, { txn: { ...txnOf({}), deleteRange: range }, identity });
  return c.settle(c.nodes[via].forwarder.txn(request));
};

/** Sends the remaining requests, to each node in turn. Returns what each has deleted. */
const finish = async (first?) => {
  const counts = [];
  let step = first;
  do {
    const { deleted, nextStep } = await send(step, { via: c.running[counts.length % c.running.length] });
    counts.push(deleted);
    step = nextStep;
  } while (step !== undefined);
  return counts;
};
const sum = (counts) => counts.reduce((a, b) => a + b);
const left = () => c.scan(undefined, { prefix: utf8('r:'), limit: 10_000 });

afterEach(() => {
  c.close();
  vi.restoreAllMocks();
});

test('1,000 keys in several groups go in one transaction, also if their values need many pages (rule 33)', async () => {
  await launch();
  await fill(numbered(994));
  for (const key of numbered(6, 'r:large')) await c.set([key], 'x'.repeat(500_000));
  await c.set(['r', 'r;'], 'outside');
  const counts = await finish();
  expect(counts.length).toBeGreaterThan(2);
  expect(counts.filter(Boolean)).toEqual([1000]);
  const { nextStep } = await send(undefined, { range: rangeOf(undefined, 'r') });
  expect(decodeStep(nextStep, ALL_KEYS).parts.map((keys) => keys.map(({ key }) => text(key)))).toEqual([['r', 'r;']]);
  expect(await finish()).toEqual([0]);
  await c.pass(100);
  expect(c.openCounts()).toEqual([0, 0, 0]);
});

test.each([
  ['small', 20],
  ['large', 4000],
])('a %s range loses only the keys of one instant, so no later write is left in part (rule 33)', async (_, count) => {
  await launch();
  const keys = numbered(count);
  await fill(keys, '1');
  const { nextStep } = await send(undefined);
  const written = ['r:a', ...keys.filter((_key, at) => at % 7 === 0), 'r:z'];
  await fill(written, 'new');
  await c.settle(c.writing([deleteOf(keys[1]), incrementOf(keys.at(-2))]));
  const counts = await finish(nextStep);
  expect(await left()).toEqual([...written.map((key) => `${key}=new`), `${keys.at(-2)}=2`].sort());
  expect(sum(counts)).toBe(count - written.length);
  // The changed keys of a transaction cost one rejection together.
  expect(counts.length).toBeLessThan(15);
  await c.pass(100);
  expect(c.openCounts()).toEqual([0, 0, 0]);
});

test('a repeated request counts once, on any node and after a failover that loses the snapshot (rule 33)', async () => {
  await launch();
  await fill(numbered(7000));
  const { nextStep } = await send(undefined);
  const first = await send(nextStep);
  expect(first.deleted).toBeGreaterThan(2000);
  // These keys precede the place that the scan has reached.
  await fill(['r:a', 'r:z'], 'new');
  const lost = c.leaderOf(2);
  c.nodes[lost].kill();
  c.running = c.othersOf(lost);
  await c.until(() => GROUPS.every(c.leaderOf));
  const retry = await send(nextStep, { via: c.running[1], isRetry: true });
  expect(retry.deleted).toBe(first.deleted);
  expect(retry.deleted + sum(await finish(retry.nextStep))).toBe(7002);
  expect(await left()).toEqual([]);
});

test('a step that has failed in only some groups has an unknown outcome, and its retry the whole count (rule 33)', async () => {
  await launch();
  await fill(numbered(1500));
  const { nextStep } = await send(undefined);
  const { writes } = c.storeOf(c.leaderOf(2));
  const full = vi.spyOn(writes, 'readOnlyReason').mockReturnValue(new NodeError('RESOURCE_EXHAUSTED', 'Full'));
  await expect(send(nextStep)).rejects.toMatchObject({ code: 'COMMIT_TIMEOUT' });
  const anonymous = c.call({ deleteRange: rangeOf(nextStep) });
  await expect(c.settle(anonymous)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  full.mockRestore();
  expect(await send(nextStep, { isRetry: true })).toMatchObject({ deleted: 1500, nextStep: undefined });
});

test('a step cannot delete outside its range, and a damaged one deletes nothing (rule 33)', async () => {
  await launch();
  await fill(['r:1', 's:1']);
  const { nextStep } = await send(undefined, { range: rangeOf(undefined, 's:') });
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('not from a delete of this range') };
  await expect(send(nextStep)).rejects.toMatchObject(refusal);
  for (let length = 1; length < nextStep.length; length++) {
    const range = rangeOf(nextStep.subarray(0, length), 's:');
    await expect(send(undefined, { range })).rejects.toMatchObject(refusal);
  }
  await expect(send(encodeStep({ parts: [[]], waiting: [], losses: 0 }))).rejects.toMatchObject(refusal);
  const mixed = c.call({ deleteRange: rangeOf(undefined), writes: [deleteOf('s:1')] });
  await expect(c.settle(mixed)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(await c.scan(undefined)).toEqual(['r:1=old', 's:1=old']);
});

test('the longest keys give steps that fit in a request', async () => {
  await launch({}, [1]);
  await fill(numbered(2500, 'r:'.padEnd(1019, 'k')), '');
  let total = 0;
  for (let { nextStep } = await send(undefined); nextStep !== undefined;) {
    expect(nextStep.length).toBeLessThan(1.75 * 2 ** 20);
    const result = await send(nextStep);
    total += result.deleted;
    ({ nextStep } = result);
  }
  expect(total).toBe(2500);
});

test('the start of a range delete rejects a commit that relies on an absent key of its range (rule 33)', async () => {
  await launch();
  const commitAfterDelete = async (key) => {
    const { view } = await c.settle(c.call({ openView: 'transaction' }));
    await finish();
    const unchanged = [{ start: utf8(key), end: utf8(`${key}\0`) }];
    return c.settle(c.call({ view, unchanged, writes: [putOf(key, 'restored')] }));
  };
  for (const group of GROUPS) {
    expect(await commitAfterDelete(c.keyIn(group, 'r:'))).toMatchObject({ ok: false, reason: 'changed' });
  }
  expect(await commitAfterDelete('r;')).toMatchObject({ ok: true });
  const { view } = await c.settle(c.call({ openView: 'transaction' }));
  const later = c.call({ view, unchanged: [{ start: utf8('r:'), end: utf8('r;') }], writes: [putOf('r:1', 'new')] });
  expect(await c.settle(later)).toMatchObject({ ok: true });
});

test('below feature level 16, a range delete writes only what the previous release can read (rule 30)', async () => {
  await launch({ holdFeatureLevel: 15 }, [1]);
  await fill(numbered(1200));
  const proposed = vi.spyOn(c.storeOf(c.leaderOf(1)).writes, 'propose');
  expect((await finish()).filter(Boolean)).toEqual([500, 500, 200]);
  expect(proposed.mock.calls.filter(([, { kind }]) => kind === 'range')).toEqual([]);
});
