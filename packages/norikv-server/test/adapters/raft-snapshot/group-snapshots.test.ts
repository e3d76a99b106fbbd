// Transfers of a group's tables: in parts that are deleted once received, or all at once for older nodes.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, Lsm, WriteBatch } from 'nori-lsm';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { GroupSnapshots } from '../../../src/adapters/raft-snapshot/group-snapshots.js';
import { SnapshotExport } from '../../../src/adapters/raft-snapshot/snapshot-export.js';
import { LsmEffects } from '../../../src/adapters/storage/lsm-effects.js';
import { LsmExpiryIndex } from '../../../src/adapters/storage/lsm-expiry-index.js';
import { LsmIntegrity } from '../../../src/adapters/storage/lsm-integrity.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';

const GROUP = asGroupId(7);
const PREFIX = Uint8Array.of(0, GROUP);
const keyOf = (i: number): Uint8Array => Uint8Array.of(0, GROUP, i >>> 8, i & 0xff);

const openAt = async (dir: string, fs = new MemoryFileSystem()) => {
  const lsm = await Lsm.open({
    dir: `${dir}/db`,
    fs,
    wal: false,
    memtableBytes: 64 * 1024,
    executor: inlineExecutor(fs),
  });
  const effects = new LsmEffects(lsm, new WriteBatch());
  const expiryIndex = new LsmExpiryIndex(lsm, new WriteBatch(), systemClock);
  const integrity = new LsmIntegrity(lsm, systemClock, [], effects, expiryIndex);
  return {
    fs,
    lsm,
    copies: new GroupSnapshots({
      lsm,
      integrity,
      effects,
      expiryIndex,
      fs,
      clock: systemClock,
      dir: `${dir}/copies`,
      compression: 'none',
    }),
  };
};

/** 300 keys of random kilobytes, and others around them. */
const filled = async () => {
  const opened = await openAt('/a');
  const rng = new Rng(1);
  for (let i = 0; i < 300; i++) {
    await opened.lsm.put(keyOf(i), rng.bytes(1000));
    await opened.lsm.put(Uint8Array.of(0, GROUP + 1, i & 0xff), 'of another group');
  }
  await opened.lsm.compact();
  return opened;
};

const read = async (chunks: AsyncIterable<Uint8Array>): Promise<Buffer> => {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
};

const tablesIn = async (fs: MemoryFileSystem, dir: string): Promise<number> => {
  let count = 0;
  for (const name of await fs.readdir(dir)) count += (await fs.readdir(`${dir}/${name}`)).length;
  return count;
};

const entriesOf = (lsm: Lsm) => {
  const entries = [];
  const cursor = lsm.cursor({ prefix: PREFIX, showExpired: true });
  for (; cursor.valid; cursor.next()) entries.push([cursor.key, Buffer.from(cursor.value), cursor.expiresAtMs]);
  cursor.close();
  return entries;
};

/** Directories are emptied in the background. */
const settled = () => new Promise((resolve) => setTimeout(resolve, 20));

test('a snapshot arrives complete, from any resume offset', async () => {
  const from = await filled();
  const group = {
    lsm: from.lsm,
    fs: from.fs,
    dirs: from.copies,
    prefix: PREFIX,
    partBytes: 50_000,
    approximateBytes: 0,
  };
  const copy = new SnapshotExport(group);
  // Not part of the snapshot.
  await from.lsm.put(keyOf(5), 'later');
  const bytes = await read(copy.read(0));
  expect(bytes.length).toBeGreaterThan(300_000);
  for (const offset of [1, 4, 13, 100_000, bytes.length - 3]) {
    expect((await read(copy.read(offset))).equals(bytes.subarray(offset))).toBe(true);
  }
  copy.release();
  await settled();
  expect(await tablesIn(from.fs, '/a/copies')).toBe(0);

  const to = await openAt('/b');
  await to.lsm.put(keyOf(999), 'was here');
  const received = await to.copies.receive(
    GROUP,
    (async function* () {
      for (let at = 0; at < bytes.length; at += 70_001) yield bytes.subarray(at, at + 70_001);
    })(),
  );
  await received.install(Uint8Array.of(1));
  const found = Array.from(to.lsm.scanSync());
  expect(found).toHaveLength(300);
  expect(found.every(([, value]) => value.length === 1000)).toBe(true);
  expect(await tablesIn(to.fs, '/b/copies')).toBe(0);
  await Promise.all([from.lsm.close(), to.lsm.close()]);
});

test('a snapshot from memory writes no file, and has the unflushed and the expired keys (rule 34)', async () => {
  const { fs, lsm, copies } = await filled();
  await lsm.put(keyOf(0), 'expired', { ttlMs: 1 });
  await settled();
  for (let i = 1; i < 200; i++) await lsm.delete(keyOf(i));
  const { mutations } = fs.stats();
  const inMemory = { staysInMemory: () => true, compression: 'lz4', clock: systemClock, partBytes: 70_000 };
  const copy = new SnapshotExport({ lsm, fs, dirs: copies, prefix: PREFIX, approximateBytes: 0, ...inMemory });
  const expected = entriesOf(lsm);
  await lsm.put(keyOf(250), 'later');
  const to = await openAt('/b');
  await (await to.copies.receive(GROUP, copy.read(0))).install(Uint8Array.of(1));
  copy.release();
  expect(fs.stats().mutations).toBe(mutations);
  expect(expected).toHaveLength(101);
  expect(entriesOf(to.lsm)).toEqual(expected);
  await Promise.all([lsm.close(), to.lsm.close()]);
});

test('a snapshot from memory fails if the storage closes, and does not end early', async () => {
  const { fs, lsm, copies } = await filled();
  const clock = { nextTurn: (resume) => void lsm.close().then(resume) };
  const inMemory = { staysInMemory: () => true, compression: 'none', clock };
  const copy = new SnapshotExport({ lsm, fs, dirs: copies, prefix: PREFIX, approximateBytes: 0, ...inMemory });
  await expect(read(copy.read(0))).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  copy.release();
});

test('a snapshot in parts uses disk space only for the parts in flight', async () => {
  const { fs, lsm, copies } = await filled();
  const copy = new SnapshotExport(
    { lsm, fs, dirs: copies, prefix: PREFIX, partBytes: 50_000, approximateBytes: 0 },
    true,
  );
  let offset = 0;
  let most = 0;
  for await (const chunk of copy.read(0)) {
    offset += chunk.length;
    copy.passed(offset);
    await settled();
    most = Math.max(most, await tablesIn(fs, '/a/copies'));
  }
  expect(offset).toBeGreaterThan(300_000);
  expect(most).toBeGreaterThan(0);
  expect(most).toBeLessThanOrEqual(4);
  copy.release();
  await settled();
  expect(await tablesIn(fs, '/a/copies')).toBe(0);
  await lsm.close();
});

test('a snapshot that does not fit on the disk is refused before it is written', async () => {
  const from = await filled();
  const bytes = await read(from.copies.export(GROUP).read(0));
  const to = await openAt('/b', new MemoryFileSystem({ capacityBytes: 330_000 }));
  const chunks = (async function* () {
    yield bytes.subarray(0, 100);
    throw new Error('more was wanted');
  })();
  await expect(to.copies.receive(GROUP, chunks)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  await Promise.all([from.lsm.close(), to.lsm.close()]);
});
