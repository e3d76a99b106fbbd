// Requests whose keys must be read from a device that takes 100 µs for each read.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { Device, SSD_MS } from '../../../../nori-lsm/test/device-support.js';
import { type Fixture, get, HeldClock, openFixture, put, remove } from '../fixture.js';
import { check, putOf, transact, valuesOf } from '../txns.js';

const CALLERS = 32;
const KEYS = 400;
/** Fills a block, so that each key needs a read of its own. */
const PADDING = '.'.repeat(4096);

type Request = (node: Fixture['node'], key: string) => Promise<unknown>;

const REQUESTS: Record<string, Request> = {
  gets: async (node, key) => expect((await get(node, key))?.value).toBe(key + PADDING),
  deletes: async (node, key) => expect((await remove(node, key)).existed).toBe(true),
  conditions: (node, key) => expect(put(node, key, 'new', { ifAbsent: true })).rejects.toThrow(),
  'read-only transactions': async (node, key) =>
    expect(valuesOf(await transact(node, { reads: [key] }))).toEqual([key + PADDING]),
  transactions: (node, key) => transact(node, { checks: [check(key, 'present')], writes: [putOf(key, 'new')] }),
};

test.each(Object.entries(REQUESTS))('concurrent %s overlap their reads', async (_, request) => {
  const device = new Device(SSD_MS);
  const memory = new MemoryFileSystem();
  memory.onRead = () => new Promise((resolve) => setImmediate(resolve));
  const clock = new HeldClock();
  clock.monotonic = () => device.nowMs;
  const { node, store } = await openFixture({
    ...{ fs: device.below(memory), clock, blockCacheBytes: 0, memtableBytes: 16 * 1024 * 1024 },
    tableReads: { diskReads: 'auto', concurrentReadsMax: 64 },
  });
  onTestFinished(() => store.close({ flush: false }));
  const keys = Array.from({ length: KEYS }, (_, i) => `{tag}${i}`);
  await Promise.all(keys.map((key) => put(node, key, key + PADDING)));
  await node.flush();
  device.reset();
  const call = async (): Promise<void> => {
    while (keys.length > 0) await request(node, keys.pop()!);
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  expect(device.inFlightMax).toBeGreaterThanOrEqual(CALLERS / 2);
  expect(device.blocking).toBeLessThan(KEYS / 2);
});
