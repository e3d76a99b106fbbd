// Writes are refused only during a stall that cannot end, whatever other background work has failed.
import { systemClock as clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, LsmError } from 'nori-lsm';
import { noopMeter as meter } from 'nori-observe';
import { Rng } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { COPY_HOOKS } from '../../../src/adapters/storage/lsm-split-copy.js';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';

/** More than L0 can hold. */
const RUNS_MAX = 100;
const rng = new Rng(1);

const put = (storage, bytes) => {
  storage.stagePut(ONLY_GROUP, Uint8Array.of(1), new Uint8Array(1), 1, 1, 0);
  storage.stagePut(ONLY_GROUP, rng.bytes(8), new Uint8Array(bytes), 1, 1, 0);
  storage.commit();
};

const open = async (failingKind) => {
  const fs = new MemoryFileSystem();
  const inline = inlineExecutor(fs);
  const tasks = [];
  const run = async (task) => {
    tasks.push(task.kind);
    if (task.kind === failingKind) throw new LsmError('LSM_IO_FAILED', 'too many files are open');
    return inline.run(task);
  };
  const sizes = { memtableBytes: 1 << 20, blockCacheBytes: 0, paceBackground: false };
  const storage = await LsmStorage.open(
    { ...sizes, fs, clock, meter, dir: '/tables', snapshotsDir: '/snapshots', executor: { ...inline, run } },
    COPY_HOOKS,
  );
  onTestFinished(() => storage.close());
  const flushPut = () => {
    put(storage, 1);
    return storage.flush();
  };
  return { storage, flushPut, tasks };
};

test('a failing compaction refuses writes when L0 is full, but not while they wait for a flush', async () => {
  const { storage, flushPut, tasks } = await open('compact');
  for (let i = 0; i < RUNS_MAX && !storage.hasBacklog; i++) await flushPut();
  await expect.poll(() => tasks).toContain('compact');
  for (let i = 0; i < RUNS_MAX && !storage.stalled; i++) put(storage, 300_000);
  expect([storage.stalled, storage.refusal]).toEqual([true, undefined]);
  await storage.flush();
  for (let i = 0; i < RUNS_MAX && !storage.stalled; i++) await flushPut();
  expect(storage.refusal).toContain('too many files');
});

test('a failing flush refuses writes when the memtables are full', async () => {
  const { storage, flushPut } = await open('flush');
  await expect(flushPut()).rejects.toThrow('too many files');
  expect(storage.refusal).toBeUndefined();
  await expect(flushPut()).rejects.toThrow('too many files');
  expect(storage.refusal).toContain('too many files');
});
