import { expect, test } from 'vitest';
import { BackupError } from '../../../src/backup/backup-error.js';
import { type FollowEvent, type FollowOptions, followCluster } from '../../../src/backup/take/follow.js';
import { setUp } from './set-up.js';

const MINUTE_MS = 60_000;

const start = async (given: Partial<FollowOptions> = {}, groupCount = 3) => {
  const world = await setUp(groupCount);
  const { cluster, clock } = world;
  cluster.snapshotBytes = 1000;
  const events: FollowEvent[] = [];
  const stop = new AbortController();
  const onEvent = (event: FollowEvent) => void events.push(event);
  const ended = followCluster({ ...world.options, intervalMs: 10_000, signal: stop.signal, onEvent, ...given });
  const taken = () => events.flatMap((event) => (event.kind === 'backup' ? [event.taken] : []));
  return {
    ...world,
    ended,
    taken,
    reports: () => events.map(({ kind }) => kind).filter((kind) => kind !== 'backup'),
    /** The nodes keep no history of their own. */
    async runBusy(durationMs: number): Promise<void> {
      for (let ms = 0; ms < durationMs; ms += 5000) {
        await clock.advanceAsync(5000);
        cluster.write();
        cluster.compact();
      }
    },
    async end(): Promise<void> {
      stop.abort();
      await world.finish(ended);
      expect(world.sessionCount()).toBe(0);
      await world.expectWhole(taken().at(-1)!.backup.id);
    },
  };
};

test('a busy cluster stays incremental, also between cuts that are further apart than a session lasts', async () => {
  const { runBusy, taken, end, sessionCount } = await start({ intervalMs: 2 * MINUTE_MS, isFull: true });
  await runBusy(7 * MINUTE_MS);
  const backups = taken().map(({ backup, snapshots }) => [backup.timeMs - taken()[0]!.backup.timeMs, snapshots.size]);
  expect(backups).toEqual([
    [0, 3],
    [2 * MINUTE_MS, 0],
    [4 * MINUTE_MS, 0],
    [6 * MINUTE_MS, 0],
  ]);
  expect(sessionCount()).toBe(3);
  await end();
});

test('an idle cluster gets a backup per minute, but every cut is reported and any change is stored', async () => {
  const { clock, cluster, taken, end } = await start();
  await clock.advanceAsync(2 * MINUTE_MS + 15_000);
  expect([taken().length, cluster.recorded.length]).toEqual([3, 14]);
  cluster.users = Uint8Array.of(1, 2, 3);
  await clock.advanceAsync(10_000);
  expect([...taken()[3]!.backup.users]).toEqual([1, 2, 3]);
  await end();
});

test('a brief loss of quorum is not reported, and a long one once', async () => {
  const { clock, cluster, runBusy, reports, taken, end } = await start();
  await clock.advanceAsync(9000);
  cluster.hasQuorum = false;
  await clock.advanceAsync(3000);
  cluster.hasQuorum = true;
  await runBusy(20_000);
  expect(reports()).toEqual([]);
  cluster.hasQuorum = false;
  await runBusy(20_000);
  expect(reports()).toEqual(['failing']);
  await runBusy(5 * MINUTE_MS);
  cluster.hasQuorum = true;
  await runBusy(20_000);
  expect(reports()).toEqual(['failing', 'recovered']);
  expect(taken().filter(({ snapshots }) => snapshots.size > 0)).toHaveLength(1);
  await end();
});

test.each(['DESTINATION_UNAVAILABLE', 'DESTINATION_FULL'] as const)(
  'the logs stay held through a long %s, and the metric does not advance',
  async (code) => {
    const { cluster, store, runBusy, reports, taken, end } = await start();
    await runBusy(15_000);
    store.beforeWrite = () => Promise.reject(new BackupError(code, 'The destination has failed.'));
    await runBusy(20 * MINUTE_MS);
    expect([reports(), cluster.recorded.length]).toEqual([['failing'], 2]);
    store.beforeWrite = () => {};
    await runBusy(MINUTE_MS + 10_000);
    expect(reports()).toEqual(['failing', 'recovered']);
    expect(taken().filter(({ snapshots }) => snapshots.size > 0)).toHaveLength(1);
    await end();
  },
);

test('continues after a manifest was stored but not acknowledged', async () => {
  const { store, runBusy, reports, list, expectWhole, end } = await start();
  await runBusy(15_000);
  store.afterWrite = (name) => {
    if (!name.startsWith('backups/')) return;
    store.afterWrite = () => {};
    throw new BackupError('DESTINATION_UNAVAILABLE', 'No response.');
  };
  await runBusy(40_000);
  expect(reports()).toEqual(['failing', 'recovered']);
  for (const { id } of await list()) await expectWhole(id);
  await end();
});

test('ends on errors that retrying cannot fix', async () => {
  const denied = await start();
  denied.store.beforeWrite = () => Promise.reject(new BackupError('DESTINATION_DENIED', 'Access denied.'));
  await expect(denied.finish(denied.ended)).rejects.toMatchObject({ code: 'DESTINATION_DENIED' });

  const replaced = await start();
  await replaced.runBusy(15_000);
  replaced.cluster.clusterId = 'd2'.repeat(16);
  await expect(replaced.finish(replaced.ended)).rejects.toMatchObject({ code: 'REPOSITORY_FOREIGN' });
  expect(replaced.sessionCount()).toBe(0);
});

test('prunes hourly, counting from the latest backup', async () => {
  const { runBusy, list, expectWhole, end } = await start({ intervalMs: 10 * MINUTE_MS, keepMs: 25 * MINUTE_MS });
  await runBusy(75 * MINUTE_MS);
  expect((await list()).map(({ id }) => id)).toEqual(['b6', 'b7', 'b8']);
  await expectWhole('b6');
  await end();
});

test('takes every backup beside a slow prune, and ends without waiting for it', async () => {
  const { store, runBusy, reports, taken, list, wait, end } = await start({
    intervalMs: MINUTE_MS,
    keepMs: 30 * MINUTE_MS,
  });
  const remove = store.delete.bind(store);
  store.delete = (name) => wait(20_000).then(() => remove(name));
  await runBusy(65 * MINUTE_MS - 5000);
  expect([taken().length, reports()]).toEqual([65, ['pruned']]);
  await runBusy(10 * MINUTE_MS);
  expect([taken().length, reports(), (await list())[0].id]).toEqual([75, ['pruned', 'pruned'], 'b32']);
  await runBusy(50 * MINUTE_MS);
  await end();
  expect([taken().length, reports()]).toEqual([125, ['pruned', 'pruned']]);
});

test('a prune that finds damage is repeated after the full backup', async () => {
  const { store, runBusy, reports, notices, list, end } = await start({
    intervalMs: 10 * MINUTE_MS,
    keepMs: 25 * MINUTE_MS,
  });
  await runBusy(65 * MINUTE_MS);
  await store.flip((await store.all('objects/'))[0].name, 9);
  await runBusy(20 * MINUTE_MS);
  expect([notices, reports()]).toEqual([[expect.stringContaining('b8 is damaged')], ['pruned', 'pruned']]);
  expect((await list()).map(({ kind }) => kind)).toEqual(['incremental', 'incremental', 'full']);
  await end();
});

test('reports a damaged manifest, continues with a full backup, and still prunes', async () => {
  const { store, runBusy, reports, notices, taken, list, end } = await start({
    intervalMs: 10 * MINUTE_MS,
    keepMs: 45 * MINUTE_MS,
  });
  await runBusy(45 * MINUTE_MS);
  await store.flip((await store.all('backups/'))[3].name, 100);
  await runBusy(30 * MINUTE_MS);
  expect(notices).toEqual([expect.stringContaining('b5 is damaged')]);
  expect([taken()[5].backup.kind, reports(), (await list())[0].id]).toEqual(['full', ['pruned', 'pruned'], 'b3']);
  await end();
});

test('takes backups beside a slow verification, until the data is too old to build on', async () => {
  const { store, skew, runBusy, taken, wait, end } = await start();
  await runBusy(5000);
  await store.flip((await store.all('objects/'))[0].name, 9);
  const slow = wait(2 * MINUTE_MS);
  store.beforeRead = (name) => (name.startsWith('objects/') ? slow : undefined);
  skew.commandMs = 16 * 60 * MINUTE_MS;
  await runBusy(MINUTE_MS);
  expect(taken()).toHaveLength(7);
  skew.commandMs = 20 * 60 * MINUTE_MS;
  await runBusy(50_000);
  expect(taken()).toHaveLength(7);
  await runBusy(20_000);
  expect(taken()[7].backup.kind).toBe('full');
  await end();
});

test('a snapshot that shortens a log skips no entry (rule 26)', async () => {
  const { runBusy, writer, taken, logEndOf, end } = await start();
  await runBusy(15_000);
  writer.latest.groups.get(1).logBytes = 2 ** 30;
  await runBusy(15_000);
  const { backup } = taken().findLast(({ snapshots }) => snapshots.get(1) === 'log-size');
  const previousId = `b${Number(backup.id.slice(1)) - 1}`;
  expect(await logEndOf(previousId, 1)).toBeGreaterThanOrEqual(backup.groups.get(1).snapshotPosition.index);
  await end();
});
