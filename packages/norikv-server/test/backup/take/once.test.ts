import { describe, expect, test } from 'vitest';
import { BackupError } from '../../../src/backup/backup-error.js';
import { deleteNotes, pinBackup } from '../../../src/backup/repository/notes.js';
import { UnreadableError } from '../../../src/backup/stores/object-store.js';
import { backUpOnce } from '../../../src/backup/take/once.js';
import { collect, EAGER_MERGES } from '../repository/archive.js';
import { setUp } from './set-up.js';

const HOUR_MS = 3_600_000;
const DATA_BYTES = 200_000;

/** A repository with one backup. Each `run` is a command of its own. */
const start = async (writerOptions) => {
  const world = await setUp(2, 1, undefined, writerOptions);
  const { store, skew } = world;
  await world.writer.close();
  const run = async (afterHours, keepMs) => {
    skew.clusterMs += afterHours * HOUR_MS;
    skew.commandMs += afterHours * HOUR_MS;
    const before = store.readBytes;
    const writer = await world.open();
    const taken = await world.finish(backUpOnce({ ...world.options, writer }, keepMs)).finally(() => writer.close());
    return {
      ...taken.backup,
      pruned: taken.pruned?.value,
      copies: Math.round((store.readBytes - before) / DATA_BYTES),
    };
  };
  await run(1000);
  const [{ name }] = await collect(store.list('objects/'));
  return { ...world, run, object: name, ids: async () => (await world.list()).map(({ id }) => id) };
};

test('a backup reads the data that it builds on every 20 hours, and once even if it prunes', async () => {
  const { run, cluster } = await start();
  const copies = [];
  for (const hours of [1, 18, 1, 19, 24, -5, 24, 24, 24, 24, 24]) copies.push((await run(hours)).copies);
  expect(copies).toEqual([0, 0, 1, 0, 1, 1, 1, 1, 1, 1, 1]);
  expect(await run(24, 50 * HOUR_MS)).toMatchObject({ pruned: { keptBackups: 3 }, copies: 1 });
  cluster.write();
  cluster.compact();
  expect(await run(24)).toMatchObject({ kind: 'full', copies: 0 });
});

test.each(['clusterMs', 'commandMs'])('one clock is enough to make a verification due: %s', async (clock) => {
  const { run, store, object, skew, notices, expectWhole } = await start();
  await store.flip(object, 9);
  skew[clock] += 20 * HOUR_MS;
  expect(await run(0)).toMatchObject({ id: 'b2', kind: 'full' });
  expect(notices).toEqual([expect.stringContaining(`b1 is damaged: ${object}`)]);
  await expectWhole('b2');
});

test('a backup that its prune finds damaged is replaced by a full one', async () => {
  const { run, store, object, ids, expectWhole } = await start();
  await store.flip(object, 9);
  expect(await run(1, 0)).toMatchObject({ id: 'b3', kind: 'full' });
  expect(await ids()).toEqual(['b3']);
  await expectWhole('b3');
});

test('a backup whose merge finds damage is replaced by a full one', async () => {
  const { run, store, cluster, notices, expectWhole } = await start({ mergeLimits: EAGER_MERGES });
  for (let n = 0; n < 3; n++) {
    cluster.write();
    await run(1);
  }
  await store.flip((await store.all('objects/')).find(({ bytes }) => bytes < 100).name, 9);
  expect(await run(1)).toMatchObject({ id: 'b5', kind: 'full' });
  expect(notices).toEqual([expect.stringContaining('b4 is damaged')]);
  await expectWhole('b5');
});

test.each([
  ['missing', (store, name) => store.delete(name)],
  ['truncated', (store, name) => store.put(name, Uint8Array.of(1))],
  ['too long', (store, name) => store.put(name, new Uint8Array(100_000))],
])('an object that is %s is found without a listing, in a long series', async (_, damage) => {
  const { run, store, object, open } = await start();
  const writer = await open();
  for (let n = 0; n < 100; n++) await writer.begin().commit(writer.latest);
  await writer.close();
  await damage(store, object);
  expect(await run(0)).toMatchObject({ kind: 'full' });
});

test('an object on a bad sector is replaced, instead of failing every backup', async () => {
  const { run, store, object, cluster, expectWhole } = await start();
  store.beforeRead = (name) => {
    if (name === object) throw new UnreadableError('DESTINATION_UNAVAILABLE', 'I/O error.', 'EIO');
  };
  cluster.write();
  expect(await run(24)).toMatchObject({ kind: 'full' });
  await expectWhole('b2');
});

test('a destination that drops every new object keeps its old backup', async () => {
  const { run, store, cluster, expectWhole } = await start();
  store.afterWrite = (name) => name.startsWith('objects/') && store.delete(name);
  cluster.write();
  await expect(run(1, 0)).rejects.toMatchObject({ code: 'BACKUP_CORRUPT' });
  await expectWhole('b1');
});

test('a pin keeps a backup until its reader ends, or for half an hour', async () => {
  const { run, store, options, ids } = await start();
  const pin = await pinBackup(store, 'b1', options.clock.now(), 'aa');
  expect((await run(0.25, 0)).pruned).toMatchObject({
    removedBackups: 0,
    warnings: [expect.stringContaining('pinned')],
  });
  await deleteNotes(store, [pin]);
  await pinBackup(store, 'b2', options.clock.now(), 'bb');
  await run(0.25, 0);
  expect(await ids()).toEqual(['b2', 'b3']);
  await run(0.25, 0);
  expect([await ids(), await collect(store.list('notes/'))]).toEqual([['b4'], []]);
});

describe('the log that is written during a long copy', () => {
  const MIB = 1024 * 1024;

  /** Writes `bytes` to each of two groups at the first snapshot read, and discards whatever no session has reserved. */
  const startCopy = async (bytes: number) => {
    const world = await setUp(2);
    const { cluster } = world;
    const catchUps = [];
    let hasWritten = false;
    const hooks = { beforeCall: (_method: string) => {} };
    cluster.beforeCall = (method) => {
      if (method === 'readSnapshot' && !hasWritten) cluster.write(1, bytes);
      hasWritten ||= method === 'readSnapshot';
      cluster.compact();
      hooks.beforeCall(method);
    };
    const options = { ...world.options, bytesPerSecond: 100_000, onCatchUp: (result) => catchUps.push(result) };
    const run = async (keepMs?: number) => (await world.finish(backUpOnce(options, keepMs))).backup;
    return { ...world, run, catchUps, hooks };
  };

  test('becomes a further backup, so that the next one is incremental', async () => {
    const { run, catchUps, sessionCount, expectWhole } = await startCopy(2 * MIB);
    expect((await run()).kind).toBe('full');
    expect([catchUps, sessionCount()]).toMatchObject([[{ value: { kind: 'incremental' } }], 0]);
    await expectWhole(catchUps[0].value.id);
    expect((await run()).kind).toBe('incremental');
  });

  test('does not make the prune delete the backup that the command reports', async () => {
    const { run, cluster, list, expectWhole } = await startCopy(2 * MIB);
    const ids = async () => (await list()).map(({ id }) => id);
    await expectWhole((await run(0)).id);
    expect(await ids()).toEqual(['b1', 'b2']);
    cluster.write();
    await run(0);
    expect(await ids()).toEqual(['b3']);
  });

  test('is left to the next backup if it is short', async () => {
    const { run, catchUps, list, sessionCount } = await startCopy(1000);
    await run();
    expect([catchUps, (await list()).length, sessionCount()]).toEqual([[], 1, 0]);
  });

  test.each([
    [
      'the nodes have dropped it',
      (cluster) => cluster.nodes.map(({ sessions }) => sessions.clear()),
      /no longer retain/,
    ],
    ['the cluster loses its quorum', (cluster) => (cluster.hasQuorum = false), /no progress/],
  ])('costs neither the backup nor a second copy if %s', async (_, fail, message) => {
    const { run, catchUps, cluster, hooks, list, sessionCount, expectWhole } = await startCopy(2 * MIB);
    hooks.beforeCall = (method) => method === 'recordBackup' && fail(cluster);
    await expectWhole((await run()).id);
    expect(catchUps).toMatchObject([{ reason: { message: expect.stringMatching(message) } }]);
    const snapshotBytes = cluster.nodes.reduce((sum, node) => sum + node.snapshotBytesRead, 0);
    expect([(await list()).length, snapshotBytes, sessionCount()]).toEqual([1, DATA_BYTES, 0]);
  });

  test('is not chased while it grows as fast as it is copied', async () => {
    const { run, catchUps, cluster, hooks } = await startCopy(2 * MIB);
    hooks.beforeCall = (method) => method === 'recordBackup' && cluster.cuts.length > 1 && cluster.write(1, 2 * MIB);
    await run();
    expect(catchUps).toHaveLength(2);
  });
});

describe('a snapshot that replaces a log', () => {
  const start = async (isFull: boolean) => {
    const world = await setUp(2);
    const { cluster, writer, options, finish } = world;
    await finish(backUpOnce(options, undefined));
    if (!isFull) writer.latest.groups.get(1).logBytes = 2 ** 30;
    cluster.write(5);
    return { ...world, run: async () => (await finish(backUpOnce({ ...options, isFull }, undefined))).backup };
  };

  test.each([false, true])('skips no entry, also under writes (--full: %s) (rule 26)', async (isFull) => {
    const { cluster, run, logEndOf, expectWhole, sessionCount } = await start(isFull);
    cluster.beforeCall = () => cluster.write();
    const { id, groups } = await run();
    expect([id, groups.get(1).snapshotPosition.index > 6, sessionCount()]).toEqual(['b3', true, 0]);
    for (const group of [1, 2])
      expect(await logEndOf('b2', group)).toBeGreaterThanOrEqual(groups.get(group).snapshotPosition.index);
    for (const each of ['b2', 'b3']) await expectWhole(each);
  });

  test.each([
    ['the nodes have dropped the log', ({ cluster }) => cluster.compact()],
    ['the previous backup is damaged', async ({ store }) => store.delete((await store.all('objects/'))[0].name)],
  ])('is taken although %s', async (_, damage) => {
    const world = await start(false);
    await damage(world);
    expect(await world.run()).toMatchObject({ id: 'b2', kind: 'full' });
    await world.expectWhole('b2');
  });

  test('is taken with --full although the previous backup cannot be read', async () => {
    const { store, skew, run } = await start(true);
    skew.clusterMs += 24 * HOUR_MS;
    store.beforeRead = (name) => {
      if (name.startsWith('objects/')) throw new BackupError('DESTINATION_DENIED', 'No read access.');
    };
    expect(await run()).toMatchObject({ id: 'b2', kind: 'full' });
  });
});
