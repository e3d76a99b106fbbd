// Emptied replicas on real nodes in virtual time. NORI_UPDATE_GOLDEN=level-13-NAME writes a missing file of data
// directories; existing files are never changed.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { parentOf } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import { replaceFile } from '../../src/adapters/storage/atomic-file.js';
import { groupIdAt } from '../../src/domain/cluster/groups.js';
import { decodeRepairStep } from '../../src/domain/peer-calls/repair-step.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { filesBelow } from '../encryption-keys.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const FOLDER = new URL('./golden/', import.meta.url);
const GROUP = groupIdAt(0);
const KEYS = Array.from({ length: 32 }, (_, i) => `key ${10 + i}`);
const VALUE_BYTES = 16 * 1024;
/** Uncompressed, so that the values fill a disk, and the golden file stays small. */
const OPTIONS = { compression: 'none', memtableBytes: 4 * 1024 * 1024, diskReads: 'sync' };
/** After the last write of any of the directories. */
const WRITTEN_MS = 120_000;

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const storage = () => cluster.nodes.n3.parts?.opened?.store.storage;
const isEmptied = () => storage()?.snapshots.emptied.has(GROUP);
const valueFor = (key) => key.padEnd(VALUE_BYTES, '.');
const holds = (key) => Buffer.from(storage().get(GROUP, Buffer.from(key))?.value ?? []).toString() === valueFor(key);
const problem = (wanted) => cluster.nodes.n3.service.status().problems.find(({ code }) => code === wanted);

/** Corrupts the first key of n3, whose disk has room for half a copy. */
const startDamaged = async (nodeOptions = {}) => {
  cluster = new VirtualCluster(3, 1, OPTIONS);
  await cluster.bootstrap(nodeOptions);
  for (const key of KEYS) await write(cluster, 'n1', put(key, valueFor(key)));
  await cluster.clock.advanceAsync(1000);
  for (const { service } of Object.values(cluster.nodes)) await cluster.settle(service.flush());
  // A later truncation of the log would make room for the copy.
  await cluster.until(() => cluster.nodes.n3.service.status().log.bytes < 8 * VALUE_BYTES, 1000);
  const { disk } = cluster.nodes.n3;
  disk.capacityBytes = 2 ** 40;
  disk.capacityBytes += (KEYS.length * VALUE_BYTES) / 2 - (await disk.freeBytes('/'));
  const [path] = [...(await filesBelow(disk, '/data'))].find(
    ([name, bytes]) => name.endsWith('.sst') && bytes.includes(valueFor(KEYS[0])),
  );
  const file = disk.openSync(path, 'write');
  file.writeSync(new Uint8Array(8), VALUE_BYTES / 2);
  file.closeSync();
  expect(() => holds(KEYS[0])).toThrow();
};

/** Leaves n3 emptied, and without a source until the returned function is called. */
const startEmptied = async () => {
  await startDamaged();
  const { calls } = cluster.nodes.n3.parts.cluster;
  const call = calls.call.bind(calls);
  calls.call = (nodeId, method, body, ...rest) =>
    isEmptied() && method === PEER_METHOD.repair && decodeRepairStep(body).kind === 'open'
      ? Promise.reject(new Error('The call is lost.'))
      : call(nodeId, method, body, ...rest);
  await cluster.until(() => problem('REPLICA_EMPTIED') !== undefined);
  await write(cluster, 'n1', put('later', valueFor('later')));
  return () => Object.assign(calls, { call });
};

const untilHealed = () =>
  cluster.until(
    () => isReady(cluster.nodes.n3) && !['REPLICA_DAMAGED', 'REPLICA_EMPTIED', 'SNAPSHOT_NO_ROOM'].some(problem),
  );

const set = process.env.NORI_UPDATE_GOLDEN;
if (set?.startsWith('level-13') === true && !existsSync(new URL(`${set}.br`, FOLDER))) {
  await startEmptied();
  cluster.close();
  const golden = {};
  for (const [id, node] of Object.entries(cluster.nodes)) {
    golden[id] = Array.from(await filesBelow(node.kill(), '/data'), ([path, bytes]) => [
      path,
      bytes.toString('base64'),
    ]);
  }
  writeFileSync(new URL(`${set}.br`, FOLDER), brotliCompressSync(JSON.stringify(golden)));
}

test('an emptied node reports REPLICA_EMPTIED, is not ready, and reads from the others (rule 25)', async () => {
  const allowCopies = await startEmptied();
  expect(problem('REPLICA_EMPTIED').message).toContain('to make room for a snapshot');
  expect(cluster.nodes.n3.service.status()).toMatchObject({
    ready: false,
    reasons: ['The node is replacing its data with a snapshot'],
  });
  expect(await cluster.keys('n3', 'stale_ok')).toEqual([...KEYS, 'later']);
  allowCopies();
  await untilHealed();
  expect([...KEYS, 'later'].every(holds)).toBe(true);
});

test('a node still knows its damage after a kill, without a scrub or a read', async () => {
  await startDamaged();
  // Without all its peers, the replica keeps its keys.
  cluster.nodes.n2.kill();
  await cluster.clock.advanceAsync(1000);
  cluster.start('n3', { disk: cluster.nodes.n3.kill(), config: { scrubBytesPerSecond: 0 } });
  await cluster.until(() => isReady(cluster.nodes.n3));
  expect(storage().integrity.damage()).toHaveLength(1);
});

test.each(readdirSync(FOLDER).filter((name) => name.startsWith('level-13')))(
  '%s: an emptied replica opens, is not ready, and heals (rule 25)',
  async (name) => {
    const golden = JSON.parse(brotliDecompressSync(readFileSync(new URL(name, FOLDER))).toString());
    const start = async (id) => {
      const disk = new MemoryFileSystem();
      for (const [path, content] of golden[id]) {
        await disk.mkdir(parentOf(path));
        await replaceFile(disk, path, [Buffer.from(content, 'base64')]);
      }
      return cluster.start(id, { disk });
    };
    cluster = new VirtualCluster(3, 1, OPTIONS);
    await cluster.clock.advanceAsync(WRITTEN_MS);
    const node = await start('n3');
    await cluster.clock.advanceAsync(3000);
    expect([node.failure, isEmptied(), isReady(node)]).toEqual([undefined, true, false]);
    expect(() => holds(KEYS[1])).toThrow('is replacing its data');
    await start('n1');
    await start('n2');
    await untilHealed();
    expect(await cluster.keys('n3')).toEqual([...KEYS, 'later']);
    expect([...KEYS, 'later'].every(holds)).toBe(true);
  },
);
