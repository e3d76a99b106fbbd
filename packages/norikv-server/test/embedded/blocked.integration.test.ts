// Synchronous work in the program blocks the embedded node too.
import { MemoryFileSystem } from 'nori-io/memory';
import { sleep } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { blockableClock, openInMemory } from './memory-store.js';

const HOUR_MS = 3_600_000;
let clock: ReturnType<typeof blockableClock>;
let fs: MemoryFileSystem;
let db: NoriClient;
beforeEach(async () => {
  clock = blockableClock();
  fs = new MemoryFileSystem();
  db = await openInMemory({ clock, fs });
});
afterEach(() => db.close());

test('calls that are queued or wait for the disk do not time out, and the leader keeps its term', async () => {
  const { version } = await db.put('key', 'before');
  const disk = Promise.withResolvers<void>();
  fs.onOperation = () => disk.promise;
  const sent = db.put('sent', '1');
  await sleep(5);
  const queued = [db.put('queued', '1'), db.getString('key'), db.lock('lock', { timeoutMs: 5000 })] as const;
  clock.block(HOUR_MS);
  await sleep(30);
  disk.resolve();
  const [first, second, value, lock] = await Promise.all([sent, ...queued]);
  expect([first.version.term, second.version.term, value]).toEqual([version.term, version.term, 'before']);
  await lock.release();
  expect(db.stats().retries).toBe(0);
});

test('a call still times out if the disk does not respond', async () => {
  const disk = Promise.withResolvers<void>();
  fs.onOperation = () => disk.promise;
  await expect(db.put('key', '1', { timeoutMs: 150 })).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  disk.resolve();
});

test('a transaction, a snapshot and a watch outlast the work', async () => {
  await db.batch(['a', 'b'].map((key) => ({ type: 'put', key, value: '1' })));
  const watch = db.watch({ key: 'c' });
  await watch.next();
  const next = watch.next();
  await using snapshot = await db.snapshot();
  let runs = 0;
  await db.transact(async (tx) => {
    runs++;
    const a = await tx.getString('a');
    clock.block(HOUR_MS);
    await sleep(20);
    tx.put('c', `${a}${await tx.getString('b')}`);
  });
  expect([runs, await snapshot.get('c'), await db.getString('c')]).toEqual([1, undefined, '11']);
  for (let batch = (await next).value; batch.changes.length === 0; batch = (await watch.next()).value) {
    expect(batch.synced).toBe(true);
  }
});

test('locks are kept, while other keys expire on time (rule 17)', async () => {
  const locks = [await db.lock('short', { ttlMs: 1000 }), await db.lock('long')];
  for (let round = 0; round < 2; round++) {
    await db.put('session', 'old', { ttlMs: 60_000 });
    clock.block(HOUR_MS);
    expect(locks.map(({ signal }) => signal.aborted)).toEqual([false, false]);
    const [expired] = await Promise.all([db.get('session'), db.put('fresh', 'new', { ttlMs: 60_000 })]);
    expect(expired).toBeUndefined();
    expect((await db.get('fresh')).expiresAtMs).toBeGreaterThan(clock.now() + 30_000);
    expect((await db.txn({ checks: locks.map(({ check }) => check) })).ok).toBe(true);
    expect(await db.tryLock('short')).toBeUndefined();
    // After a crash, the lock must not stay for the length of the work.
    expect((await db.get('long')).expiresAtMs).toBeLessThan(clock.now() + 20_000);
  }
  for (const lock of locks) await lock.release();
  expect(await db.getMany(['short', 'long'])).toEqual([undefined, undefined]);
});

test('a lock that cannot be renewed does not hold up other calls (rule 17)', async () => {
  const lock = await db.lock('lock', { ttlMs: 60_000 });
  await db.delete('lock');
  clock.block(HOUR_MS);
  await db.put('key', '1');
  expect(lock.signal.aborted).toBe(true);
});

test('a loop of reads lets timers run', async () => {
  let hasFired = false;
  setTimeout(() => (hasFired = true));
  let reads = 0;
  for (; !hasFired; reads++) {
    await db.get('key');
    clock.block(10);
  }
  expect(reads).toBeLessThan(1000);
});
