// Scan indexes across an upgrade from the last release without them, a rollback and a second upgrade.
import { copyFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { buildReleased } from './released-build.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { testWith } from './upgrade-under-load.js';

const COMMIT = 'b23aef0';
const KEYS = 12_000;
const PAGE_KEYS = 50;
const PAGES = 20;
const timeoutMs = 60_000;
const POLL = { timeout: timeoutMs };

const keyOf = (i: number): string => `key${String(i % KEYS).padStart(6, '0')}`;
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

const upgradeAndRollBack = async (one: ServerCluster): Promise<void> => {
  const db = await one.client({ timeoutMs });
  const dir = join(one.dir, 'n1/store-0/tables');
  const model = new Map<string, string>();
  const admin = async (method: string): Promise<{ storage: Record<string, unknown> }> => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    const response = await fetch(`http://${one.rpc(1)}/norikv.v1.Admin/${method}`, request);
    expect(response.status).toBe(200);
    return response.json();
  };
  const files = async (suffix: string): Promise<string[]> =>
    (await readdir(dir)).filter((name) => name.endsWith(suffix)).map((name) => name.slice(0, -suffix.length));
  const orphans = async (): Promise<string[]> => {
    const tables = await files('.sst');
    return (await files('.keys')).filter((number) => !tables.includes(number));
  };
  /** Writes every sixth key as one sorted run. */
  const writeRun = async (run: number): Promise<void> => {
    const keys = Array.from({ length: KEYS / 6 }, (_, i) => keyOf(6 * i + run));
    for (const key of keys) model.set(key, `${key} ${run}`);
    await Promise.all(keys.map((key) => db.put(key, model.get(key)!.padEnd(1024))));
    await admin('Flush');
  };
  const expectModel = async (): Promise<void> => {
    const found: string[][] = [];
    for await (const { key, value } of db.scan({ prefix: 'key' })) found.push([textOf(key), textOf(value).trimEnd()]);
    expect(found).toEqual([...model].sort());
  };
  let start = 0;
  const readsPerPage = async (): Promise<number> => {
    const before = await one.metric(1, 'norikv_sstable_reads_total');
    for (let page = 0; page < PAGES; page++) {
      start += 4567;
      for await (const { key, value } of db.scan({ gte: keyOf(start), limit: PAGE_KEYS })) {
        expect(textOf(value).trimEnd()).toBe(model.get(textOf(key)));
      }
    }
    return ((await one.metric(1, 'norikv_sstable_reads_total')) - before) / PAGES;
  };
  const readsOfCount = async (): Promise<number> => {
    const before = await one.metric(1, 'norikv_sstable_reads_total');
    expect(await db.count({ prefix: 'key' })).toBe(model.size);
    return (await one.metric(1, 'norikv_sstable_reads_total')) - before;
  };
  /** Compaction could reduce the reads of a page too, but only scan indexes let a count read no table. */
  const untilFast = async (): Promise<void> => {
    await expect.poll(readsPerPage, POLL).toBeLessThanOrEqual(PAGE_KEYS);
    await expect.poll(readsOfCount, POLL).toBe(0);
  };

  for (let run = 0; run < 6; run++) await writeRun(run);
  expect(await readsPerPage()).toBeGreaterThan(2 * PAGE_KEYS);

  // Scans alone make the old tables fast.
  await one.upgrade(1);
  expect(await files('.keys')).toEqual([]);
  await untilFast();
  expect(await one.metric(1, 'norikv_lsm_key_file_builds_total{result="ok"}')).toBeGreaterThan(0);
  const { keyFiles, keyFileBytes, keyFileMemoryBytes } = (await admin('Status')).storage;
  for (const each of [keyFiles, keyFileBytes, keyFileMemoryBytes]) expect(Number(each)).toBeGreaterThan(0);
  await writeRun(6);

  // The release compacts the tables, and leaves their scan indexes.
  await one.rollBack(1);
  await expectModel();
  for (let i = 0; i < KEYS; i += 499) if (model.delete(keyOf(i))) await db.delete(keyOf(i));
  for (let run = 0; run < 9; run++) await writeRun(7 + 2 * run);
  await expect.poll(orphans, POLL).not.toEqual([]);
  await one.kill(1);
  // After a crash, the release can reuse the number of an unlisted table whose scan index is still there.
  const [orphan] = await orphans();
  for (const number of await files('.sst')) await copyFile(join(dir, `${orphan}.keys`), join(dir, `${number}.keys`));

  await one.upgrade(1);
  await expectModel();
  await expect.poll(orphans, POLL).toEqual([]);
  await untilFast();
  await expectModel();
  expect(await one.metric(1, 'norikv_lsm_key_files_discarded_total')).toBeGreaterThan(0);
  expect(await one.metric(1, 'norikv_lsm_damaged_sstables')).toBe(0);
};

testWith(COMMIT)(`data of ${COMMIT} gets scan indexes, and survives a rollback`, { timeout: 300_000 }, async () => {
  const binary = await buildReleased(COMMIT);
  const one = await ServerCluster.start({ nodes: 1, binary, args: [...NO_BALLAST, '--block-cache-mb', '2'] });
  onTestFinished(() => one.close());
  await Promise.race([upgradeAndRollBack(one), one.broken]);
});
