// Data directories from three moments of a split. Those named boundary-NAME have a boundary, and the last cursor
// of a watch. NORI_UPDATE_GOLDEN=boundary-NAME or level-12-NAME writes a missing file; existing files are never changed.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { parentOf } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { replaceFile } from '../../src/adapters/storage/atomic-file.js';
import { readIdentity } from '../../src/adapters/storage/data-dir.js';
import { incrementOf, transact, valuesOf } from '../core/txns.js';
import { filesBelow } from '../encryption-keys.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import { isReady } from './virtual-cluster.js';
import { syncedWatcher } from './watcher.js';

const FOLDER = new URL('./golden/', import.meta.url);
const KEYS = Array.from({ length: 20 }, (_, i) => `counter ${i}`);
/** After the last write of any of the directories. */
const WRITTEN_MS = 60_000;
const WATCH = { prefixes: ['counter '] };

const hasBoundary = (name) => name.startsWith('boundary-');
const isSet = (name) => name.startsWith('level-12') || hasBoundary(name);
const optionsOf = (name) => ({ hasDefaultGroups: true, ...(hasBoundary(name) && { historyBytes: 2 ** 20 }) });

/** Each client increments all keys once, however often it retries. Returns the first key's value in its result. */
const increment = async (cluster, client, ageMs = 0) => {
  const identity = { clientId: String(client).repeat(32), sequence: 1, floor: 1, ageMs };
  const writes = KEYS.map((key) => incrementOf(key));
  return (await cluster.settle(transact(cluster.nodes.n1.forwarder, { writes }, { identity }))).writes[0].value;
};

const makeGolden = async (name) => {
  const cluster = await SplitCluster.start(1, optionsOf(name));
  const node = cluster.nodes.n1;
  const disks = {};
  const keep = (moment) => (disks[moment] ??= node.disk.crash(new Rng(1)));
  const watcher = hasBoundary(name) ? await syncedWatcher(cluster, 'n1', WATCH) : undefined;
  await increment(cluster, 1);
  const { metaClient } = node.parts.cluster;
  const propose = metaClient.propose.bind(metaClient);
  vi.spyOn(metaClient, 'propose').mockImplementation((command, ...rest) => {
    if (command.type === 'commit-split') keep('sealed');
    return propose(command, ...rest);
  });
  const { onOperation } = node.disk;
  node.disk.onOperation = (operation) => {
    if (operation.path.includes('former-tables')) keep('committed');
    return onOperation(operation);
  };
  await cluster.split();
  await increment(cluster, 2);
  keep('split');
  cluster.close();
  const golden = { cursor: watcher?.last.cursor };
  for (const [moment, disk] of Object.entries(disks)) {
    golden[moment] = Array.from(await filesBelow(disk, '/data'), ([path, bytes]) => [path, bytes.toString('base64')]);
  }
  writeFileSync(new URL(name, FOLDER), brotliCompressSync(JSON.stringify(golden)));
};

const set = process.env.NORI_UPDATE_GOLDEN ?? '';
if (isSet(set) && !existsSync(new URL(`${set}.br`, FOLDER))) await makeGolden(`${set}.br`);

const MOMENTS = [
  ['sealed', { groups: 1, sealedAttempt: expect.any(Number) }, 1],
  ['committed', { groups: 1, sealedAttempt: expect.any(Number) }, 1],
  ['split', { groups: NEW_GROUPS }, 2],
];
const cases = readdirSync(FOLDER)
  .filter(isSet)
  .flatMap((name) => MOMENTS.map((moment) => [name, ...moment]));

test.each(cases)(
  '%s, %s: ends in the new groups, keeps all data and deduplicates retries',
  async (name, moment, identity, clients) => {
    const golden = JSON.parse(brotliDecompressSync(readFileSync(new URL(name, FOLDER))).toString());
    const disk = new MemoryFileSystem();
    for (const [path, content] of golden[moment]) {
      await disk.mkdir(parentOf(path));
      await replaceFile(disk, path, [Buffer.from(content, 'base64')]);
    }
    expect(await readIdentity(disk, '/data')).toMatchObject(identity);
    const cluster = new SplitCluster(1, 1, optionsOf(name));
    onTestFinished(() => cluster.close());
    await cluster.clock.advanceAsync(WRITTEN_MS);
    const node = cluster.start('n1', { disk });
    await cluster.until(() => isReady(node));
    await cluster.untilSplit();
    for (let client = 1; client <= clients; client++) {
      expect(await increment(cluster, client, WRITTEN_MS)).toBe(BigInt(client));
    }
    await increment(cluster, 9);
    const read = await cluster.settle(transact(node.forwarder, { reads: KEYS }));
    expect(valuesOf(read)).toEqual(KEYS.map(() => String(clients + 1)));
    // Until the commit, the split has no boundary.
    if (!hasBoundary(name) || moment === 'sealed') return;
    expect(cluster.splitOf().boundary).toBeDefined();
    const watcher = await syncedWatcher(cluster, 'n1', { ...WATCH, cursor: golden.cursor });
    const expected = KEYS.flatMap((key) => Array.from({ length: clients }, (_, i) => `put ${key} ${i + 2}`));
    await cluster.clock.advanceAsync(1000);
    expect(watcher.changes.sort()).toEqual(expected.sort());
  },
);
