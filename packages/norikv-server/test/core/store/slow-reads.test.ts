// Gets and conditional writes whose keys must be read from a slow disk.

import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { PREFETCHES_MAX } from '../../../src/core/store/apply-prefetcher.js';
import { READING_GETS_MAX } from '../../../src/core/store/waiting-gets.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { CONSISTENCIES } from '../../../src/domain/kv/read.js';
import type { Version } from '../../../src/domain/kv/version.js';
import { limitsOf } from '../../../src/domain/memory-limits.js';
import { type Fixture, get, HeldClock, openFixture, put, remove, text, utf8 } from '../fixture.js';
import { check, incrementOf, putOf, touchOf, transact, valuesOf } from '../txns.js';

/** Fills a block, so that each key needs a read of its own. */
const PADDING = '.'.repeat(4096);

let fixture: Fixture | undefined;
let disk: HeldDisk;
afterEach(async () => {
  disk.release();
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

/** Holds the asynchronous reads of tables. */
class HeldDisk {
  readonly held: (() => void)[] = [];
  #isHolding = false;

  constructor(fs: MemoryFileSystem) {
    fs.onRead = (path) =>
      this.#isHolding && path.endsWith('.sst') ? new Promise((resolve) => this.held.push(resolve)) : undefined;
  }

  hold(): void {
    this.#isHolding = true;
  }

  /** Lets new reads pass, and keeps those that are held. */
  admit(): void {
    this.#isHolding = false;
  }

  release(): void {
    this.admit();
    for (const resume of this.held.splice(0)) resume();
  }
}

const settle = async (): Promise<void> => {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
};

const open = (fs: MemoryFileSystem, clock: HeldClock): Promise<Fixture> =>
  openFixture({
    ...{ fs, clock, blockCacheBytes: 0, memtableBytes: 16 * 1024 * 1024 },
    tableReads: { diskReads: 'async', concurrentReadsMax: 1024 },
  });

/** A store without a cache, whose keys are in a table on a held disk. Each value starts with its key. */
const coldStore = async (keys: readonly string[], ttlMs = 0) => {
  const clock = new HeldClock();
  const fs = new MemoryFileSystem();
  disk = new HeldDisk(fs);
  fixture = await open(fs, clock);
  const { node } = fixture;
  const versions: Version[] = await Promise.all(keys.map((key) => put(node, key, key + PADDING, { ttlMs })));
  await node.flush();
  disk.hold();
  return { ...fixture, clock, versions };
};

const keysOf = (count: number, tags = 1): string[] => Array.from({ length: count }, (_, i) => `{${i % tags}}${i}`);

/** Starts a get. The returned array receives each of its results: a value without its padding, or an error code. */
const startGet = (key: Uint8Array, deadlineMs = Number.POSITIVE_INFINITY): string[] => {
  const results: string[] = [];
  const sink = {
    value: (_tag: number, value: Uint8Array) => results.push(text(value).replace(PADDING, '')),
    absent: () => results.push('absent'),
    written: () => {},
    failed: (_tag: number, { code }: { code: string }) => results.push(code),
  };
  fixture!.node.get(key, 'lease', deadlineMs, sink, 0);
  return results;
};

/** Takes all slots, so that the next cache miss is queued. */
const saturate = (key: string): string[][] => Array.from({ length: READING_GETS_MAX }, () => startGet(utf8(key)));

describe('a get that misses the cache', () => {
  test.each(CONSISTENCIES)('waits concurrently with others, and lets hits and puts pass (%s)', async (consistency) => {
    const keys = keysOf(20, 3);
    const { node } = await coldStore(keys);
    const found = keys.map((key) => get(node, key, consistency));
    await put(node, '{0}hot', 'new');
    await settle();
    expect(disk.held).toHaveLength(keys.length);
    expect(startGet(utf8('{0}hot'))).toEqual(['new']);
    disk.release();
    expect((await Promise.all(found)).map((each) => each?.value)).toEqual(keys.map((key) => key + PADDING));
  });

  test('does not share its result with a get that starts after a write', async () => {
    const { node } = await coldStore(['k']);
    const before = startGet(utf8('k'));
    await put(node, 'k', 'new');
    const after = startGet(utf8('k'));
    disk.release();
    await settle();
    expect([before, after]).toEqual([['k'], ['new']]);
  });

  test.each(CONSISTENCIES)('does not miss a key that was renewed before it expired (%s)', async (consistency) => {
    const { node, clock } = await coldStore(['k'], 100);
    const found = get(node, 'k', consistency);
    await settle();
    await put(node, 'k', 'renewed');
    clock.advance(200);
    disk.release();
    expect((await found)?.value).toBe(`k${PADDING}`);
  });

  test('commits the expiry of a key that had expired when it started', async () => {
    const { clock, store } = await coldStore(['k'], 100);
    clock.advance(100);
    const found = startGet(utf8('k'));
    disk.release();
    await settle();
    expect(found).toEqual(['absent']);
    expect(Math.max(...[...store.activeGroups()].map((group) => store.groupTimeMs(group)))).toBe(clock.now());
  });

  test('lets the caller reuse the key while it reads or is queued', async () => {
    await coldStore(['a', 'b', 'c']);
    const key = Buffer.from('a');
    const reading = startGet(key);
    saturate('c');
    key.write('b');
    const queued = startGet(key);
    key.write('c');
    disk.release();
    await settle();
    expect([reading, queued]).toEqual([['a'], ['b']]);
  });

  test('fails once at its deadline, while it reads or is queued', async () => {
    const { clock } = await coldStore(['a', 'b']);
    const reading = startGet(utf8('a'), clock.monotonic() + 100);
    const patient = saturate('b');
    const queued = startGet(utf8('a'), clock.monotonic() + 100);
    clock.advance(99);
    expect([reading, queued]).toEqual([[], []]);
    clock.advance(21);
    disk.release();
    await settle();
    expect([reading, queued]).toEqual([['DEADLINE_EXCEEDED'], ['DEADLINE_EXCEEDED']]);
    expect(patient.flat()).toEqual(patient.map(() => 'b'));
  });

  test('is refused when the queue is full, while hits and conditional writes go on', async () => {
    const keys = keysOf(READING_GETS_MAX + 1);
    const { node, versions } = await coldStore(keys);
    const reading = keys.slice(1).map((key) => startGet(utf8(key)));
    const queued = Array.from({ length: limitsOf({}).queuedReads }, () => startGet(utf8(keys[0]!)));
    expect(startGet(utf8(keys[0]!))).toEqual(['RESOURCE_EXHAUSTED']);
    await settle();
    expect(disk.held).toHaveLength(READING_GETS_MAX);
    disk.admit();
    await put(node, keys[0]!, 'new', { ifVersion: versions[0]! });
    expect(startGet(utf8(keys[0]!))).toEqual(['new']);
    disk.release();
    while (queued.at(-1)!.length === 0) await settle();
    expect(reading.flat()).toEqual(keys.slice(1));
    expect(queued.flat()).toEqual(queued.map(() => 'new'));
  });

  test('does not report a key as absent when its replica is removed meanwhile', async () => {
    const { log } = await coldStore(['k']);
    const all = [...saturate('k'), startGet(utf8('k'))];
    disk.admit();
    for (const { group } of [...log.localReplicas()]) if (group !== META_GROUP) await log.retire(group);
    disk.release();
    await settle();
    expect(all.flat()).toEqual(all.map(() => 'NOT_LEADER'));
  });

  test('fails as unavailable when the store closes', async () => {
    const { store } = await coldStore(['k']);
    const all = [...saturate('k'), startGet(utf8('k'))];
    const closed = store.close({ flush: false });
    fixture = undefined;
    await settle();
    disk.release();
    await closed;
    expect(all.flat()).toEqual(all.map(() => 'UNAVAILABLE'));
  });

  test('reports a failed read, and frees its slot', async () => {
    const { fs } = await coldStore(['k']);
    const failing = saturate('k');
    const fault = fs.inject({ on: 'read', path: /\.sst$/ });
    disk.release();
    await settle();
    fault.remove();
    expect(failing.flat()).toEqual(failing.map(() => 'INTERNAL'));
    expect((await get(fixture!.node, 'k'))?.value).toBe(`k${PADDING}`);
  });
});

describe('writes that depend on uncached keys', () => {
  test('read concurrently up to a limit, never synchronously, and do not hold back other groups', async () => {
    const keys = keysOf(2 * PREFETCHES_MAX, 4);
    const { node, store, versions } = await coldStore(keys);
    const blockingGet = vi.spyOn(store.storage, 'get');
    const written = keys.map((key, i) =>
      i % 3 === 0 ? remove(node, key) : put(node, key, 'new', { ifVersion: versions[i]! }),
    );
    await settle();
    expect(disk.held).toHaveLength(PREFETCHES_MAX);
    await put(node, '{other}', 'new');
    disk.release();
    expect((await Promise.all(written)).every(({ existed }) => existed)).toBe(true);
    expect(blockingGet).not.toHaveBeenCalled();
  });

  test('see what earlier entries of the same apply have written', async () => {
    const { node, versions } = await coldStore(['{t}a', '{t}b']);
    const results = Promise.allSettled([
      put(node, '{t}a', 'first', { ifVersion: versions[0]! }),
      put(node, '{t}a', 'second', { ifVersion: versions[0]! }),
      remove(node, '{t}b'),
      remove(node, '{t}b'),
      put(node, '{t}b', 'again', { ifAbsent: true }),
    ]);
    await settle();
    disk.release();
    expect(await results).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'VERSION_MISMATCH' } },
      { value: { existed: true } },
      { value: { existed: false } },
      { status: 'fulfilled' },
    ]);
  });

  test('judge expiry by the time of their entry, however long they wait', async () => {
    const { node, clock, versions } = await coldStore(['early', 'late'], 100);
    const renewed = put(node, 'early', 'new', { ifVersion: versions[0]! });
    await settle();
    clock.advance(100);
    const taken = put(node, 'late', 'new', { ifAbsent: true });
    await settle();
    disk.release();
    await expect(Promise.all([renewed, taken])).resolves.toHaveLength(2);
  });

  test('fall back to a synchronous read if the prefetch fails', async () => {
    const { fs, node } = await coldStore(['k']);
    fs.onRead = () => Promise.reject(new Error('transient'));
    expect((await remove(node, 'k')).existed).toBe(true);
  });

  test('leave nothing behind when their replica is removed meanwhile', async () => {
    const { node, log, store, versions } = await coldStore(['k']);
    const [group] = store.activeGroups();
    const written = put(node, 'k', 'new', { ifVersion: versions[0]! }).catch(() => {});
    await settle();
    disk.admit();
    const retired = log.retire(group!);
    await settle();
    disk.release();
    await Promise.all([retired, written]);
    await settle();
    expect(store.isActive(group!)).toBe(false);
    expect(store.storage.get(group!, utf8('k'))).toBeUndefined();
  });

  test('are replayed concurrently after a crash', async () => {
    const keys = keysOf(10);
    const { fs, node, store, clock } = await coldStore(keys);
    disk.release();
    for (const key of keys) await remove(node, key);
    const restarted = fs.kill();
    await store.close({ flush: false }).catch(() => {});
    let reading = 0;
    let readingMax = 0;
    restarted.onRead = async (path) => {
      if (!path.endsWith('.sst')) return;
      readingMax = Math.max(readingMax, ++reading);
      await settle();
      reading--;
    };
    fixture = await open(restarted, clock);
    expect(readingMax).toBeGreaterThanOrEqual(keys.length - 1);
    for (const key of keys) expect(await get(fixture.node, key)).toBeUndefined();
  });
});

describe('a transaction whose keys miss the cache', () => {
  test('reads all of them at one instant, while writes go on and keys expire (rule 7)', async () => {
    const { node, clock } = await coldStore(['{0}a', '{0}b'], 100);
    await put(node, '{0}hot', 'old');
    const reads = ['{0}a', '{0}hot', '{0}b'];
    const found = transact(node, { checks: [check('{0}a', 'present')], reads });
    await transact(node, { writes: reads.map((key) => putOf(key, 'new')) });
    clock.advance(200);
    disk.release();
    expect(valuesOf(await found)).toEqual([`{0}a${PADDING}`, 'old', `{0}b${PADDING}`]);
  });

  test('is queued while earlier ones have taken all slots, and fails at its deadline', async () => {
    const keys = keysOf(READING_GETS_MAX);
    const { node, clock } = await coldStore([...keys, '{0}last']);
    const first = transact(node, { reads: keys });
    await settle();
    const started = disk.held.length;
    const queued = transact(node, { reads: ['{0}last'] });
    const late = transact(node, { reads: ['{0}last'] }, { deadlineMs: clock.monotonic() + 50 });
    clock.advance(100);
    await expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    await settle();
    expect(disk.held).toHaveLength(started);
    disk.release();
    expect([valuesOf(await first).length, valuesOf(await queued)]).toEqual([keys.length, [`{0}last${PADDING}`]]);
  });

  test('is applied with the prefetched values', async () => {
    const { node, store } = await coldStore(['{0}a', '{0}b']);
    await put(node, '{0}count', '41');
    disk.release();
    await node.flush();
    const blockingRead = vi.spyOn(store.storage, 'get');
    const checks = [check('{0}a', 'present'), check('{0}b', 'present')];
    const result = await transact(node, {
      checks,
      reads: ['{0}a'],
      writes: [touchOf('{0}b'), incrementOf('{0}count')],
    });
    expect(blockingRead).not.toHaveBeenCalled();
    expect(valuesOf(result)).toEqual([`{0}a${PADDING}`]);
    expect(valuesOf(await transact(node, { reads: ['{0}b', '{0}count'] }))).toEqual([`{0}b${PADDING}`, '42']);
  });
});
