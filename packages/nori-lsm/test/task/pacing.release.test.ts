// Pacing of flushes and compactions.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm, type Task, type TaskExecutor, workerExecutor } from '../../src/index.js';
import { DutyCycle, PACED, PaceController, type Pressure } from '../../src/task/pacing.js';
import { TestClock } from '../support.js';

const calm: Pressure = { filled: 0, sealed: 1, l0Runs: 0, l0Trigger: 8, l0Slowdown: 12, isAwaited: false };

const sharesAt = (pressure: Partial<Pressure>): { flush: number; compact: number } => {
  const pace = new PaceController();
  pace.set({ ...calm, ...pressure });
  return { flush: pace.shares[PACED.flush]!, compact: pace.shares[PACED.compact]! };
};

test('the flush duty cycle rises as the memtable fills and reaches 100% before a stall', () => {
  expect(sharesAt({}).flush).toBe(20);
  expect(sharesAt({ filled: 0.2 }).flush).toBe(20);
  expect(sharesAt({ filled: 0.6 }).flush).toBe(60);
  expect(sharesAt({ filled: 1 }).flush).toBe(100);
  // A memtable may be overfilled by its last write.
  expect(sharesAt({ filled: 1.5 }).flush).toBe(100);
  expect(sharesAt({ sealed: 2 }).flush).toBe(100);
  expect(sharesAt({ isAwaited: true }).flush).toBe(100);
});

test('the compaction duty cycle rises with the L0 runs and reaches 100% before writes are slowed', () => {
  expect(sharesAt({}).compact).toBe(25);
  expect(sharesAt({ l0Runs: 8 }).compact).toBe(25);
  expect(sharesAt({ l0Runs: 10 }).compact).toBe(63);
  expect(sharesAt({ l0Runs: 12 }).compact).toBe(100);
  expect(sharesAt({ l0Runs: 20 }).compact).toBe(100);
  expect(sharesAt({ l0Trigger: 12, l0Runs: 3 }).compact).toBe(100);
});

/** Works for `stepCount` steps of `stepMs` and returns the fraction of time spent working. */
const workedShare = (shares: Int32Array, stepMs: number, stepCount: number): number => {
  let nowMs = 0;
  const rests = new DutyCycle(shares, 0, { monotonic: () => nowMs, wait: () => undefined });
  for (let step = 0; step < stepCount; step++) {
    nowMs += stepMs;
    for (let dueMs = rests.dueMs(); dueMs > 0; dueMs = rests.dueMs()) nowMs += dueMs;
  }
  return (stepMs * stepCount) / nowMs;
};

test.each([10, 25, 50, 80, 100])(
  'a task with a duty cycle of %i percent works for that share of the time',
  (percent) => {
    expect(workedShare(new Int32Array([percent]), 1, 10_000)).toBeCloseTo(percent / 100, 2);
    expect(workedShare(new Int32Array([percent]), 10, 1000)).toBeCloseTo(percent / 100, 2);
  },
);

test('a pause ends when the duty cycle rises, and time spent descheduled causes no pause', () => {
  let nowMs = 0;
  const shares = new Int32Array([10]);
  const rests = new DutyCycle(shares, 0, { monotonic: () => nowMs, wait: () => undefined });
  nowMs += 10;
  expect(rests.dueMs()).toBe(50);
  nowMs += 20;
  shares[0] = 50;
  expect(rests.dueMs()).toBe(0);
  nowMs += 3;
  expect(rests.dueMs()).toBe(0);
  nowMs += 1000;
  let restedMs = 0;
  for (let dueMs = rests.dueMs(); dueMs > 0; dueMs = rests.dueMs()) {
    nowMs += dueMs;
    restedMs += dueMs;
  }
  expect(restedMs).toBeLessThan(50);
});

test('automatic tasks are paced, and manual compactions are not', async () => {
  const fs = new MemoryFileSystem();
  const tasks: Task[] = [];
  const inline = inlineExecutor(fs);
  const executor: TaskExecutor = {
    ...inline,
    run: (task) => {
      tasks.push(task);
      return inline.run(task);
    },
  };
  const options = { dir: '/db', fs, executor, memtableBytes: 16 * 1024, l0Trigger: 2 };
  const fill = async (db: Lsm): Promise<void> => {
    for (let i = 0; i < 3000; i++) await db.put(`key${i % 500}`, 'v'.repeat(50), { durability: 'os' });
    await db.flush();
  };
  const paced = await Lsm.open({ ...options, paceBackground: true });
  await fill(paced);
  await paced.put('key0', 'again');
  await paced.compact();
  await paced.close();
  const kinds = new Set(tasks.map((task) => task.kind + (task.kind !== 'export' && task.shares ? ' paced' : '')));
  expect(kinds).toEqual(new Set(['flush paced', 'compact paced', 'compact']));
  tasks.length = 0;
  const plain = await Lsm.open(options);
  await fill(plain);
  await plain.close();
  expect(tasks.some((task) => task.kind !== 'export' && task.shares !== undefined)).toBe(false);
});

test('an awaited flush is not paced', async () => {
  const fs = new MemoryFileSystem();
  let shares: Int32Array | undefined;
  let duringFlush = 0;
  const inline = inlineExecutor(fs);
  const executor: TaskExecutor = {
    ...inline,
    run: async (task) => {
      if (task.kind === 'flush') {
        shares = task.shares;
        // Let the caller of flush() begin to wait.
        await new Promise((resolve) => setImmediate(resolve));
        duringFlush = shares![PACED.flush]!;
      }
      return inline.run(task);
    },
  };
  const db = await Lsm.open({ dir: '/db', fs, executor, paceBackground: true });
  await db.put('a', '1');
  await db.flush();
  expect(duringFlush).toBe(100);
  expect(shares![PACED.flush]).toBe(20);
  await db.close();
});

test('a backlog in L0 speeds up compactions only while writes continue or are stalled', async () => {
  const fs = new MemoryFileSystem();
  const clock = new TestClock();
  clock.monotonic = () => clock.nowMs;
  const inline = inlineExecutor(fs);
  const percents: number[] = [];
  let flushMs = 0;
  let shares: Int32Array | undefined;
  const executor: TaskExecutor = {
    ...inline,
    run: (task) => {
      if (task.kind === 'flush') shares = task.shares;
      clock.nowMs += flushMs;
      return inline.run(task);
    },
  };
  const shape = { autoCompact: false, memtableBytes: 16 * 1024, l0Trigger: 1, l0Stop: 4 };
  const db = await Lsm.open({ dir: '/db', fs, clock, executor, paceBackground: true, ...shape });
  for (flushMs of [0, 0, 5000, 5000]) {
    await db.put('a', 'v'.repeat(2000));
    await db.flush();
    percents.push(shares![PACED.compact]!);
  }
  await db.close();
  expect(percents).toEqual([25, 100, 25, 100]);
});

test('a paced worker thread finishes its tasks', { timeout: 60_000 }, async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-pace-'));
  const options = { memtableBytes: 256 * 1024, l0Trigger: 2, l0Stop: 4, paceBackground: true };
  const db = await Lsm.open({ dir, ...options, executor: workerExecutor() });
  for (let i = 0; i < 20_000; i++) await db.put(`key${i % 1000}`, `${i}`.padEnd(100), { durability: 'os' });
  await db.flush();
  for (let i = 19_000; i < 20_000; i++) {
    expect(Buffer.from((await db.get(`key${i % 1000}`))!).toString()).toBe(`${i}`.padEnd(100));
  }
  await db.close();
  await rm(dir, { recursive: true });
});
