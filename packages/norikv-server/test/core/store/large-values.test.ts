// Small requests that load large stored values.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type Fixture, get, openFixture, put, remove } from '../fixture.js';
import { check, incrementOf, putOf, transact, valuesOf } from '../txns.js';

const VALUE = '1'.repeat(512 * 1024);
const keys = Array.from({ length: 48 }, (_, i) => `{a}${i}`);

let fixture: Fixture;
beforeEach(async () => {
  fixture = await openFixture({ fs: new MemoryFileSystem(), memtableBytes: 64 * 1024 * 1024 });
  for (const key of keys) await put(fixture.node, key, VALUE);
});
afterEach(() => fixture.store.close({ flush: false }));

/** The most values that one event loop iteration has loaded during `run`. */
const mostLookups = async (run: () => Promise<unknown>): Promise<number> => {
  const found = vi.spyOn(fixture.store.storage.sizes, 'found');
  let most = 0;
  const count = (): void => {
    most = Math.max(most, found.mock.calls.length);
    found.mockClear();
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  await run().finally(() => clearImmediate(next));
  return Math.max(most, found.mock.calls.length);
};

test('read-only transactions load their values in slices (rule 24)', async () => {
  const run = () => Promise.all(keys.map((key) => transact(fixture.node, { reads: [key] })));
  expect(await mostLookups(run)).toBeLessThan(24);
});

const presentChecks = () => keys.map((key) => check(key, 'present'));

test('the checks of one read-only transaction are loaded in slices (rule 24)', async () => {
  const run = () => expect(transact(fixture.node, { checks: presentChecks() })).resolves.toMatchObject({ ok: true });
  expect(await mostLookups(run)).toBeLessThan(24);
});

test('a sliced transaction sees one instant, and then releases it (rule 24)', async () => {
  const { node, store } = fixture;
  await put(node, '{a}expired', 'x', { ttlMs: 1 });
  await expect.poll(() => get(node, '{a}expired')).toBeUndefined();
  await put(node, '{a}last', 'old');
  let resume = () => {};
  const paused = new Promise((resolve) => (resume = resolve));
  const pin = store.storage.pin.bind(store.storage);
  const close = vi.fn();
  vi.spyOn(store.storage, 'pin').mockImplementation(() => {
    const pinned = pin();
    close.mockImplementation(() => pinned.close());
    return { read: (group, key) => paused.then(() => pinned.read(group, key)), close };
  });
  const result = transact(node, { checks: presentChecks(), reads: ['{a}last', '{a}expired', '{a}new'] });
  await expect.poll(() => store.storage.pin).toHaveBeenCalled();
  await Promise.all([remove(node, keys.at(-1)), put(node, '{a}last', 'new'), put(node, '{a}new', 'new')]);
  resume();
  expect(valuesOf(await result)).toEqual(['old', undefined, undefined]);
  expect(close).toHaveBeenCalledOnce();
});

test('a transaction loads no more values than it may return (rule 24)', async () => {
  const run = () => expect(transact(fixture.node, { reads: keys })).rejects.toThrow(/bytes|MiB/);
  expect(await mostLookups(run)).toBe(5);
});

test('the checks of one write are loaded in slices (rule 24)', async () => {
  const txn = { checks: keys.map((key) => check(key, 'present')), writes: [putOf('{a}new', 'x')] };
  const run = () => expect(transact(fixture.node, txn)).resolves.toMatchObject({ ok: true });
  expect(await mostLookups(run)).toBeLessThan(24);
});

test('increments of large values are rejected, although only their start is read ahead', async () => {
  const writes = keys.map((key) => incrementOf(key, 1n));
  await expect(transact(fixture.node, { writes })).rejects.toMatchObject({ code: 'NOT_A_NUMBER' });
});

test('conditional writes are proposed by the bytes that they load (rule 24)', async () => {
  const propose = vi.spyOn(fixture.store.log, 'propose');
  const run = () => Promise.allSettled(keys.map((key) => put(fixture.node, key, 'x', { ifAbsent: true })));
  expect(await mostLookups(run)).toBeLessThan(40);
  const sizes = propose.mock.calls.flatMap(([batch]) => batch.map(({ context }) => context.length));
  expect(Math.max(...sizes)).toBeLessThan(16);
});
