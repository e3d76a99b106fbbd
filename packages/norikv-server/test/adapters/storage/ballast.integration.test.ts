// On a full disk with a ballast, writes in flight complete, reads continue and the node can stop. New writes are
// refused until the ballast is restored.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import { type Fixture, get, openFixture, put } from '../../core/fixture.js';

const BALLAST_BYTES = 1024 * 1024;
const BALLAST = '/data/ballast';

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

const usedBytes = async (fs: MemoryFileSystem): Promise<number> => {
  const before = fs.capacityBytes;
  fs.capacityBytes = 2 ** 40;
  const free = await fs.freeBytes('/data');
  fs.capacityBytes = before;
  return 2 ** 40 - free;
};

/** A store with its ballast, on a disk that has no more space. */
const openOnFullDisk = async (fs = new MemoryFileSystem({ capacityBytes: 64 * 1024 * 1024 })) => {
  fixture = await openFixture({ fs, memtableBytes: 8 * 1024 * 1024, ballastBytes: BALLAST_BYTES });
  await put(fixture.node, 'before', 'v');
  await expect.poll(async () => (await fs.stat(BALLAST))?.sizeBytes, { timeout: 10_000 }).toBe(BALLAST_BYTES);
  fs.capacityBytes = await usedBytes(fs);
  return { ...fixture, fs };
};

/** Writes until the disk is full. Resolves with the acknowledged values. */
const fill = async ({ node, store }: Fixture): Promise<Map<string, string>> => {
  const acknowledged = new Map<string, string>();
  for (let i = 0; store.refusal === undefined; i++) {
    const value = `${i}/`.padEnd(30_000, 'x');
    await put(node, `key ${i}`, value);
    acknowledged.set(`key ${i}`, value);
    if (i > 1000) throw new Error('The disk never became full');
  }
  return acknowledged;
};

test('the write that fills the disk uses the ballast space, and the next one is refused', async () => {
  const { node, fs, store } = await openOnFullDisk();
  const acknowledged = await fill(fixture!);
  expect(acknowledged.size).toBeGreaterThan(0);
  expect(await fs.stat(BALLAST)).toBeUndefined();
  expect(store.refusal).toContain('full');
  await expect(put(node, 'later', 'v')).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  for (const [key, value] of acknowledged) expect((await get(node, key))?.value).toBe(value);
  // A group that has not been used yet.
  expect(await get(node, 'never written')).toBeUndefined();
});

test('writes resume only when the ballast has been recreated', async () => {
  const { node, fs, store } = await openOnFullDisk();
  await fill(fixture!);
  // Room for writes, but not for the ballast.
  fs.capacityBytes += BALLAST_BYTES / 8;
  await new Promise((resolve) => setTimeout(resolve, 1500));
  expect(await fs.stat(BALLAST)).toBeUndefined();
  await expect(put(node, 'later', 'v')).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  fs.capacityBytes += 4 * BALLAST_BYTES;
  await expect.poll(() => store.refusal, { timeout: 10_000 }).toBeUndefined();
  expect((await fs.stat(BALLAST))?.sizeBytes).toBe(BALLAST_BYTES);
  await put(node, 'later', 'v');
}, 20_000);

test('a node with a full disk restarts with all acknowledged writes', async () => {
  const { fs, store } = await openOnFullDisk();
  const acknowledged = await fill(fixture!);
  await store.close({ flush: true });
  fs.capacityBytes += 8 * BALLAST_BYTES;
  fixture = await openFixture({ fs, memtableBytes: 8 * 1024 * 1024, ballastBytes: BALLAST_BYTES });
  for (const [key, value] of acknowledged) expect((await get(fixture.node, key))?.value).toBe(value);
  await put(fixture.node, 'later', 'v');
});

test('a small disk gets a smaller ballast, and a size of 0 creates none', async () => {
  const fs = new MemoryFileSystem({ capacityBytes: 4 * 1024 * 1024 });
  fixture = await openFixture({ fs, ballastBytes: BALLAST_BYTES });
  await expect.poll(async () => (await fs.stat(BALLAST))?.sizeBytes ?? 0, { timeout: 10_000 }).toBeGreaterThan(0);
  expect((await fs.stat(BALLAST))?.sizeBytes).toBeLessThan(BALLAST_BYTES / 2);
  await fixture.store.close({ flush: false });
  fixture = await openFixture({ fs, ballastBytes: 0 });
  expect(await fs.stat(BALLAST)).toBeUndefined();
});

test('an undersized ballast is recreated, and a large enough one is kept', async () => {
  const fs = new MemoryFileSystem({ capacityBytes: 64 * 1024 * 1024 });
  fixture = await openFixture({ fs, ballastBytes: BALLAST_BYTES / 4 });
  await expect.poll(async () => (await fs.stat(BALLAST))?.sizeBytes, { timeout: 10_000 }).toBe(BALLAST_BYTES / 4);
  await fixture.store.close({ flush: false });
  fixture = await openFixture({ fs, ballastBytes: BALLAST_BYTES });
  await expect.poll(async () => (await fs.stat(BALLAST))?.sizeBytes, { timeout: 10_000 }).toBe(BALLAST_BYTES);
  await fixture.store.close({ flush: false });
  fixture = await openFixture({ fs, ballastBytes: BALLAST_BYTES });
  expect((await fs.stat(BALLAST))?.sizeBytes).toBe(BALLAST_BYTES);
});
