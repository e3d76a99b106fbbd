// The estimate of a split's copy, against the copy of a real tree.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { noopMeter } from 'nori-observe';
import { Rng, VirtualClock } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { COPY_HOOKS } from '../../../src/adapters/storage/lsm-split-copy.js';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import { splitFiles } from '../../../src/adapters/storage/split-files.js';
import { CopyEstimate } from '../../../src/core/split/copy-estimate.js';
import { ReplicaCopier } from '../../../src/core/split/replica-copier.js';
import { sleep } from '../../../src/core/time/waiting.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import { silentLogger } from '../../../src/ports/logger.js';

const WAIT = { timeout: 60_000 };
const SLICE_MS = 2;
const rng = new Rng(1);
const related = (i) => new Rng(i >> 4).bytes(200);
const random = () => rng.bytes(200);
const keyAt = (i) => Buffer.from(`order:${String(i).padStart(8, '0')}`);

const open = async (valueAt, count, { clock = systemClock, loopBusyMs = () => 0, memtableBytes = 1 << 20 } = {}) => {
  const fs = new MemoryFileSystem();
  const sizes = { memtableBytes, blockCacheBytes: 0, compression: 'lz4', paceBackground: false };
  const storage = await LsmStorage.open(
    { ...sizes, fs, clock, meter: noopMeter, dir: '/tables', snapshotsDir: '/snapshots' },
    COPY_HOOKS,
  );
  for (let i = 0; i < count;) {
    for (const end = i + count / 4; i < end; i++) storage.stagePut(ONLY_GROUP, keyAt(i), valueAt(i), 1, i, 0);
    storage.commit();
    await storage.flush();
  }
  const files = splitFiles({ fs, clock, dir: '' }, storage, loopBusyMs);
  const hasher = await loadKeyHasher();
  const estimate = new CopyEstimate(files, hasher, clock);
  const [machine, stops] = [{}, []];
  const damage = { of: () => undefined };
  const copier = new ReplicaCopier({
    ...{ store: { damage, settledMachine: () => machine }, files, hasher, estimate, clock, logger: silentLogger },
    wantedGroups: () => (stops.length === 0 ? 24 : undefined),
    isSealed: () => false,
    onNoRoom: () => stops.push(copier.copy?.tree.copiedShare),
  });
  onTestFinished(() => copier.close().then(() => storage.close()));
  return { fs, storage, files, estimate, damage, copier, stops };
};

test.each([
  ['related', related],
  ['equal', () => new Uint8Array(200)],
  ['equal and then random', (i) => (i < 7500 ? new Uint8Array(200) : random())],
])('a copy of %s values takes 0.6 to 1 times the room that it asks for', async (_, valueAt) => {
  const { estimate, copier } = await open(valueAt, 15_000);
  copier.wake();
  await expect.poll(() => copier.copy?.tree.isComplete, WAIT).toBe(true);
  await copier.copy.tree.store([[ONLY_GROUP, Uint8Array.of(1)]]);
  expect(copier.copy.tree.writtenBytes / estimate.roomBytes).toSatisfy((ratio) => ratio > 0.6 && ratio <= 1);
});

test('a copy that outgrows its estimate stops early, and the next waits for more room', async () => {
  const { fs, files, copier, stops } = await open(random, 80_000);
  files.sampleCopy = async () => [0.25];
  fs.capacityBytes = 28e6;
  expect(await copier.lackOfRoom()).toBeUndefined();
  copier.wake();
  await expect.poll(() => stops.length, WAIT).toBe(1);
  expect(stops[0]).toBeLessThan(0.5);
  await copier.close();
  await files.removeCopy();
  expect(await copier.lackOfRoom()).toContain('enlarge the disk');
  fs.capacityBytes = 45e6;
  expect(await copier.lackOfRoom()).toBeUndefined();
});

test('the copy outruns rising keys on a saturated event loop', async () => {
  // In real time, the machine's load would decide how many writes fit into each pause.
  const clock = new VirtualClock();
  let ticking = setImmediate(function tick() {
    clock.advance(1);
    ticking = setImmediate(tick);
  });
  onTestFinished(() => clearImmediate(ticking));
  let readings = 0;
  const loopBusyMs = () => clock.monotonic() + SLICE_MS * readings++;
  // The writer ignores stalls, so all its keys must fit into a memtable.
  const options = { clock, loopBusyMs, memtableBytes: 32 << 20 };
  const { storage, copier } = await open(() => Uint8Array.of(1), 40_000, options);
  copier.wake();
  while (copier.copy === undefined) await sleep(clock, 1);
  for (let i = 40_000; !copier.copy.tree.isComplete; await sleep(clock, 1)) {
    expect(i).toBeLessThan(200_000);
    for (const end = i + 300; i < end; i++) storage.stagePut(ONLY_GROUP, keyAt(i), Uint8Array.of(1), 1, i, 0);
    storage.commit();
  }
});

test('no copy begins while the replica has a corrupt table', async () => {
  const { copier, damage } = await open(random, 100);
  damage.of = () => ({ file: '7.sst' });
  copier.wake();
  await expect.poll(() => copier.failure || copier.copy?.groupCount, WAIT).toBeTruthy();
  expect(copier.failure).toContain('7.sst');
  damage.of = () => undefined;
  await expect.poll(() => copier.copy?.tree.isComplete, WAIT).toBe(true);
});

test('slow sampling delays the copy, but not a survey', async () => {
  const { fs, files, copier, stops } = await open(random, 4000);
  let endSampling = () => {};
  files.sampleCopy = () => new Promise((resolve) => (endSampling = () => resolve([1])));
  fs.capacityBytes = 1.5e6;
  copier.wake();
  const surveyed = await Promise.race([copier.lackOfRoom(), sleep(systemClock, 2000).then(() => 'no response')]);
  endSampling();
  expect(surveyed).toBeUndefined();
  await expect.poll(() => stops, WAIT).toEqual([undefined]);
});
