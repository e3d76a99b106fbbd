// Reads of more keys than one response holds, on real nodes in virtual time.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { utf8 } from '../core/fixture.js';
import { putOf, valuesOf } from '../core/txns.js';
import { SnapshotCluster } from './snapshot-cluster.js';

const LARGE = Array.from({ length: 8 }, (_, i) => `large${i}`);

let c: SnapshotCluster;
const setLarge = async (letter) => {
  for (const key of LARGE) await c.set([key], letter.repeat(600_000));
};
const get = (keys, fields, via?) => c.settle(c.call({ reads: keys.map(utf8), ...fields }, via));
const letters = (result) => valuesOf(result).map((value) => value?.[0]);
const openCount = async () => {
  await c.pass(100);
  return Math.max(...c.openCounts());
};

beforeAll(async () => {
  c = await SnapshotCluster.launch('spread', 3, { memtableBytes: 2 ** 25, logSegmentBytes: 2 ** 23 });
  await c.set(['a', 'b'], '1');
  await setLarge('o');
});
afterAll(() => c.close());

test('keys that fit need no snapshot, and those that follow further keys see the first instant', async () => {
  expect(await get(['a', 'b', 'c'], { getMany: 'last' })).not.toHaveProperty('view');
  const { view } = await get(['a'], { getMany: 'keep' });
  await c.set(['a', 'b'], '2');
  expect(valuesOf(await get(['b'], { getMany: 'keep', view }, 'n2'))).toEqual(['1']);
  expect(await openCount()).toBe(1);
  expect(valuesOf(await get(['a', 'c'], { getMany: 'last', view }, 'n3'))).toEqual(['1', undefined]);
  expect(await openCount()).toBe(0);
});

test('large values come in several responses from one instant, and the last closes the snapshot', async () => {
  const first = await get(LARGE, { getMany: 'last' });
  const found = letters(first);
  await setLarge('n');
  while (found.length < LARGE.length) {
    expect(await openCount()).toBe(1);
    found.push(...letters(await get(LARGE.slice(found.length), { getMany: 'last', view: first.view }, 'n2')));
  }
  expect(found.join('')).toBe('oooooooo');
  expect(await openCount()).toBe(0);
});

test('a transaction view also returns the first values that fit, but a plain transaction never does', async () => {
  const { view, reads } = await get(LARGE, { getMany: 'keep', openView: 'transaction' });
  expect(reads).toHaveLength(2);
  expect((await get(LARGE.slice(2), { getMany: 'keep', view })).reads).toHaveLength(3);
  await expect(get(LARGE, {})).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  await expect(get(['a'], { getMany: 'last', writes: [putOf('a', '3')] })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  });
});

test('a callback transaction that reads with it counts as one request for the automatic split', async () => {
  const key = c.keyIn(1, 'counted');
  const via = c.leaderOf(1);
  const { service } = c.nodes[via];
  service.takeRequests();
  const { view } = await get([key], { getMany: 'keep', openView: 'transaction' }, via);
  await get(['a'], { getMany: 'keep', view }, via);
  expect(await c.settle(c.call({ view, writes: [putOf(key, '')] }, via))).toMatchObject({ ok: true });
  expect(service.takeRequests()).toMatchObject({ writes: 1, spreadWrites: 0, spreadReads: 0 });
});
