// A quiet cluster that is backed up for days of virtual time, with the default limits.
import { expect } from 'vitest';
import { Repository } from '../../../src/backup/repository/repository.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { followCluster } from '../../../src/backup/take/follow.js';
import { backUpOnce } from '../../../src/backup/take/once.js';
import { collect } from '../repository/archive.js';
import { MemoryStore } from './memory-store.js';
import { setUp } from './set-up.js';

export const DAY_MS = 86_400_000;
const DATA_BYTES = 24 * 2 ** 20;
/** With its term, index and length. */
const ENTRY_BYTES = 25;

/** @returns what the series has cost, after checking the bounds on that */
export const runSeries = async ({ mode, groups, intervalMs, durationMs, keepMs, key = undefined }) => {
  const store = new MemoryStore();
  const world = await setUp(groups, 1, store, { objectBytes: 8 * 2 ** 20, key, keys: key && [key] });
  const { cluster, clock, rng } = world;
  cluster.snapshotBytes = DATA_BYTES / groups;
  const logs = [...cluster.logs.values()];
  let [backups, snapshots, writes, piecesMax] = [0, 0, 0, 0];
  const onBackup = (taken) => {
    backups++;
    snapshots += taken.snapshots.size;
    for (const { logPieces } of taken.backup.groups.values()) piecesMax = Math.max(piecesMax, logPieces);
    cluster.cuts.splice(0, cluster.cuts.length - 1);
    for (const log of [logs[0], rng.pick(logs), rng.pick(logs)]) {
      log.push({ term: 1, index: log.length + 1, data: rng.bytes(20) });
      writes++;
    }
  };
  if (mode === 'follow') {
    const stop = new AbortController();
    const others = new Set();
    const onEvent = (event) => (event.kind === 'backup' ? onBackup(event.taken) : others.add(event.kind));
    const ended = followCluster({ ...world.options, intervalMs, keepMs, signal: stop.signal, onEvent });
    await clock.advanceAsync(durationMs - intervalMs / 2);
    stop.abort();
    await world.finish(ended);
    await world.writer.close();
    expect([...others]).toEqual(['pruned']);
  } else {
    await world.writer.close();
    while (backups * intervalMs < durationMs) {
      const writer = await world.open();
      // Each prune reads all manifests and all data.
      const prunes = backups % 100 === 0;
      const taken = backUpOnce({ ...world.options, writer }, prunes ? keepMs : undefined);
      onBackup(await world.finish(taken).finally(() => writer.close()));
      await clock.advanceAsync(intervalMs - 100);
    }
  }
  expect([backups, snapshots, world.notices]).toEqual([durationMs / intervalMs, groups, []]);
  expect(piecesMax).toBeLessThan(1300);

  const kept = await world.list();
  // A prune is due after a 24th of the retention, or an hour.
  expect(kept.length).toBeLessThan((keepMs + Math.max(keepMs / 20, 3_600_000)) / intervalMs + 100);
  const objects = await collect(store.list('objects/'));
  expect(objects.length).toBeLessThan(1.02 * kept.length + 1200);
  const { counts } = store;
  // An entry is stored up to four times, and listed in index objects.
  const overheadBytes = counts.objectBytesPut - DATA_BYTES;
  expect(overheadBytes).toBeLessThan(writes * (4 * ENTRY_BYTES + (key ? 150 : 75)));
  const requestsPerBackup = (counts.gets + counts.listed / 20) / backups;
  if (mode === 'follow') expect(requestsPerBackup).toBeLessThan(40);

  const measure = async (work) => {
    const [gets, bytes, cpu] = [counts.gets, store.readBytes, process.cpuUsage()];
    await work();
    return { gets: counts.gets - gets, bytes: store.readBytes - bytes, cpuMs: process.cpuUsage(cpu).user / 1000 };
  };
  const keys = key && [key];
  const restore = await measure(async () => {
    const reader = await (await Repository.open(store)).read(kept.at(-1).id, keys);
    await collect(reader.entries([...cluster.logs.keys()]));
  });
  expect(restore.gets).toBeLessThan(1500);
  await world.expectWhole(kept.at(-1).id);
  const storedBytes = [...store.files.values()].reduce((sum, { length }) => sum + length, 0);
  const verify = await measure(async () => expect((await verifyRepository(store, { keys })).damage).toEqual([]));
  expect(verify.bytes).toBeLessThan(2 * storedBytes);
  const objectBytes = objects.reduce((sum, { bytes }) => sum + bytes, 0);
  return {
    backups,
    kept: kept.length,
    objects: objects.length,
    objectBytes,
    storedBytes,
    requestsPerBackup,
    restore,
    verify,
  };
};
