import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { type Fixture, get, HeldClock, openFixture, put, remove, scanQuery, utf8, write } from '../fixture.js';

let fixture: Fixture | undefined;
const open = async (options: Parameters<typeof openFixture>[0] = {}) => (fixture = await openFixture(options));
const CLIENT = '0f'.repeat(16);
const identity = (sequence: number, floor = 1, ageMs = 0) => ({ clientId: CLIENT, sequence, floor, ageMs });

afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

describe('a staleness bound', () => {
  test('requires stale_ok, and a single node is never stale', async () => {
    const { node } = await open();
    await put(node, 'k', 'one');
    expect(await get(node, 'k', 'stale_ok', 1)).toMatchObject({ value: 'one' });
    expect(await get(node, 'missing', 'stale_ok', 1)).toBeUndefined();
    for (const consistency of ['lease', 'linearizable'] as const) {
      await expect(get(node, 'k', consistency, 1)).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringContaining('requires stale_ok'),
      });
      await expect(node.scan(scanQuery({ consistency, maxStalenessMs: 1 }))).rejects.toThrow('requires stale_ok');
    }
    expect((await node.scan(scanQuery({ consistency: 'stale_ok', maxStalenessMs: 1 }))).entries).toHaveLength(1);
  });
});

describe('versions and conditions', () => {
  test("a version is the write's position in its group's log, and increases", async () => {
    const { node } = await open();
    const first = await put(node, 'k', 'one');
    const second = await put(node, 'k', 'two');
    // After the entries for the group's initial configuration and its leader's election.
    expect(first).toMatchObject({ term: 2, index: 3 });
    expect(second.index).toBeGreaterThan(first.index);
    expect(await get(node, 'k')).toEqual({ value: 'two', term: 2, index: second.index });
  });

  test('two writes to one key in one batch get different versions', async () => {
    const { node } = await open();
    const [a, b] = await Promise.all([put(node, 'k', 'a'), put(node, 'k', 'b')]);
    expect(a.index).not.toBe(b.index);
    expect((await get(node, 'k'))?.value).toBe('b');
  });

  test('ifAbsent succeeds only once', async () => {
    const { node } = await open();
    const outcomes = await Promise.allSettled(
      Array.from({ length: 10 }, (_, i) => put(node, 'lock', `owner ${i}`, { ifAbsent: true })),
    );
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    const lost = outcomes.find(({ status }) => status === 'rejected') as PromiseRejectedResult;
    expect(lost.reason).toMatchObject({ code: 'ALREADY_EXISTS', current: { term: 2 } });
  });

  test('ifVersion admits one of many writers and reports the current version (rule 7)', async () => {
    const { node } = await open();
    const version = await put(node, 'k', 'zero');
    const outcomes = await Promise.allSettled(
      Array.from({ length: 10 }, (_, i) => put(node, 'k', `${i}`, { ifVersion: version })),
    );
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    const now = (await get(node, 'k'))!;
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected') {
        expect(outcome.reason).toMatchObject({
          code: 'VERSION_MISMATCH',
          current: { term: now.term, index: now.index },
        });
      }
    }
    await expect(put(node, 'missing', 'x', { ifVersion: version })).rejects.toMatchObject({
      code: 'VERSION_MISMATCH',
      current: undefined,
    });
  });

  test('a delete reports whether its key existed', async () => {
    const { node } = await open();
    await put(node, 'k', 'v');
    expect((await remove(node, 'k')).existed).toBe(true);
    expect((await remove(node, 'k')).existed).toBe(false);
    expect(await get(node, 'k')).toBeUndefined();
  });

  test('an atomic batch applies completely or not at all', async () => {
    const { node } = await open();
    await put(node, '{t}a', 'old');
    const operation = (key: string, value: string, ifAbsent = false) => ({
      kind: 'put' as const,
      key: utf8(key),
      value: utf8(value),
      ttlMs: 0,
      ifAbsent,
      ifVersion: undefined,
    });
    await expect(write(node, [operation('{t}b', 'new'), operation('{t}a', 'new', true)])).rejects.toMatchObject({
      code: 'ALREADY_EXISTS',
    });
    expect(await get(node, '{t}b')).toBeUndefined();
    const [b, a] = await write(node, [operation('{t}b', 'new'), operation('{t}a', 'new')]);
    expect(a?.index).toBe(b?.index);
    expect((await get(node, '{t}a'))?.value).toBe('new');
    await expect(write(node, [operation('a', ''), operation('b', '')])).rejects.toMatchObject({ code: 'CROSS_SHARD' });
  });
});

describe('exactly once', () => {
  test('a retried write returns its first outcome and is not applied again (rule 9)', async () => {
    const { node } = await open();
    const first = await put(node, 'k', 'first', { identity: identity(1) });
    await put(node, 'k', 'later', { identity: identity(2) });
    expect(await put(node, 'k', 'first', { identity: identity(1, 1, 50) })).toEqual(first);
    expect((await get(node, 'k'))?.value).toBe('later');
  });

  test('a retried conditional write returns its first outcome, even a failure', async () => {
    const { node } = await open();
    const first = await put(node, 'k', 'v', { ifAbsent: true, identity: identity(1) });
    await expect(put(node, 'k', 'w', { ifAbsent: true, identity: identity(2) })).rejects.toMatchObject({
      code: 'ALREADY_EXISTS',
    });
    await remove(node, 'k', { identity: identity(3) });
    await expect(put(node, 'k', 'w', { ifAbsent: true, identity: identity(2) })).rejects.toMatchObject({
      code: 'ALREADY_EXISTS',
    });
    expect(await put(node, 'k', 'v', { ifAbsent: true, identity: identity(1) })).toEqual(first);
    expect(await get(node, 'k')).toBeUndefined();
  });

  test('outcomes survive a restart, from the log and from the applied state', async () => {
    for (const flush of [false, true]) {
      const { node, store, fs } = await open();
      const first = await put(node, 'k', 'first', { identity: identity(1) });
      await put(node, 'k', 'second', { identity: identity(2) });
      await store.close({ flush });
      const again = await open({ fs });
      expect(await put(again.node, 'k', 'first', { identity: identity(1) })).toEqual(first);
      expect((await get(again.node, 'k'))?.value).toBe('second');
      await again.store.close({ flush: false });
      fixture = undefined;
    }
  });

  test("a write below its client's floor is refused", async () => {
    const { node } = await open();
    await put(node, 'k', 'v', { identity: identity(1) });
    await put(node, 'k', 'w', { identity: identity(2, 2) });
    await expect(put(node, 'k', 'v', { identity: identity(1) })).rejects.toMatchObject({ code: 'STALE_SEQUENCE' });
  });
});

describe('expiry', () => {
  test("a key expires by its group's time, and stays expired when the clock goes back", async () => {
    const clock = new HeldClock();
    const { node } = await open({ clock });
    await put(node, 'k', 'v', { ttlMs: 1000 });
    await clock.advanceAsync(999);
    expect((await get(node, 'k'))?.value).toBe('v');
    await clock.advanceAsync(1);
    expect(await get(node, 'k')).toBeUndefined();
    clock.jumpWallTime(-10_000);
    expect(await get(node, 'k')).toBeUndefined();
    await put(node, 'k', 'again', { ifAbsent: true });
    expect((await get(node, 'k'))?.value).toBe('again');
  });
});

describe('write failures', () => {
  test('a write that is past its deadline when it is packed is not applied (rule 13)', async () => {
    const { node } = await open();
    await expect(put(node, 'k', 'v', { deadlineMs: 0 })).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    expect(await get(node, 'k')).toBeUndefined();
  });

  test('close completes accepted writes and refuses new ones', async () => {
    const { node, store, fs } = await open();
    const accepted = Array.from({ length: 50 }, (_, i) => put(node, `k${i}`, `v${i}`));
    await store.close({ flush: true });
    await Promise.all(accepted);
    await expect(put(node, 'late', 'v')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    const again = await open({ fs });
    for (let i = 0; i < 50; i++) expect((await get(again.node, `k${i}`))?.value).toBe(`v${i}`);
  });

  test('a full disk refuses writes but serves reads, and writes resume when space returns', async () => {
    const { node, store, fs } = await open();
    await put(node, 'k', 'before');
    const fault = fs.inject({
      on: 'write',
      path: /\/data\/raft\//,
      code: 'IO_NO_SPACE',
      times: Number.POSITIVE_INFINITY,
    });
    // This write is in flight when the log finds the disk full, so it waits for space.
    const during = put(node, 'k', 'during');
    await expect.poll(() => store.refusal).toContain('full');
    await expect(put(node, 'k', 'later')).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
    expect((await get(node, 'k'))?.value).toBe('before');
    fault.remove();
    await during;
    await put(node, 'k', 'after');
    expect((await get(node, 'k'))?.value).toBe('after');
  });

  test('a failed fdatasync stops the log, leaves the write in doubt and refuses later writes (rule 12)', async () => {
    const { node, fs, log } = await open();
    await put(node, 'k', 'before');
    fs.inject({ on: 'datasync', path: /\/data\/raft\//, code: 'IO_FAILED' });
    await expect(put(node, 'k', 'during')).rejects.toMatchObject({ code: 'COMMIT_TIMEOUT' });
    expect(await log.failed).toMatchObject({ code: 'RAFT_STORAGE_FAILED' });
    await expect(put(node, 'k', 'later')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  });
});

describe('restarts', () => {
  test('a restart recovers from tables and log, and flushes truncate the log', async () => {
    const fs = new MemoryFileSystem();
    const values = new Map<string, string>();
    for (let round = 0; round < 4; round++) {
      const { node, store } = await open({ fs });
      for (const [key, value] of values) expect((await get(node, key))?.value).toBe(value);
      for (let i = 0; i < 400; i++) {
        const key = `key ${(i * 7 + round) % 500}`;
        const value = `${round}/${i}/`.padEnd(300, 'x');
        values.set(key, value);
        await put(node, key, value);
      }
      await store.close({ flush: round % 2 === 0 });
    }
    const { node, log, report } = await open({ fs });
    expect(report.entriesReplayed).toBeGreaterThan(0);
    for (const [key, value] of values) expect((await get(node, key))?.value).toBe(value);
    await expect.poll(() => log.stats().bytes, { timeout: 10_000 }).toBeLessThan(400 * 1024);
  });

  test('a long log triggers a flush, unless one is running', async () => {
    const clock = new HeldClock();
    const { store, log } = await open({ clock });
    const { storage } = store;
    const flush = vi.spyOn(storage, 'flush');
    vi.spyOn(log, 'stats').mockReturnValue({ ...log.stats(), neededBytes: 2 ** 31 });
    const stats = vi.spyOn(storage, 'stats').mockReturnValue({ ...storage.stats(), memtables: 2 });
    await clock.advanceAsync(3_000);
    expect(flush).not.toHaveBeenCalled();
    stats.mockRestore();
    await clock.advanceAsync(1_000);
    expect(flush).toHaveBeenCalledTimes(1);
  });

  test('a replica waits when flushes lack space, and fails on other flush errors', async () => {
    const { store } = await open();
    const { storage } = store;
    let isStalled = true;
    let isFull = true;
    vi.spyOn(storage, 'stalled', 'get').mockImplementation(() => isStalled);
    vi.spyOn(storage, 'isFull', 'get').mockImplementation(() => isFull);
    const wait = vi.spyOn(storage, 'whenWritable').mockRejectedValue(new Error('Cannot compact tables'));
    const waiting = store.applier.writable();
    await expect.poll(() => wait.mock.calls.length).toBeGreaterThan(2);
    isStalled = false;
    await waiting;
    isStalled = true;
    isFull = false;
    await expect(store.applier.writable()).rejects.toThrow('Cannot compact tables');
    isStalled = false;
  });
});
