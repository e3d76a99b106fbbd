// What transactions cost on a node with default settings, in log entries and syncs.
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { NodeProcess } from '../node-process.js';
import { temporaryDir } from './launch.js';

const dir = await temporaryDir();
let node: NodeProcess;
let db: NoriClient;

const readCounts = async () => {
  const page = await (await fetch(`${node.http}/metrics`)).text();
  const countOf = (name) => Number(new RegExp(`^norikv_${name}_duration_seconds_count (\\S+)`, 'm').exec(page)[1]);
  return [countOf('raft_commit'), countOf('wal_fsync')];
};

const costOf = async (work: () => Promise<unknown>) => {
  const before = await readCounts();
  await work();
  const [entries, syncs] = (await readCounts()).map((count, at) => count - before[at]);
  return { entries, syncs };
};

const storeIndexed = (id: number) =>
  db.transact(async (tx) => {
    await tx.get(`item:${id}`);
    for (const prefix of ['item', ...'abcdefghi']) tx.put(`${prefix}:${id}`, 'value');
  });

beforeAll(async () => {
  node = await NodeProcess.start(dir.path, ['--ballast-mb', '0']);
  db = await NoriClient.connect({ endpoints: [node.rpc], timeoutMs: 60_000 });
  // Raises the feature level.
  await storeIndexed(0);
});

afterAll(async () => {
  await db?.close();
  await node?.destroy();
  await dir.remove();
});

test('a transaction over ten keys is one log entry', async () => {
  const { entries } = await costOf(async () => {
    for (let id = 1; id <= 20; id++) await storeIndexed(id);
  });
  expect(Math.round(entries / 20)).toBe(1);
});

test('concurrent transactions with one counter share their syncs', async () => {
  const sell = (_, id) =>
    db.transact((tx) => {
      tx.put(`sale:${id}`, 'value');
      tx.increment('sold');
    });
  const { syncs } = await costOf(() => Promise.all(Array.from({ length: 200 }, sell)));
  expect(await db.getString('sold')).toBe('200');
  expect(syncs / 200).toBeLessThanOrEqual(0.1);
});
