import { nodeFileSystem } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { defaultReadLimit, readQueueFor } from '../../src/fs/read-queue.js';
import { DiskSpeed } from '../../src/read/disk-speed.js';

const CACHED_MS = 0.003;

/** Records `rounds` repetitions of reads with these durations. Returns whether the disk ever counted as slow. */
const isEverSlow = (durationsMs: readonly number[], rounds: number, bytes = 4096): boolean => {
  const speed = new DiskSpeed();
  for (let round = 0; round < rounds; round++) {
    for (const durationMs of durationsMs) {
      speed.record(0, durationMs, bytes);
      if (speed.isSlow) return true;
    }
  }
  return false;
};

const cached = (count: number): number[] => new Array<number>(count).fill(CACHED_MS);

test('the mean duration decides, however page cache hits and device reads are mixed', () => {
  expect(isEverSlow([1], 10)).toBe(true);
  expect(isEverSlow([0.4], 200)).toBe(true);
  expect(isEverSlow([...cached(4), 1], 20)).toBe(true);
  expect(isEverSlow([...cached(9), 0.2], 1000)).toBe(false);
  expect(isEverSlow([...cached(99), 1], 100)).toBe(false);
});

test('a process that is descheduled during some reads does not make the disk slow', () => {
  expect(isEverSlow([5000, 40, 40, ...cached(200)], 50)).toBe(false);
});

test('a fast device does not count as slow when many of its reads then wait for a core', () => {
  expect(isEverSlow([0.06, 3, 0.09, CACHED_MS, 2, 0.05], 1000)).toBe(false);
  expect(isEverSlow([0.06, 1, 1, 1, CACHED_MS], 10)).toBe(true);
});

test('a device that was fast outlasts a burst of slow reads, but not a lasting slowdown', () => {
  const fast = new Array<number>(1000).fill(0.06);
  expect(isEverSlow([...fast, ...new Array<number>(50).fill(3)], 10)).toBe(false);
  expect(isEverSlow([...fast, ...new Array<number>(100).fill(3)], 1)).toBe(true);
});

test('large reads from the page cache do not make the disk slow', () => {
  expect(isEverSlow([0.4], 1000, 1 << 20)).toBe(false);
});

test('a few fast probes do not end the slow state, and many do', () => {
  const speed = new DiskSpeed();
  for (let i = 0; i < 10_000; i++) speed.record(0, 1, 4096);
  for (let i = 0; i < 50; i++) speed.record(0, CACHED_MS, 4096);
  expect(speed.isSlow).toBe(true);
  for (let i = 0; i < 150; i++) speed.record(0, CACHED_MS, 4096);
  expect(speed.isSlow).toBe(false);
});

test('the pause after a probe is 200 times its duration, and at most 5 seconds', () => {
  const speed = new DiskSpeed();
  for (let i = 0; i < 10; i++) speed.record(9, 10, 4096);
  expect(speed.probeAtMs).toBe(210);
  speed.record(0, 60_000, 4096);
  expect(speed.probeAtMs).toBe(65_000);
});

test('the default read limit leaves pool threads free', () => {
  const sizes = [undefined, '1', '2', '8', '16', '64', '5000', '0', 'many'];
  expect(sizes.map(defaultReadLimit)).toEqual([3, 1, 1, 6, 12, 60, 1020, 1, 1]);
});

test('only databases on the real file system with the default limit share a read queue', () => {
  const memory = new MemoryFileSystem();
  expect(readQueueFor(nodeFileSystem, undefined)).toBe(readQueueFor(nodeFileSystem, undefined));
  expect(readQueueFor(nodeFileSystem, 3)).not.toBe(readQueueFor(nodeFileSystem, undefined));
  expect(readQueueFor(memory, undefined)).not.toBe(readQueueFor(memory, undefined));
});
