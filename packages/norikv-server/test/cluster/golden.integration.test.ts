// Data directories of each feature level (domain/cluster/features.ts) open without loss and accept new writes.
// NORI_UPDATE_GOLDEN=level-N writes the missing files, and `scripts/golden.sh` does that with an earlier commit.
// Existing files are never changed.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Lsm } from 'nori-lsm';
import { IS_LONG, IS_SOAK } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, test } from 'vitest';
import { RELEASES } from '../../../../scripts/releases.mjs';
import type { NodeProcess } from '../node-process.js';
import { expectedEntries, type GoldenWrite, launchAll, makeGolden, send, unpackGolden } from './golden-data.js';
import { checkExpiryEvents, EXPIRY_PREFIX } from './golden-expiries.js';
import { checkLevel16, LEVEL_16_PREFIX } from './golden-level-16.js';
import { checkSideFiles } from './golden-side-files.js';
import { checkTxns, TXN_PREFIX } from './golden-txns.js';
import { checkTransfers, TRANSFER_PREFIX } from './golden-workers.js';
import { temporaryDir } from './launch.js';

const FOLDER = fileURLToPath(new URL('./golden', import.meta.url));

const levelOf = (name: string): number => Number.parseInt(name.slice('level-'.length), 10);

const level = process.env.NORI_UPDATE_GOLDEN;
if (level?.startsWith('level-') === true) {
  // The levels 6 to 11 change nothing that depends on the number of nodes.
  const number = levelOf(level);
  for (const count of number >= 6 && number <= 11 ? [1] : [1, 3]) {
    const path = join(FOLDER, level, `${count === 1 ? 'one-node' : 'three-nodes'}.br`);
    if (existsSync(path)) continue;
    const dir = await temporaryDir();
    await makeGolden(dir.path, count, path, number);
    await dir.remove();
  }
}
/** The clusters take four times as long as the single nodes. Every other test uses the level that is not released yet. */
const isQuick = (name: string): boolean =>
  name.endsWith('one-node.br') && RELEASES.some((release) => release.level >= levelOf(name));
/** Only the soak opens these. Those of levels 10 and 15, or the encrypted one of 0.3.0, have their features. */
const COVERED = /^level-(7|8-5b7106a6|9|11|11-bb1a62d2-plain|11-8e544579|12|13|14)\//;
const golden = readdirSync(FOLDER, { recursive: true, encoding: 'utf8' }).filter(
  (name) =>
    name.endsWith('.br') && (IS_SOAK || level !== undefined || ((IS_LONG || isQuick(name)) && !COVERED.test(name))),
);

const isPlain = (key: string): boolean =>
  ![TXN_PREFIX, EXPIRY_PREFIX, TRANSFER_PREFIX, LEVEL_16_PREFIX].some((prefix) => key.startsWith(prefix));

const entriesOf = async (nodes: readonly NodeProcess[]): Promise<[string, string, string][]> => {
  const client = await NoriClient.connect({ endpoints: nodes.map(({ rpc }) => rpc) });
  try {
    const found: [string, string, string][] = [];
    for await (const { key, value, version } of client.scan({ timeoutMs: 20_000 })) {
      found.push([Buffer.from(key).toString(), Buffer.from(value).toString(), `${version.term},${version.index}`]);
    }
    return found.filter(([key]) => isPlain(key));
  } finally {
    await client.close();
  }
};

/** The expiry times of the keys in a stopped node's tables. */
const expiriesOf = async (dataDir: string, encryptionKeys): Promise<Map<string, number>> => {
  const tables = await Lsm.open({
    dir: join(dataDir, 'store-0/tables'),
    readOnly: true,
    wal: false,
    ...(encryptionKeys && { encryptionKeys }),
  });
  const found = Array.from(tables.scanSync(), ([stored]) => {
    return [Buffer.from(stored.subarray(2)).toString(), tables.getEntry(stored)!.expiresAtMs] as const;
  });
  await tables.close();
  return new Map(found.filter(([key, expiresAtMs]) => expiresAtMs > 0 && isPlain(key)));
};

const checkExpiries = async (dataDir: string, writes: readonly GoldenWrite[], key): Promise<void> => {
  const folders = ['.', ...readdirSync(dataDir).filter((name) => name.startsWith('worker-'))];
  const ofEach = await Promise.all(folders.map((folder) => expiriesOf(join(dataDir, folder), key)));
  const found = new Map(ofEach.flatMap((expiries) => [...expiries]));
  expect([...found.keys()].sort()).toEqual(['for long', 'later']);
  for (const { rows, fromMs, toMs } of writes) {
    const expiresAtMs = found.get(rows[0]!.put ?? '');
    if (expiresAtMs === undefined) continue;
    expect(expiresAtMs - rows[0]!.ttlMs!).toBeGreaterThanOrEqual(fromMs);
    expect(expiresAtMs - rows[0]!.ttlMs!).toBeLessThanOrEqual(toMs);
  }
};

test('the feature level of every release has a golden directory', () => {
  expect(readdirSync(FOLDER)).toEqual(expect.arrayContaining(RELEASES.map((release) => `level-${release.level}`)));
});

test.each(golden)(
  '%s: keeps all data, deduplicates retried writes and accepts new ones',
  { timeout: 120_000 },
  async (name) => {
    const dir = await temporaryDir();
    const { count, workers, key, writes, txns, expiries, sideFiles, transfers } = await unpackGolden(
      join(FOLDER, name),
      dir.path,
    );
    const expected = expectedEntries(writes);
    let nodes = await launchAll(dir.path, count, workers, key);
    expect(await entriesOf(nodes)).toEqual(expected);
    if (sideFiles !== undefined) await checkSideFiles(nodes[0], sideFiles);
    for (const write of writes) expect(await send(nodes, write, 5), JSON.stringify(write.rows)).toEqual(write.answer);
    expect(await entriesOf(nodes)).toEqual(expected);
    if (txns !== undefined) await checkTxns(nodes[0]!, txns);
    // After all retries, because a new write evicts the sessions that have been idle since the directory was written.
    if (transfers !== undefined) await checkTransfers(nodes[0], transfers);
    if (count === 1 && levelOf(name) >= 16) await checkLevel16(nodes[0]);
    if (expiries !== undefined) await checkExpiryEvents(nodes[0]!, expiries);
    const rows = [{ put: '~now', value: 'written now' }];
    const answer = await send(nodes, { client: 3, sequence: 1, rows }, 0);
    await Promise.all(nodes.map((node) => node.stop()));
    for (let i = 1; i <= count; i++) await checkExpiries(join(dir.path, `n${i}`), writes, key);
    nodes = await launchAll(dir.path, count, workers, key);
    expect(await entriesOf(nodes)).toEqual([...expected, ['~now', 'written now', answer.versions[0]!.join()]]);
    await Promise.all(nodes.map((node) => node.kill()));
    await dir.remove();
  },
);
