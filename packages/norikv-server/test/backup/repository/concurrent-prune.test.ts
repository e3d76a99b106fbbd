// A prune, and backups that its writer takes meanwhile.
import { expect, test } from 'vitest';
import { pinBackup } from '../../../src/backup/repository/notes.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { Archive, EAGER_MERGES, type ModelDraft, olderThan, snapshotOf } from './archive.js';

const ALL = olderThan(Number.POSITIVE_INFINITY);

const start = async (backups) => {
  const archive = new Archive(2);
  const writer = await archive.open({ mergeLimits: EAGER_MERGES });
  const backUp = () => archive.backUp(writer, (model) => model.append(1));
  for (let n = 0; n < backups; n++) await backUp();
  return { archive, store: archive.store, writer, backUp };
};

/** Runs `action` before the first call of a store's method that `matches`. */
const before = (store, method, matches, action) => {
  const call = store[method].bind(store);
  let isDone = false;
  const prepare = async (name) => {
    if (isDone || !matches(name)) return;
    isDone = true;
    await action();
  };
  store[method] =
    method === 'list'
      ? async function* (prefix) {
          await prepare(prefix);
          yield* call(prefix);
        }
      : (name, ...rest) => prepare(name).then(() => call(name, ...rest));
};

test('backups and a merge at any step of a prune stay whole', async () => {
  for (let step = 0; ; step++) {
    const { archive, store, writer, backUp } = await start(6);
    let calls = 0;
    let model: ModelDraft | undefined;
    // The last draft has stored objects, and commits after the prune.
    const backUpMeanwhile = async () => {
      for (let n = 0; n < 3; n++) await backUp();
      model = archive.begin(writer);
      await model.append(2, [2500]);
      await archive.clock.advanceAsync(0);
    };
    for (const method of ['list', 'get', 'put', 'delete']) {
      before(store, method, (name) => !name.startsWith('locks/') && calls++ === step, backUpMeanwhile);
    }
    const { removedBackups } = await writer.prune(ALL);
    if (model === undefined) return expect(step).toBeGreaterThan(20);
    await archive.commit(model);
    expect([removedBackups, archive.notices]).toEqual([5, []]);
    expect(await archive.checkAll()).toEqual(['b6', 'b7', 'b8', 'b9', 'b10']);
  }
});

/** An abandoned draft has left the object that `repeat` stores again. */
const startWithGarbage = async () => {
  const { archive, store, writer } = await start(1);
  const snapshot = snapshotOf(archive.rng.bytes(992));
  await archive.begin(writer).snapshot(2, snapshot);
  return { archive, store, writer, repeat: () => archive.backUp(writer, (model) => model.snapshot(2, snapshot)) };
};

test('a prune spares garbage that a backup has stored again', async () => {
  const { archive, store, writer, repeat } = await startWithGarbage();
  before(store, 'list', (prefix) => prefix === 'notes/', repeat);
  await writer.prune(ALL);
  expect(await archive.checkAll()).toEqual(['b1', 'b2']);
});

test('a backup waits for the deletion of an object that it stores again', async () => {
  const { archive, store, writer, repeat } = await startWithGarbage();
  let repeated = Promise.resolve();
  before(
    store,
    'delete',
    (name) => name.startsWith('objects/'),
    async () => {
      repeated = repeat();
      await archive.clock.advanceAsync(0);
    },
  );
  await writer.prune(ALL);
  await repeated;
  expect(await archive.checkAll()).toEqual(['b1', 'b2']);
});

test('a prune keeps a backup that is pinned while it plans', async () => {
  const { archive, store, writer } = await start(3);
  const pin = () => pinBackup(store, 'b2', archive.clock.now(), 'aa');
  before(
    store,
    'list',
    (prefix) => prefix === 'notes/',
    () => before(store, 'get', () => true, pin),
  );
  expect(await writer.prune(ALL)).toMatchObject({ removedBackups: 1, warnings: [expect.stringContaining('pinned')] });
  expect(await archive.checkAll()).toEqual(['b2', 'b3']);
});

test('a full backup during the verification of a damaged one is no proof for a prune', async () => {
  const { archive, store, writer } = await start(2);
  const damageAll = async () => {
    for (const { name } of await store.all('objects/')) await store.put(name, Uint8Array.of(1));
  };
  before(
    store,
    'get',
    (name) => name.startsWith('objects/'),
    async () => {
      await archive.backUp(writer, (model) => Promise.all(archive.groups.map((group) => model.snapshot(group))));
      await damageAll();
    },
  );
  await expect(writer.prune(olderThan(2000))).rejects.toMatchObject({ code: 'BACKUP_CORRUPT' });
  expect(await archive.ids()).toEqual(['b1', 'b2', 'b3']);
});

test.each([
  ['an inspection', ({ writer, archive }) => writer.check(archive.timeMs)],
  ['a verification', async ({ store }) => (await verifyRepository(store, { id: 'b3' })).backups[0].isWhole],
])('%s does not take the parents that a prune removes for missing', async (_, check) => {
  const world = await start(3);
  const { archive, store, writer } = world;
  await archive.clock.advanceAsync(10_000);
  let reached = (_) => {};
  let resume = () => {};
  const paused = new Promise((resolve) => (reached = resolve));
  // The prune waits before it rewrites b3, until the check has read that as an increment.
  before(
    store,
    'put',
    (name) => name.startsWith('backups/'),
    () => new Promise((resolve) => reached((resume = resolve))),
  );
  const pruning = writer.prune(ALL);
  await paused;
  const isParent = (name) => name.startsWith('backups/0000000002');
  before(store, 'get', isParent, () => resume() ?? pruning);
  expect([await check(world), archive.notices]).toEqual([true, []]);
});
