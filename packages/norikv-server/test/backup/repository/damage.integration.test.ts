// Truncated, flipped and missing files: what readers, writers, prune and verify make of them.
import { describe, expect, test } from 'vitest';
import { MARKER } from '../../../src/backup/repository/layout.js';
import { seal } from '../../../src/backup/repository/sealed-json.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { Archive, olderThan, type RecordingStore, snapshotOf, totalBytes } from './archive.js';
import { snapshotWithTables } from './tables.js';

const [G1, G2] = [asGroupId(1), asGroupId(2)];

const DAMAGES: Readonly<Record<string, (store: RecordingStore, name: string, bytes: number) => Promise<void>>> = {
  missing: (store, name) => store.delete(name),
  empty: (store, name) => store.put(name, new Uint8Array(0)),
  truncated: async (store, name, bytes) => store.put(name, (await store.get(name, { offset: 0, bytes: bytes - 1 }))!),
  flipped: (store, name, bytes) => store.flip(name, bytes >> 1),
};

/** Six backups, with an index object and a later snapshot. */
const prepare = async (): Promise<Archive> => {
  const archive = new Archive();
  const writer = await archive.open();
  await archive.backUp(writer, async (model) => model.snapshot(G1, await snapshotWithTables(true), 300));
  await archive.backUp(writer, (model) => model.append(G1, [1200]));
  // Omitting a group starts a new base.
  await archive.backUp(writer, async (model) => model.omit(G2));
  await archive.backUp(writer, async (model) => model.snapshot(G2, await snapshotWithTables(false)));
  await archive.backUp(writer, (model) => model.snapshot(G1));
  await archive.backUp(writer, (model) => model.append(G2));
  await writer.close();
  return archive;
};

const isReadable = (archive: Archive, id: string): Promise<boolean> =>
  archive.check(id).then(
    () => true,
    (error: unknown) => {
      expect(error).toMatchObject({ code: 'BACKUP_CORRUPT' });
      return false;
    },
  );

test('verify passes a whole repository, and reads each file once', async () => {
  const archive = await prepare();
  archive.store.takeReads('');
  const report = await verifyRepository(archive.store);
  expect(report).toMatchObject({ damage: [], backups: new Array(6).fill({ isWhole: true }) });
  expect(totalBytes(archive.store.takeReads(''))).toBe(totalBytes(await archive.store.all('')));
  expect(await verifyRepository(archive.store, { id: 'b4' })).toMatchObject({ backups: [{ id: 'b4', isWhole: true }] });
});

describe.each(Object.entries(DAMAGES))('a file that is %s', (kind, damage) => {
  test('is named by verify, which agrees with readers on what is broken; the next backup is whole', async () => {
    const intact = await prepare();
    for (const { name, bytes } of await intact.store.all('')) {
      const archive = intact.on(intact.fs.kill());
      await damage(archive.store, name, bytes);
      const report = await verifyRepository(archive.store);
      for (const { id, isWhole } of report.backups) {
        expect(await isReadable(archive, id), `${name}: ${id}`).toBe(isWhole);
        expect((await verifyRepository(archive.store, { id })).backups).toMatchObject([{ isWhole }]);
      }
      const broken = report.backups.filter(({ isWhole }) => !isWhole).map(({ id }) => id);
      const affects = broken.length === 0 ? undefined : { first: broken[0], last: broken.at(-1) };
      // Nothing refers to the last manifest before a base.
      const isUnnoticed = kind === 'missing' && /^backups\/0+[26]-/.test(name);
      expect(report.damage, name).toEqual(isUnnoticed ? [] : [{ file: name, problem: expect.any(String), affects }]);

      // Only verify finds a flipped bit in an object.
      if (kind === 'flipped' && name.startsWith('objects/')) continue;
      const next = await archive.backUp(await archive.open(), (model) => model.append(G1));
      await archive.check(next.id);
      if (!name.startsWith('objects/')) expect(next.kind, name).toBe(broken.includes('b6') ? 'full' : 'incremental');
    }
  });

  test('does not stop a prune if it is a kept manifest, and a copy still repairs it', async () => {
    const archive = await prepare();
    const { name, bytes } = (await archive.store.all('backups/'))[4]!;
    const copy = await archive.store.get(name);
    await damage(archive.store, name, bytes);
    const writer = await archive.open();
    expect(archive.notices).toEqual([expect.stringContaining(`b6 is damaged: ${name}`)]);
    await archive.backUp(writer);
    expect(await writer.prune(olderThan(4000))).toMatchObject({
      removedBackups: 3,
      warnings: [expect.stringContaining(name)],
    });
    await archive.store.put(name, copy);
    expect(await archive.checkAll()).toEqual(['b4', 'b5', 'b6', 'b7']);
    await writer.prune(olderThan(7000));
    expect(await archive.checkAll()).toEqual(['b7']);
  });
});

test('verify reports every damaged object, also in a group that is already broken', async () => {
  const archive = await prepare();
  const objects = await archive.store.all('objects/');
  for (const { name } of objects) await archive.store.flip(name, 0);
  const { damage } = await verifyRepository(archive.store);
  expect(damage.map(({ file }) => file).sort()).toEqual(objects.map(({ name }) => name));
});

test('a prune keeps the older backups while an object of the latest is missing', async () => {
  const archive = await prepare();
  const { objects } = JSON.parse(
    Buffer.from((await archive.store.get((await archive.store.all('backups/'))[5]!.name))!).toString(),
  );
  await archive.store.delete(`objects/${objects[0][1]}`);
  const writer = await archive.open();
  await expect(writer.prune(olderThan(Number.POSITIVE_INFINITY))).rejects.toThrow(/latest backup in .* is damaged/);
  await archive.check('b5');
  expect(await archive.backUp(writer)).toMatchObject({ kind: 'full' });
  expect(await writer.prune(olderThan(Number.POSITIVE_INFINITY))).toMatchObject({ removedBackups: 6 });
});

test('a full backup of the same bytes replaces a damaged object', async () => {
  const archive = new Archive(1);
  const snapshot = snapshotOf(archive.rng.bytes(50));
  const backUp = async (): Promise<void> => {
    const model = archive.begin(await archive.open());
    await model.snapshot(G1, snapshot);
    await archive.commit(model);
  };
  await backUp();
  await archive.store.flip((await archive.store.all('objects/'))[0]!.name, 9);
  await backUp();
  expect(await archive.store.all('objects/')).toHaveLength(1);
  expect(await archive.checkAll()).toEqual(['b1', 'b2']);
});

test('a writer restores the marker from the manifests, for the same cluster only', async () => {
  const archive = await prepare();
  await archive.store.delete(MARKER);
  await expect(archive.open({ clusterId: 'ff' })).rejects.toMatchObject({ code: 'REPOSITORY_FOREIGN' });
  await archive.open();
  expect((await verifyRepository(archive.store)).damage).toEqual([]);
});

test.each([
  ['a damaged table', (bytes: Buffer) => bytes.fill(0xff, 60, 62), /snapshot for group 1 .*table 1/],
  ['a truncated snapshot', (bytes: Buffer) => bytes.subarray(0, -8), /it is truncated/],
  ['excess bytes', (bytes: Buffer) => Buffer.concat([bytes, bytes]), /bytes follow its last table/],
])('verify finds %s inside objects that match their hashes', async (_, spoil, problem) => {
  const archive = new Archive();
  const writer = await archive.open();
  await archive.backUp(writer, async (model) => model.snapshot(G1, spoil(await snapshotWithTables(true))));
  await archive.backUp(writer);
  await archive.backUp(writer, (model) => model.snapshot(G1));
  expect((await verifyRepository(archive.store)).damage).toMatchObject([
    { problem: expect.stringMatching(problem), affects: { first: 'b1', last: 'b2' } },
  ]);
});

test('verify and readers find a gap in a log', async () => {
  const archive = new Archive();
  const writer = await archive.open();
  for (let i = 0; i < 3; i++) await archive.backUp(writer, (model) => model.append(G1));
  const [first, , third] = await archive.store.all('backups/');
  const { sha256: _, ...fields } = JSON.parse(Buffer.from((await archive.store.get(third!.name))!).toString());
  await archive.store.put(third!.name, seal({ ...fields, parent: first!.name }));
  const problem = expect.stringMatching(/broken log for group 1 \(entry \d\.6 follows \d\.4\)/);
  expect((await verifyRepository(archive.store)).damage).toMatchObject([{ file: third!.name, problem }]);
  expect(await isReadable(archive, 'b3')).toBe(false);
});

test('verify does not take the work of a concurrent prune for damage', async () => {
  const archive = await prepare();
  const writer = await archive.open();
  archive.fs.onRead = async (path) => {
    if (!path.includes('/objects/')) return;
    archive.fs.onRead = undefined;
    await writer.prune(olderThan(6000));
  };
  expect(await verifyRepository(archive.store)).toMatchObject({ damage: [], backups: [{ id: 'b6', isWhole: true }] });
});

test.each([MARKER, 'objects/'])('a file that has grown is reported without being read: %s', async (prefix) => {
  const archive = await prepare();
  const { name } = (await archive.store.all('')).find((each) => each.name.startsWith(prefix));
  await archive.store.put(name, new Uint8Array(4_000_000));
  archive.store.takeReads('');
  expect((await verifyRepository(archive.store)).damage).toMatchObject([{ file: name }]);
  expect(totalBytes(archive.store.takeReads(''))).toBeLessThan(100_000);
});

test('one wrong read of any file during a prune breaks no kept backup', async () => {
  const intact = await prepare();
  await intact.backUp(await intact.open(), (model) => Promise.all(intact.groups.map((group) => model.snapshot(group))));
  for (const { name } of await intact.store.all('')) {
    const archive = intact.on(intact.fs.kill());
    const writer = await archive.open();
    const get = archive.store.get.bind(archive.store);
    archive.store.get = async (each, part) => {
      if (each !== name) return get(each, part);
      archive.store.get = get;
      return Uint8Array.of(1);
    };
    await writer.prune(olderThan(5000)).catch(({ code }) => expect(code).toBe('BACKUP_CORRUPT'));
    archive.store.get = get;
    expect((await archive.checkAll()).slice(-3), name).toEqual(['b5', 'b6', 'b7']);
  }
});

test("a flipped bit in the marker's format is damage, and not a newer format", async () => {
  const archive = await prepare();
  const text = Buffer.from(await archive.store.get(MARKER)).toString();
  await archive.store.put(MARKER, Buffer.from(text.replace('"format":1', '"format":3')));
  await archive.check('b6');
});

test('a writer can fall back to the newest whole backup, and build on it', async () => {
  const archive = await prepare();
  await archive.store.flip((await archive.store.all('backups/'))[4].name, 100);
  const writer = await archive.open();
  await writer.fallBack();
  expect(writer.latest.id).toBe('b4');
  await archive.check((await archive.backUp(writer, (model) => model.append(G1))).id);
});

test('a wrong read keeps the expired parent that two kept backups share', async () => {
  const archive = await prepare();
  const { store } = archive;
  const [put, get] = [store.put.bind(store), store.get.bind(store)];
  const writer = await archive.open();
  // The writer takes b7 for failed, so b8 follows b6 too.
  store.put = async (name, ...rest) => {
    await put(name, ...rest);
    if (name.startsWith('backups/')) throw new Error('no response');
  };
  await expect(archive.backUp(writer)).rejects.toThrow('no response');
  store.put = put;
  const sibling = await archive.backUp(writer);
  const { name } = (await store.all('backups/')).at(-1);
  await archive.backUp(writer, async (model) => model.omit(G2));
  store.get = async (each, part) => {
    if (each !== name) return get(each, part);
    store.get = get;
    return Uint8Array.of(1);
  };
  await writer.prune(olderThan(7000));
  await archive.check(sibling.id);
  await writer.prune(olderThan(7000));
  expect(await archive.ids()).toEqual(['b7', 'b8', 'b9']);
  await archive.check(sibling.id);
});
