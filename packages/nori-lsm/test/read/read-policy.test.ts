import { nodeFileSystem } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { defaultReadLimit, readQueueFor } from '../../src/fs/read-queue.js';
import { ReadPolicy, waitOf } from '../../src/read/read-policy.js';

const CACHED_MS = 0.003;

const times = (count: number, durationMs: number): number[] => new Array<number>(count).fill(durationMs);
const cached = (count: number): number[] => times(count, CACHED_MS);

const record = (policy: ReadPolicy, durationsMs: readonly number[], inFlight = 0): ReadPolicy => {
  for (const durationMs of durationsMs) policy.blocked(durationMs, 0, inFlight, false);
  return policy;
};

/** The furthest state that `rounds` repetitions of blocking reads with these durations ever lead to. */
const verdictOf = (durationsMs: readonly number[], rounds: number, bytes = 4096): string => {
  const policy = new ReadPolicy();
  let verdict = 'blocks';
  for (let round = 0; round < rounds; round++) {
    for (const durationMs of durationsMs) {
      record(policy, [waitOf(durationMs, bytes)]);
      if (policy.isSlow) return 'slow';
      if (policy.defers) verdict = 'overlaps';
    }
  }
  return verdict;
};

test('the mean wait decides, however page cache hits and device reads are mixed', () => {
  expect(verdictOf([1], 10)).toBe('slow');
  expect(verdictOf([0.4], 200)).toBe('slow');
  expect(verdictOf([...cached(4), 1], 20)).toBe('slow');
  expect(verdictOf([0.1], 200)).toBe('overlaps');
  expect(verdictOf([0.06], 1000)).toBe('overlaps');
  expect(verdictOf([CACHED_MS, 0.15], 200)).toBe('overlaps');
  expect(verdictOf([...cached(9), 0.2], 1000)).toBe('blocks');
  expect(verdictOf([...cached(99), 1], 100)).toBe('blocks');
});

test('a process that is descheduled during some reads keeps blocking', () => {
  expect(verdictOf([5000, 40, 40, ...cached(200)], 50)).toBe('blocks');
});

test('a fast device does not count as slow when many of its reads then wait for a core', () => {
  expect(verdictOf([0.06, 3, 0.09, CACHED_MS, 2, 0.05], 1000)).toBe('overlaps');
  expect(verdictOf([0.06, 1, 1, 1, CACHED_MS], 10)).toBe('slow');
});

test('a device that was fast outlasts a burst of slow reads, but not a lasting slowdown', () => {
  expect(verdictOf([...times(1000, 0.06), ...times(50, 3)], 10)).toBe('overlaps');
  expect(verdictOf([...times(1000, 0.06), ...times(100, 3)], 1)).toBe('slow');
});

test('reads overlap only once the speed of the device is known', () => {
  const policy = record(new ReadPolicy(), [...times(20, 0.035), ...times(27, 1)]);
  expect(policy.defers).toBe(false);
  expect(record(policy, [1]).isSlow).toBe(true);
});

test('probes that queue behind overlapping reads neither make the device slow nor outweigh many hits', () => {
  const policy = record(record(new ReadPolicy(), times(200, 0.1)), times(500, 2), 30);
  expect([policy.defers, policy.isSlow]).toEqual([true, false]);
  for (let i = 0; i < 12; i++) record(policy, [2, ...cached(4)], 30);
  expect(policy.defers).toBe(false);
});

test('misses that warming is about to end count only on a slow device', () => {
  const defersAt = (durationMs: number): boolean => {
    const policy = new ReadPolicy();
    for (let i = 0; i < 1000; i++) policy.blocked(durationMs, 0, 0, true);
    return policy.defers;
  };
  expect([defersAt(0.1), defersAt(1)]).toEqual([false, true]);
});

test('large reads from the page cache keep blocking', () => {
  expect(verdictOf([0.4], 1000, 1 << 20)).toBe('blocks');
});

test('a few fast probes do not end the slow state, and many do', () => {
  const policy = record(new ReadPolicy(), times(10_000, 1));
  expect(record(policy, cached(50)).isSlow).toBe(true);
  expect(record(policy, cached(200)).defers).toBe(false);
});

test('the pause after a probe is 50 times its excess, and at most 5 seconds', () => {
  const pauseMs = (durationMs: number): number => record(new ReadPolicy(), [durationMs]).probeAtMs;
  expect([pauseMs(1.04), pauseMs(60_000)]).toEqual([50, 5000]);
  expect(pauseMs(CACHED_MS)).toBeLessThan(0);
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
