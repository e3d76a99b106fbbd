import { crc32c } from 'nori-io';
import { describe, expect, test } from 'vitest';
import { MARKER } from '../../../src/backup/repository/layout.js';
import { putObject } from '../../../src/backup/repository/objects.js';
import { resolveChains, writeIndexes } from '../../../src/backup/repository/piece-index.js';
import { previewPrune } from '../../../src/backup/repository/prune.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { seal } from '../../../src/backup/repository/sealed-json.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { Archive, CLUSTER_ID, chunksOf, collect, DIR, olderThan, snapshotOf, totalBytes } from './archive.js';

const [G1, G2, G3] = [asGroupId(1), asGroupId(2), asGroupId(3)];
const MIB = 2 ** 20;
const failure = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });

describe('drafts', () => {
  test('full, incremental and recovery backups are listed from their names and read back', async () => {
    const archive = new Archive();
    const writer = await archive.open();
    await archive.backUp(writer, (model) => model.append(G1, [0, 5, 3000]));
    const second = await archive.backUp(writer, async (model) => {
      model.users = Uint8Array.of(1, 2, 3);
      await Promise.all([model.append(G1), model.snapshot(G2, snapshotOf(archive.rng.bytes(5000)), 700)]);
    });
    await archive.backUp(writer, async (model) => model.omit(G3));
    const checksum = crc32c(archive.models.get('b2')!.groups.get(G1)!.entries.at(-1)!.data);
    expect(second.groups.get(G1)).toMatchObject({ snapshotPosition: { index: 3 }, position: { index: 7 }, checksum });
    archive.store.takeReads('');
    const backups = await (await Repository.open(archive.store)).list();
    expect(archive.store.takeReads('backups/')).toEqual([]);
    expect(backups.map(({ id, kind, timeMs }) => `${id} ${kind} ${timeMs}`)).toEqual([
      'b1 full 1000',
      'b2 incremental 2000',
      'b3 recovery 3000',
    ]);
    const stored = [...(await archive.store.all('objects/')), ...(await archive.store.all('backups/'))];
    expect(backups.reduce((sum, { addedBytes }) => sum + addedBytes, 0)).toBe(totalBytes(stored));
    await archive.checkAll();
  });

  test('a backup keeps its own time if the one before is dated later', async () => {
    const archive = new Archive();
    archive.timeMs = 1_000_000;
    await archive.backUp(await archive.open());
    archive.timeMs = 0;
    expect(await archive.backUp(await archive.open())).toMatchObject({ id: 'b2', timeMs: 1000 });
    expect(archive.notices).toEqual([expect.stringContaining('b1 is dated later than b2')]);
  });

  test('an incomplete draft is refused', async () => {
    const archive = new Archive(2);
    const model = archive.begin(await archive.open());
    const commit = () => model.draft.commit(archive.header());
    await model.snapshot(G1);
    await expect(commit()).rejects.toMatchObject(failure('BACKUP_FAILED', 'group 2 is missing'));
    model.draft.restart(G2, { term: 1, index: 1 });
    await expect(commit()).rejects.toMatchObject(failure('BACKUP_FAILED', 'group 2 has no snapshot'));
    const gap = [{ term: 2, index: 5, data: new Uint8Array(0) }];
    await expect(model.draft.addEntries(G1, gap)).rejects.toThrow('not continuous at entry 5');
    expect(await archive.ids()).toEqual([]);
  });

  test('a group can be restarted after its snapshot has failed', async () => {
    const archive = new Archive();
    await archive.backUp(await archive.open(), async (model) => {
      model.draft.restart(G1, { term: 1, index: 1 });
      const chunks = async function* () {
        yield* chunksOf(new Uint8Array(1500));
        throw new Error('node restarted');
      };
      await expect(model.draft.addSnapshot(G1, chunks())).rejects.toThrow('node restarted');
      await model.snapshot(G1);
    });
    await archive.check('b1');
  });

  test('a draft cannot commit after a prune, which has deleted its objects', async () => {
    const archive = new Archive(1);
    const writer = await archive.open();
    const model = archive.begin(writer);
    await model.snapshot(G1, snapshotOf(archive.rng.bytes(2500)));
    expect(await writer.prune(olderThan(0))).toEqual({
      removedBackups: 0,
      keptBackups: 0,
      freedBytes: 2000,
      warnings: [],
    });
    await expect(archive.commit(model)).rejects.toThrow('abandoned');
    expect(await archive.store.all('objects/')).toEqual([]);
  });

  test('three objects upload at a time, and then the draft waits', async () => {
    const archive = new Archive(1);
    const model = archive.begin(await archive.open());
    const held: (() => void)[] = [];
    archive.fs.onOperation = ({ kind }) =>
      kind === 'write' ? new Promise((resolve) => held.push(resolve)) : undefined;
    const adding = model.snapshot(G1, snapshotOf(archive.rng.bytes(10_000)));
    await archive.clock.advanceAsync(0);
    expect(held).toHaveLength(3);
    archive.fs.onOperation = undefined;
    for (const resolve of held) resolve();
    await adding;
    await archive.commit(model);
    await archive.check('b1');
  });
});

describe('cost', () => {
  test('1,024 small groups share one object, which is read once, group by group', async () => {
    const archive = new Archive(1024);
    const writer = await archive.open({ objectBytes: 8 * MIB });
    await archive.backUp(writer, (model) => Promise.all(archive.groups.map((group) => model.append(group))));
    expect(await archive.store.all('objects/')).toHaveLength(1);
    expect((await archive.backUp(writer)).addedBytes).toBeLessThan(350);
    expect((await archive.backUp(writer, (model) => model.append(G2))).addedBytes).toBeLessThan(550);
    const reader = await (await Repository.open(archive.store)).read('b2');
    for (const group of archive.groups.toReversed()) {
      await collect(reader.snapshot(group));
      expect(await collect(reader.entries([group]))).toHaveLength(1);
    }
    expect(archive.store.takeReads('objects/')).toHaveLength(1);
  });

  test('interleaved snapshots are read without the bytes of other groups', async () => {
    const archive = new Archive(8);
    const writer = await archive.open({ objectBytes: MIB });
    const snapshot = snapshotOf(archive.rng.bytes(300_000));
    await archive.backUp(writer, (model) =>
      Promise.all(archive.groups.map((group) => model.snapshot(group, snapshot, 150_004))),
    );
    const reader = await (await Repository.open(archive.store)).read('b1');
    for (const group of archive.groups) {
      expect(Buffer.concat(await collect(reader.snapshot(group))).equals(snapshot)).toBe(true);
    }
    expect(totalBytes(archive.store.takeReads('objects/'))).toBe(8 * snapshot.length);
  });

  test('a long series grows linearly, opens with one block, and is pruned past an idle group', async () => {
    const archive = new Archive();
    let writer = await archive.open();
    const added: number[] = [];
    for (let i = 0; i < 400; i++) added.push((await archive.backUp(writer, (model) => model.append(G2))).addedBytes);
    expect(added[383]).toBeLessThan(1.05 * added[255]!);
    archive.store.takeReads('');
    writer = await archive.open();
    expect(archive.store.takeReads('backups/')).toHaveLength(17);
    await archive.check('b383');
    expect(archive.store.takeReads('backups/')).toHaveLength(128);

    const planned = await previewPrune(archive.store, olderThan(398_000), 0);
    expect(await archive.ids()).toHaveLength(400);
    expect(await writer.prune(olderThan(398_000))).toEqual(planned);
    expect(planned).toMatchObject({ removedBackups: 397, keptBackups: 3 });
    expect(await archive.checkAll()).toEqual(['b398', 'b399', 'b400']);
    await archive.backUp(writer, (model) => model.snapshot(G2));
    await writer.prune(olderThan(Number.POSITIVE_INFINITY));
    expect(await archive.checkAll()).toEqual(['b401']);
    // The first backup's object, the index object that lists it, and the new snapshot.
    expect(await archive.store.all('objects/')).toHaveLength(3);
  });

  test('long piece lists are split over several index objects', async () => {
    const { store } = new Archive();
    const object = { serial: 0, sha256: 'a'.repeat(64), bytes: 100 };
    const pieces = Array.from({ length: 12 }, (_, offset) => ({ object, offset, bytes: 1, checksum: offset }));
    const chain = { index: undefined, snapshot: pieces.slice(0, 7), log: pieces.slice(7) };
    let serial = 1;
    const chains = new Map([G1, G2].map((group) => [group, chain]));
    const indexes = await writeIndexes(chains, (bytes) => putObject(store, serial++, bytes), 5);
    const heads = new Map([...indexes].map(([group, index]) => [group, { index, snapshot: [], log: [] }]));
    expect([...(await resolveChains(store, heads)).values()]).toMatchObject([chain, chain]);
    expect(store.takeReads('objects/')).toHaveLength(5);
  });
});

describe('destinations', () => {
  test('one without a repository is reported and left alone', async () => {
    const archive = new Archive();
    await expect(Repository.open(archive.store)).rejects.toMatchObject(failure('REPOSITORY_NOT_FOUND', DIR));
    await expect(archive.open({ clusterId: undefined })).rejects.toMatchObject({ code: 'REPOSITORY_NOT_FOUND' });
    expect(archive.fs.stats().mutations).toBe(0);
  });

  test.each(['notes.txt', 'objects/cat.jpg', 'a/b/c'])('one that holds %s is refused', async (name) => {
    const archive = new Archive();
    await archive.store.put(name, Uint8Array.of(1));
    await expect(archive.open()).rejects.toMatchObject(failure('REPOSITORY_FOREIGN', name));
    expect(await archive.store.all('')).toHaveLength(1);
  });

  test('litter is accepted, and a prune deletes only files of the repository', async () => {
    const archive = new Archive();
    const others = ['.DS_Store', 'lost+found/#12', 'Thumbs.db', 'backups/._x'];
    for (const name of others) await archive.store.put(name, Uint8Array.of(1));
    await archive.backUp(await archive.open());
    others.push('README', 'objects/README', 'backups/README', 'locks/README');
    for (const name of others) await archive.store.put(name, Uint8Array.of(1));
    await (await archive.open()).prune(olderThan(Number.POSITIVE_INFINITY));
    for (const name of others) expect(await archive.store.get(name), name).toBeDefined();
  });

  test('the repository of another cluster is refused', async () => {
    const archive = new Archive();
    await archive.backUp(await archive.open());
    await expect(archive.open({ clusterId: 'ff' })).rejects.toMatchObject(failure('REPOSITORY_FOREIGN', CLUSTER_ID));
  });

  test('a newer repository format is refused', async () => {
    const archive = new Archive();
    await archive.store.put(MARKER, Buffer.from('{"format":4}'));
    await expect(Repository.open(archive.store)).rejects.toMatchObject(failure('REPOSITORY_NEWER_FORMAT', 'format 4'));
    await expect(archive.open()).rejects.toMatchObject({ code: 'REPOSITORY_NEWER_FORMAT' });
  });

  test.each([{ format: 3 }, { featureLevel: FEATURE_LEVEL + 1 }])('a manifest with %o is refused', async (newer) => {
    const archive = new Archive();
    await archive.backUp(await archive.open());
    await archive.store.put('backups/0000000002-5000-full-0.json', seal(newer));
    const repository = await Repository.open(archive.store);
    await expect(repository.read('b2')).rejects.toMatchObject(failure('REPOSITORY_NEWER_FORMAT', 'newer version'));
    await expect(archive.open()).rejects.toMatchObject({ code: 'REPOSITORY_NEWER_FORMAT' });
    expect(await archive.store.all('locks/')).toEqual([]);
    await archive.check('b1');
  });

  test('a cluster of a newer feature level is not backed up', async () => {
    const archive = new Archive();
    const draft = (await archive.open()).begin();
    const header = { ...archive.header(), featureLevel: FEATURE_LEVEL + 1 };
    await expect(draft.commit(header)).rejects.toMatchObject({ code: 'REPOSITORY_NEWER_FORMAT' });
  });
});

test('a reader whose backup is pruned says so', async () => {
  const archive = new Archive(1);
  const writer = await archive.open();
  await archive.backUp(writer);
  const repository = await Repository.open(archive.store);
  const reader = await repository.read('b1');
  await archive.backUp(writer, (model) => model.snapshot(G1));
  await writer.prune(olderThan(Number.POSITIVE_INFINITY));
  const pruned = failure('BACKUP_NOT_FOUND', 'b1 was pruned');
  await expect(collect(reader.snapshot(G1))).rejects.toMatchObject(pruned);
  await expect(repository.read('b1')).rejects.toMatchObject(pruned);
  await expect(repository.read('b3')).rejects.toMatchObject(failure('BACKUP_NOT_FOUND', 'no backup b3'));
});
