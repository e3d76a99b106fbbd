import { describe, expect, test } from 'vitest';
import { loadState } from '../../../src/backup/repository/backup-state.js';
import { listBackups, objectName } from '../../../src/backup/repository/layout.js';
import { MERGE_LIMITS, planMerge } from '../../../src/backup/repository/merge-plan.js';
import { putObject } from '../../../src/backup/repository/objects.js';
import { resolveChains } from '../../../src/backup/repository/piece-index.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { seal } from '../../../src/backup/repository/sealed-json.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { KEY_A, KEY_B } from '../../encryption-keys.js';
import { Archive, collect, EAGER_MERGES, olderThan, snapshotOf, totalBytes } from './archive.js';

const KIB = 1024;
const MIB = 2 ** 20;

/** Groups 1 and 2 get an entry in every backup, and group 3 is idle. The fifth backup has the first merge. */
const start = async (key, backups, options = {}) => {
  const archive = new Archive().withKeys(key);
  const writer = await archive.open({ mergeLimits: EAGER_MERGES, objectBytes: MIB, ...options });
  const change = (model) => model.append(1).then(() => model.append(2));
  const backUp = async (count = 1) => {
    for (let n = 0; n < count; n++) await archive.backUp(writer, change);
  };
  await archive.backUp(writer, (model) => model.snapshot(1, snapshotOf(archive.rng.bytes(5000))));
  await backUp(backups - 1);
  const chainOf = async (id, group = 1) => {
    const listing = await listBackups(archive.store);
    const listed = listing.find((each) => each.id === id);
    return (await resolveChains(archive.store, (await loadState(archive.store, listed, listing)).groups)).get(group);
  };
  const verify = () => verifyRepository(archive.store, { keys: archive.keys });
  return { archive, store: archive.store, writer, backUp, chainOf, verify };
};

describe.each([
  ['plaintext', 'plaintext'],
  ['encrypted', KEY_A],
])('%s logs', (_, key) => {
  test('keep their entries through merges, and a prune then frees the small objects', async () => {
    const { archive, store, writer, chainOf } = await start(key, 53);
    expect(await archive.checkAll()).toHaveLength(53);
    const { log, links } = await chainOf('b53');
    expect(log.map(({ object }) => object.level)).toEqual([3, 2, 1]);
    expect(links.length).toBeLessThan(5);
    expect(writer.latest.groups.get(1).logPieces).toBe(3);
    await writer.prune(olderThan(Number.POSITIVE_INFINITY));
    expect(await archive.checkAll()).toEqual(['b53']);
    expect((await store.all('objects/')).length).toBeLessThan(9);
  });

  test('are verified without reading a snapshot or an unchanged piece again', async () => {
    const { store, verify } = await start(key, 53, { objectBytes: 70 });
    const report = await verify();
    expect(report).toMatchObject({ damage: [], backups: new Array(53).fill({ isWhole: true }) });
    expect(report.readBytes).toBeLessThan(5300 + 5 * 52 * 46);
    expect(report.readBytes).toBeLessThan(totalBytes(await store.all('objects/')));
    expect((await verifyRepository(store)).damage).toEqual([]);
  });

  test('are merged ahead of a backup that is too large for a merge', async () => {
    const mergeLimits = { objects: 20, fanout: 32, bytesMax: 4000 };
    const { archive, writer, backUp, verify } = await start(key, 1, { mergeLimits });
    for (let round = 0; round < 8; round++) {
      await backUp(12);
      await archive.backUp(writer, async (model) => {
        await model.append(1, [5000]);
        await model.snapshot(3);
        await model.append(2, [5000]);
      });
    }
    // The pieces before a log has 20 stay, and each later round leaves two.
    expect(writer.latest.groups.get(1).logPieces).toBeLessThan(30);
    expect((await verify()).damage).toEqual([]);
    await writer.prune(olderThan(archive.timeMs - 14_000));
    expect(await archive.checkAll()).toHaveLength(15);
  });

  test('are not merged if a piece is damaged, and the next backup is a full one', async () => {
    const { archive, store, writer, backUp, chainOf } = await start(key, 4);
    const name = objectName((await chainOf('b4')).log[1].object.sha256);
    await store.flip(name, 9);
    await expect(backUp()).rejects.toMatchObject({ code: 'BACKUP_FAILED' });
    expect([archive.notices, writer.latest]).toEqual([[expect.stringContaining(`b4 is damaged: ${name}`)], undefined]);
    expect(await archive.backUp(writer)).toMatchObject({ id: 'b5', kind: 'full' });
  });

  test('break exactly the backups that need a damaged object, before or after a merge', async () => {
    const { archive, store, verify } = await start(key, 14);
    for (const { name, bytes } of await store.all('objects/')) {
      await store.flip(name, bytes >> 1);
      const { backups, damage } = await verify();
      const broken = [];
      for (const { id } of backups) await archive.check(id).catch(() => broken.push(id));
      expect(backups.flatMap(({ id, isWhole }) => (isWhole ? [] : id))).toEqual(broken);
      const affects = { first: broken[0], last: broken.at(-1) };
      expect(damage).toMatchObject(broken.length === 0 ? [] : [{ file: name, affects }]);
      await store.flip(name, bytes >> 1);
    }
  });

  test('can be read from a backup while later ones merge them and earlier ones are pruned', async () => {
    const { archive, store, writer, backUp } = await start(key, 3);
    const reader = await (await Repository.open(store)).read('b3', archive.keys);
    await collect(reader.snapshot(1));
    await backUp(10);
    await writer.prune(olderThan(3000));
    const entries = (await collect(reader.entries([1]))).flatMap((run) => run.entries);
    expect(entries).toEqual(archive.models.get('b3').groups.get(1).entries);
  });
});

const readJson = async (store, name) => {
  const { sha256: _, ...fields } = JSON.parse(Buffer.from(await store.get(name)).toString());
  return fields;
};

/** Makes a base list the merged pieces of group 1 for group 2, and the reverse. Returns the forged index object. */
const exchangeLogs = async (store, name) => {
  const base = await readJson(store, name);
  const ofGroup = ({ groups }, id) => groups.find(({ group }) => group === id);
  const reference = base.objects.find(([serial]) => serial === ofGroup(base, 1).index);
  const index = await readJson(store, objectName(reference[1]));
  const [first, second] = [ofGroup(index, 1), ofGroup(index, 2)];
  [first.log, second.log] = [second.log, first.log];
  const forged = await putObject(store, reference[0], seal(index));
  reference.splice(1, 2, forged.sha256, forged.bytes);
  await store.put(name, seal(base));
  return forged;
};

test('a merge does not authenticate pieces that were exchanged in an index object', async () => {
  const { archive, store, writer, backUp } = await start(KEY_A, 8);
  const forged = await exchangeLogs(store, (await listBackups(store))[4].name);
  // As if the writer had loaded the forged reference, which no MAC covers.
  Object.assign(writer.latest.groups.get(1).index, forged);
  await expect(backUp()).rejects.toMatchObject({ code: 'BACKUP_FAILED' });
  expect(archive.notices).toEqual([expect.stringContaining('fails authentication')]);
});

test('verify finds merged pieces that differ from those they replace', async () => {
  const { store, verify } = await start('plaintext', 5);
  const { name } = (await listBackups(store))[4];
  await exchangeLogs(store, name);
  expect((await verify()).damage).toMatchObject([{ file: name, problem: expect.stringContaining('pieces differ') }]);
});

test('a new key starts with a full backup, whose merges need no other key', async () => {
  const { archive, writer } = await start(KEY_A, 7);
  await writer.close();
  const next = await archive.withKeys(KEY_B).open({ mergeLimits: EAGER_MERGES });
  for (let n = 0; n < 9; n++) await archive.backUp(next, (model) => model.append(1));
  expect(next.latest.groups.get(1).logPieces).toBeLessThan(4);
  await archive.check('b16');
  expect(await archive.withKeys(KEY_B, KEY_A).checkAll()).toHaveLength(16);
});

test('a recovery merges nothing', async () => {
  const { archive, store, writer } = await start('plaintext', 4);
  store.takeReads('');
  await archive.backUp(writer, async (model) => model.omit(3));
  expect(store.takeReads('objects/')).toEqual([]);
});

describe('the plan', () => {
  /** Runs of objects, oldest first, in each of which every group has a piece of `bytes`. */
  const plan = (runs, groups = 24, earlierPieces = 0) => {
    const objects = runs.flatMap(({ count, ...rest }) => new Array(count).fill(rest));
    const log = objects.map(({ bytes, level }, serial) => ({ object: { serial, level }, bytes }));
    return planMerge(new Array(groups).fill({ log, logPieces: earlierPieces + log.length }), MERGE_LIMITS);
  };
  const small = { count: 1000, bytes: 50 };

  test('leaves earlier outputs alone until 32 of a level have gathered', () => {
    expect(plan([{ ...small, count: 999 }])).toBeUndefined();
    const outputs = (level, count) => ({ level, count, bytes: 100 });
    expect(plan([outputs(2, 32), outputs(1, 31), small])).toEqual({ fromSerial: 63, level: 1 });
    expect(plan([outputs(2, 31), outputs(1, 32), small])).toEqual({ fromSerial: 31, level: 2 });
    expect(plan([outputs(2, 32), outputs(1, 32), small])).toEqual({ fromSerial: 0, level: 3 });
  });

  test('stays within its memory', () => {
    expect(plan([{ count: 40, bytes: 100 * KIB, level: 1 }, small])).toEqual({ fromSerial: 40, level: 1 });
    expect(plan([{ count: 2000, bytes: 64 * KIB }], 1)).toEqual({ fromSerial: 976, level: 1 });
  });

  test('is early for many groups, and for medium pieces of a log that has many', () => {
    expect(plan([{ count: 100, bytes: 50 }], 1024)).toBeDefined();
    expect(plan([{ count: 32, bytes: 32 * KIB }], 24, 1000)).toBeDefined();
    expect(plan([{ count: 32, bytes: 32 * KIB }])).toBeUndefined();
    expect(plan([{ count: 8, bytes: 128 * KIB }], 24, 1000)).toBeUndefined();
    expect(plan([{ count: 1, bytes: 32 * KIB }], 1024, 1000)).toBeUndefined();
  });
});
