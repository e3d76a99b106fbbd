// The rules of transactions that random ones do not reach: validation, limits and stored results.
import { MemoryFileSystem } from 'nori-io/memory';
import { LIMITS } from 'norikv-protocol';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { TTL_MS_MAX } from '../../../src/core/requests/validation.js';
import type { WriteIdentity } from '../../../src/ports/kv.js';
import { type Fixture, type FixtureOptions, get, HeldClock, openFixture, put } from '../fixture.js';
import { localTime } from '../local-time.js';
import { check, deleteOf, incrementOf, putOf, requestOf, type TxnParts, touchOf, transact, valuesOf } from '../txns.js';

const LARGEST = 'x'.repeat(LIMITS.valueBytesMax);
const INT64_MAX = 2n ** 63n - 1n;

let fixture: Fixture | undefined;
afterEach(async () => {
  vi.restoreAllMocks();
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

const open = async (options: FixtureOptions = {}) => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock, memtableBytes: 8 * 1024 * 1024, logSegmentBytes: 2 ** 22, ...options });
  return { ...fixture, clock };
};

const as = (sequence: number, ageMs = 0): { identity: WriteIdentity } => ({
  identity: { clientId: 'ab'.repeat(16), sequence, floor: 1, ageMs },
});

const failure = (code: string, message = '') => ({ code, message: expect.stringContaining(message) });

const lastIndex = ({ store }: Fixture): number =>
  Math.max(...[...store.activeGroups()].map((group) => store.position(group)!.index));

test('an invalid or empty transaction changes nothing', async () => {
  const { node, store } = await open();
  const invalid: [TxnParts, string][] = [
    [{ reads: new Array(1000).fill('k'), writes: [deleteOf('k')] }, 'has 1001 checks, reads and writes'],
    [{ checks: [check('k', 'absent'), check('', 'absent')] }, 'Check 1: The key is empty'],
    [{ checks: [check('k', { term: 1, index: 2 ** 53 })] }, 'Check 0: The expected version'],
    [{ reads: ['k'.repeat(1025)] }, 'Read 0: The key has 1025 bytes'],
    [{ writes: [putOf('k', `${LARGEST}x`)] }, 'Write 0: The value has'],
    [{ writes: [putOf('{t}a', LARGEST), putOf('{t}b', LARGEST)] }, 'The transaction has 2097160 bytes'],
    [{ writes: [touchOf('k', TTL_MS_MAX + 1)] }, 'time to live'],
    [{ writes: [{ ...putOf('k', 'v'), expiresAtMs: LIMITS.expiresAtMsMax + 1 }] }, 'Unix time in milliseconds'],
    [{ writes: [{ ...putOf('k', 'v'), ttlMs: 1, expiresAtMs: 1 }] }, 'neither set nor keep'],
    [{ writes: [incrementOf('k', 1n, { ttlMs: 0.5 })] }, 'time to live'],
    [{ writes: [incrementOf('k', INT64_MAX + 1n)] }, '64-bit'],
    [{ writes: [incrementOf('k', 1n, { min: 2n, max: 1n })] }, 'above its maximum'],
    [{ writes: [incrementOf('{t}a'), deleteOf('{t}b'), touchOf('{t}a')] }, 'Writes 0 and 2 name the same key'],
  ];
  for (const [parts, message] of invalid) {
    await expect(transact(node, parts)).rejects.toMatchObject(failure('INVALID_ARGUMENT', message));
  }
  await expect(transact(node, { writes: [deleteOf('k')] }, as(0))).rejects.toMatchObject(failure('INVALID_ARGUMENT'));
  expect(await transact(node, {})).toEqual({ ok: true, reads: [], writes: [] });
  expect([...store.activeGroups()]).toEqual([]);
});

test('a transaction that is cancelled or late while it is queued is not applied', async () => {
  const { node, store, clock } = await open();
  const resume = store.writes.pause();
  const request = requestOf({ writes: [incrementOf('k')] });
  const results = Promise.allSettled([node.txn(request), node.txn({ ...request, deadlineMs: clock.monotonic() + 1 })]);
  request.cancelled = true;
  clock.advance(1);
  resume();
  expect(await results).toMatchObject([{ reason: failure('CANCELLED') }, { reason: failure('DEADLINE_EXCEEDED') }]);
  expect(await get(node, 'k')).toBeUndefined();
});

test('without a confirmed time, only transactions that set a TTL are refused', async () => {
  const { node } = await open({ time: { ...localTime(new HeldClock()), isConfirmed: () => false } });
  for (const write of [putOf('k', 'v', 5), incrementOf('k', 1n, { ttlMs: 5 }), touchOf('k', 5)]) {
    await expect(transact(node, { writes: [write] })).rejects.toMatchObject(failure('UNAVAILABLE', 'clock'));
  }
  expect(await transact(node, { writes: [incrementOf('k')] })).toMatchObject({ ok: true });
});

describe('limits on stored values', () => {
  test('reject a transaction that reads or touches too much', async () => {
    const { node } = await open();
    await put(node, '{t}large', LARGEST);
    await put(node, '{t}other', LARGEST);
    await put(node, '{t}medium', 'x'.repeat(LIMITS.txnStoredReadBytesMax));
    await put(node, '{t}small', 'x');
    const writes = [incrementOf('{t}count')];
    for (const [allowed, excess] of [
      [{ reads: ['{t}large', '{t}large'] }, { reads: ['{t}large', '{t}large', '{t}small', '{t}other'] }],
      [
        { reads: ['{t}medium'], writes },
        { reads: ['{t}medium', '{t}small'], writes },
      ],
      [{ writes: [touchOf('{t}large')] }, { writes: [...writes, touchOf('{t}large'), touchOf('{t}other')] }],
    ] as const) {
      expect((await transact(node, allowed)).ok).toBe(true);
      await expect(transact(node, excess)).rejects.toMatchObject(failure('INVALID_ARGUMENT', 'exceed'));
    }
    expect((await get(node, '{t}count'))?.value).toBe('1');
  });

  test('small requests that touch a large value wait for flushes instead of filling the memory', async () => {
    const { node, store } = await open({ memtableBytes: 64 * 1024 });
    await put(node, 'k', 'x'.repeat(100_000));
    let memtablesMax = 0;
    const onEntryApplied = (): void => {
      memtablesMax = Math.max(memtablesMax, store.storage.stats().memtables);
    };
    store.subscribe({ onEntryApplied });
    const results = await Promise.all(Array.from({ length: 12 }, () => transact(node, { writes: [touchOf('k')] })));
    expect(results.every(({ ok }) => ok)).toBe(true);
    expect(memtablesMax).toBeLessThan(6);
  });
});

describe('stored results', () => {
  test('a sequence that is reused for a different request is an error, and applies nothing (rule 9)', async () => {
    const { node } = await open();
    await put(node, 'k', '1', as(1));
    await transact(node, { writes: [incrementOf('k')] }, as(2));
    await transact(node, { checks: [check('k', 'absent')], writes: [deleteOf('k')] }, as(3));
    for (const reused of [
      () => transact(node, { writes: [incrementOf('k')] }, as(1)),
      () => put(node, 'k', '9', as(2)),
      () => transact(node, { reads: ['k'], writes: [incrementOf('k')] }, as(2)),
      () => transact(node, { writes: [deleteOf('k')] }, as(3)),
    ]) {
      await expect(reused()).rejects.toMatchObject(failure('INVALID_ARGUMENT', 'already used this sequence'));
    }
    expect((await get(node, 'k'))?.value).toBe('2');
  });

  test.each([
    { hasGroupPerShard: true, count: 5 },
    { hasGroupPerShard: false, count: 260 },
  ])('outlast their eviction, and are never applied again (%o)', async ({ hasGroupPerShard, count }) => {
    const { node } = await open({ hasGroupPerShard });
    await put(node, '{t}value', 'x'.repeat(LIMITS.txnStoredReadBytesMax));
    const parts = { reads: ['{t}value'], writes: [incrementOf('{t}count')] };
    await Promise.all(Array.from({ length: count }, (_, i) => transact(node, parts, as(i + 1))));
    expect(await transact(node, parts, as(1, 1))).toMatchObject({ writes: [{ value: 1n }] });
    const newest = await transact(node, parts, as(count, 1));
    expect(newest.ok && newest.writes[0]!.value).toBe(BigInt(count));
    // A view of the memtable or of a block would keep more alive than the budget counts.
    expect(newest.ok && newest.reads[0]!.value.buffer.byteLength).toBe(LIMITS.txnStoredReadBytesMax);
    expect((await get(node, '{t}count'))?.value).toBe(`${count}`);
  });
});

describe('a transaction without writes', () => {
  test('adds an entry only to commit an expiry', async () => {
    const opened = await open();
    const { node, clock } = opened;
    await put(node, '{t}a', 'a');
    const { index } = await put(node, '{t}b', 'b', { ttlMs: 100 });
    const parts = { checks: [check('{t}a', 'present')], reads: ['{t}a', '{t}b'] };
    expect([valuesOf(await transact(node, parts, as(0))), lastIndex(opened)]).toEqual([['a', 'b'], index]);
    clock.advance(100);
    for (let i = 0; i < 2; i++) {
      expect([valuesOf(await transact(node, parts)), lastIndex(opened)]).toEqual([['a', undefined], index + 1]);
    }
    const late = transact(node, parts, { deadlineMs: clock.monotonic() });
    await expect(late).rejects.toMatchObject(failure('DEADLINE_EXCEEDED'));
  });

  test("reads an expired key as absent while the log's disk is full", async () => {
    const fs = new MemoryFileSystem();
    const { node, clock } = await open({ fs });
    await put(node, 'k', 'v', { ttlMs: 100 });
    const full = fs.inject({ on: 'write', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
    clock.advance(100);
    expect(valuesOf(await transact(node, { reads: ['k'] }))).toEqual([undefined]);
    full.remove();
    await clock.advanceAsync(1000);
  });
});

test('a write of an unknown kind is refused, and not taken for a delete', async () => {
  const { node } = await open();
  await put(node, 'k', 'v');
  const key = new TextEncoder().encode('k');
  const operations = [{ kind: 'append', key, value: key, ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag: 0 }];
  const result = await new Promise((resolve) => {
    const sink = { written: () => resolve('written'), failed: (_tag, error) => resolve(error) };
    node.write({ operations, identity: undefined, deadlineMs: Number.POSITIVE_INFINITY, sink, cancelled: false });
  });
  expect(result).toMatchObject(failure('INVALID_ARGUMENT', 'a put or a delete, not append'));
});
