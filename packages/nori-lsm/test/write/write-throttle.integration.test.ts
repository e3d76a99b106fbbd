// Slowing writes before a stall, in virtual time.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm, type TaskExecutor, WriteBatch } from '../../src/index.js';
import { WriteThrottle } from '../../src/write/write-throttle.js';
import { text } from '../support.js';

test('the throttle enforces its rate with pauses of a few milliseconds', () => {
  const clock = new VirtualClock();
  const pauses: number[] = [];
  const throttle = new WriteThrottle(clock, (pausedMs) => pauses.push(pausedMs));
  const startMs = clock.monotonic();
  throttle.setDelay(0.001);
  for (let i = 0; i < 10_000; i++) {
    throttle.charge(100);
    while (throttle.isPaused) clock.advance(1);
  }
  expect(Math.abs(clock.monotonic() - startMs - 1000)).toBeLessThan(30);
  expect(Math.max(...pauses)).toBeLessThanOrEqual(5);
});

test('a huge batch causes a bounded pause, and lifting the limit ends a pause', () => {
  const clock = new VirtualClock();
  const throttle = new WriteThrottle(clock, () => {});
  throttle.setDelay(1);
  throttle.charge(1e9);
  clock.advance(249);
  expect(throttle.isPaused).toBe(true);
  clock.advance(1);
  expect(throttle.isPaused).toBe(false);
  throttle.charge(1e9);
  throttle.setDelay(0);
  expect(throttle.isPaused).toBe(false);
});

test.each([
  ['compactions', { flush: 0.0002, compact: 0.002, export: 0 }],
  ['flushes', { flush: 0.002, compact: 0.00001, export: 0 }],
])('a writer that outruns %s is slowed instead of stalled', async (_, msPerByte) => {
  const clock = new VirtualClock();
  const fs = new MemoryFileSystem();
  const inline = inlineExecutor(fs);
  let hasCompacted = false;
  const executor: TaskExecutor = {
    ...inline,
    run: async (task) => {
      const result = await inline.run(task);
      await new Promise<void>((resolve) => clock.setTimer(result.bytesWritten * msPerByte[task.kind], resolve));
      hasCompacted ||= task.kind === 'compact';
      return result;
    },
  };
  const sizes = { memtableBytes: 65_536, tableBytes: 16_384, blockBytes: 1024 };
  const db = await Lsm.open({ dir: '/db', fs, clock, executor, wal: false, paceBackground: true, ...sizes });
  const rng = new Rng(1);
  /** Until both kinds of task have been measured, the controller has no rate to go by. */
  let stallsUnmeasured = 0;
  let [waitedMs, waitedMsMax] = [0, 0];
  for (let written = 0; written < 2500; await clock.advanceAsync(1)) {
    if (!hasCompacted) stallsUnmeasured = db.stats().stalls;
    else waitedMsMax = Math.max(waitedMsMax, waitedMs);
    waitedMs = db.stalled ? waitedMs + 1 : 0;
    if (db.stalled) continue;
    db.apply(new WriteBatch().put(rng.bytes(8), new Uint8Array(1000)));
    written++;
  }
  const { stalls, delayedMs } = db.stats();
  expect(stalls).toBe(stallsUnmeasured);
  expect(delayedMs).toBeGreaterThan(0);
  expect(waitedMsMax).toBeLessThan(100);
  const closing = db.close();
  await clock.runUntilIdleAsync();
  await closing;
});

test('close completes the writes that wait for a pause', async () => {
  const clock = new VirtualClock();
  const fs = new MemoryFileSystem();
  const inline = inlineExecutor(fs);
  const executor: TaskExecutor = {
    ...inline,
    run: async (task) => {
      const result = await inline.run(task);
      if (task.kind === 'compact') await new Promise<void>((resolve) => clock.setTimer(100, resolve));
      return result;
    },
  };
  const options = { dir: '/db', fs, memtableBytes: 16_384, l0Trigger: 2, l0Stop: 8, durability: 'os' } as const;
  const db = await Lsm.open({ ...options, clock, executor });
  const rng = new Rng(1);
  while (!db.stalled || db.stats().stalled !== undefined) {
    if (!db.stalled) void db.put(rng.bytes(8), new Uint8Array(1000));
    await clock.advanceAsync(1);
  }
  const paused = db.put('paused', 'value');
  await clock.advanceAsync(0);
  expect(db.getSync('paused')).toBeUndefined();
  const outcomes = Promise.allSettled([paused, db.close()]);
  await clock.runUntilIdleAsync();
  expect(await outcomes).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }]);
  await using reopened = await Lsm.open(options);
  expect(text(reopened.getSync('paused'))).toBe('value');
});
