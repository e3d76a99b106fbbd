// Encryption at rest in whole nodes, in virtual time: changes of the key, power loss during them, and refused starts.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { bytesByKey, encryptedFileSystem, parentOf } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { AtomicFile, replaceFile } from '../../src/adapters/storage/atomic-file.js';
import { openDataDir, readIdentity } from '../../src/adapters/storage/data-dir.js';
import { isReleased } from '../../src/core/health/old-keys.js';
import { filesBelow, filesWith, idOf, KEY_A, KEY_B, KEY_C } from '../encryption-keys.js';
import { watchKeyStreams } from '../key-streams.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';

const MARKER = 'a-marker-in-each-key';
const KEYS = Array.from({ length: 90 }, (_, at) => `${String(at).padStart(3, '0')} ${MARKER}`.padEnd(1000, '.'));
/** How many of the crashed disks are also started. */
const RESTARTS = roundsFromEnv(6, 60, 'NORI_CRASHES');

/** Its keys are in tables, and in several log segments. */
const loadedCluster = async (size, encryptionKeys, config = {}) => {
  const cluster = new VirtualCluster(size, 3, { historyBytes: 2 ** 20, ...config });
  cluster.keyStreams = watchKeyStreams();
  onTestFinished(() => cluster.close());
  await cluster.bootstrap({ n1: { encryptionKeys }, n2: { encryptionKeys }, n3: { encryptionKeys } });
  for (let at = 0; at < KEYS.length; at += 30) {
    for (const { service } of Object.values(cluster.nodes)) await cluster.settle(service.flush());
    await cluster.put('n1', KEYS.slice(at, at + 30));
  }
  await cluster.clock.advanceAsync(2000);
  return cluster;
};

const restart = async (cluster, nodeId, encryptionKeys, other) => {
  const disk = cluster.nodes[nodeId].kill();
  const node = cluster.start(nodeId, { disk: other ?? disk, encryptionKeys });
  await cluster.until(() => isReady(node) || node.failure !== undefined);
  return node;
};

const statusOf = (node) => node.service.status().encryption;
const isRewritten = (node) =>
  isReady(node) &&
  statusOf(node)
    .keys.slice(1)
    .every(({ isNeeded }) => !isNeeded);
const problemsOf = (node) => node.service.status().problems.map(({ code }) => code);

test.each([
  ['turning it on', undefined, [KEY_A], 3],
  ['a rotation', [KEY_A], [KEY_B, KEY_A], 3],
  ['turning it off', [KEY_A], ['plaintext', KEY_A], 2],
])('a power loss at any step of %s loses nothing, and NORIKV lists every key in use', async (_, from, to, format) => {
  const rng = new Rng(seedFromEnv());
  const cluster = await loadedCluster(1, from);
  const disk = cluster.nodes.n1.kill();
  expect((await filesWith(disk, '/data', MARKER)).length > 0).toBe(from === undefined);
  // As a crash during a save leaves it.
  await disk.link('/data/store-0/meta', '/data/store-0/fence.tmp');
  const node = cluster.start('n1', { disk, encryptionKeys: to });
  const [crashes, delay] = [[], disk.onOperation];
  disk.onOperation = (operation) => {
    crashes.push(disk.crash(rng), disk.crash(rng));
    return delay(operation);
  };
  await cluster.until(() => isRewritten(node)).catch(() => {});
  expect(isRewritten(node), JSON.stringify(node.failure?.message ?? statusOf(node))).toBe(true);

  const done = await restart(cluster, 'n1', format === 3 ? to.slice(0, 1) : undefined);
  expect(done.failure).toBeUndefined();
  expect(await cluster.keys('n1')).toEqual(KEYS);
  expect(await readIdentity(done.disk, '/data')).toMatchObject({ format });
  expect((await filesWith(done.disk, '/data', MARKER)).length > 0).toBe(format === 2);

  const started = new Set(Array.from({ length: RESTARTS }, () => rng.pick(crashes)));
  for (const crashed of crashes) {
    const { encryptionKeyIds: listed = [] } = await readIdentity(crashed, '/data');
    const inUse = Object.keys(await bytesByKey(crashed, '/data')).filter((id) => id.length === 32);
    expect(listed).toEqual(expect.arrayContaining(inUse));
    await expect(new AtomicFile(encryptedFileSystem(crashed, to), '/data/store-0/meta').load()).resolves.toBeDefined();
    if (!started.has(crashed)) continue;
    const needed = to.filter((key, at) => at === 0 || listed.includes(idOf(key)));
    const again = await restart(cluster, 'n1', needed, crashed);
    expect(again.failure).toBeUndefined();
    expect(await cluster.keys('n1')).toEqual(KEYS);
    await cluster.until(() => isRewritten(again));
  }
});

test('a node serves while old tables remain, and keeps their key', async () => {
  const cluster = await loadedCluster(1, [KEY_A]);
  const node = cluster.start('n1', { disk: cluster.nodes.n1.kill(), encryptionKeys: [KEY_B, KEY_A] });
  node.disk.onOperation = ({ kind, path }) =>
    kind === 'unlink' && path.endsWith('.sst') ? new Promise(() => {}) : undefined;
  await cluster.until(() => isReady(node) && problemsOf(node).includes('OLD_KEY_IN_USE'));
  expect(await cluster.keys('n1')).toEqual(KEYS);
  expect(statusOf(node).oldKeys[0].neededBy).toEqual(['n1']);
  expect((await readIdentity(node.disk, '/data')).encryptionKeyIds).toContain(idOf(KEY_A));
});

test('a wrong or missing key names the ID, and writes nothing', async () => {
  const cluster = await loadedCluster(1, [KEY_A]);
  const expectRefused = async (disk, encryptionKeys, missing) => {
    const node = cluster.start('n1', { disk, encryptionKeys });
    const writes = [];
    disk.onOperation = (operation) => void writes.push(operation);
    await cluster.until(() => node.failure !== undefined || isReady(node));
    expect(node.failure).toMatchObject({ code: 'KEY_MISSING', message: expect.stringContaining(idOf(missing)) });
    expect(writes).toEqual([]);
  };
  const disk = cluster.nodes.n1.kill();
  for (const keys of [undefined, [KEY_B], ['plaintext'], [KEY_A.replace('0', 'O')]]) {
    await expectRefused(disk.kill(), keys, KEY_A);
  }
  const withForeignFile = disk.kill();
  await new AtomicFile(encryptedFileSystem(withForeignFile, KEY_C), '/data/store-0/last-backup').save(Uint8Array.of(1));
  await expectRefused(withForeignFile, [KEY_A], KEY_C);
  await addIdleWorker(disk, KEY_B);
  await expectRefused(disk, [KEY_A], KEY_B);
});

/** The directory of a worker that the cluster has not admitted. */
const addIdleWorker = async (disk, key) => {
  const dir = await openDataDir({
    fs: encryptedFileSystem(disk, key),
    dir: '/data/worker-1',
    nodeId: 'n1~1',
    nowMs: 0,
  });
  await dir.saveIdentity({ clusterId: '0'.repeat(32), phase: 'joining' });
  await dir.lock.release();
};

test('the directory of a worker that does not run keeps its key needed', async () => {
  const cluster = await loadedCluster(1, [KEY_A]);
  await addIdleWorker(cluster.nodes.n1.kill(), KEY_A);
  const node = await restart(cluster, 'n1', [KEY_B, KEY_A]);
  await cluster.until(() => statusOf(node).keys[1].bytes === 0);
  expect(statusOf(node).oldKeys).toEqual([{ keyId: idOf(KEY_A), neededBy: ['n1'], unknown: [] }]);
});

test.each(['spread', 'gather'])(
  'an old key is released only while all nodes confirm it (%s)',
  async (leaderPlacement) => {
    const cluster = await loadedCluster(3, [KEY_A], { leaderPlacement });
    const n1 = await restart(cluster, 'n1', [KEY_B, KEY_A]);
    const verdict = () => statusOf(n1).oldKeys[0];
    await cluster.until(() => isRewritten(n1) && verdict().unknown.length === 0);
    expect(verdict().neededBy).toEqual(['n2', 'n3']);
    await restart(cluster, 'n2', [KEY_C, KEY_A]);
    await restart(cluster, 'n3', ['plaintext', KEY_A]);
    await cluster.until(() => isReleased(verdict()) && problemsOf(n1).includes('ENCRYPTION_DIFFERS'));

    cluster.nodes.n3.kill();
    await cluster.clock.advanceAsync(100);
    expect(verdict().unknown).toEqual(['n3']);
    // An empty node with another key receives snapshots.
    const n3 = await restart(cluster, 'n3', [KEY_C], new MemoryFileSystem());
    await cluster.until(() => isReleased(verdict()) && !problemsOf(n1).includes('ENCRYPTION_DIFFERS'));
    expect(await cluster.keys('n3', 'stale_ok')).toEqual(KEYS);
    expect(await filesWith(n3.disk, '/data', MARKER)).toEqual([]);

    cluster.wires.hold('n2', 'n1', 3_600_000);
    await cluster.clock.advanceAsync(7000);
    expect(verdict().unknown).toEqual(['n2']);
  },
);

test.each(['n3', 'n4', 'n3~1'])(
  'an encrypted cluster admits the empty %s only with a key source (rule 4)',
  async (id) => {
    const cluster = await loadedCluster(3, [KEY_A]);
    cluster.nodes[id]?.kill();
    const start = async (options) => {
      const node = cluster.start(id, { host: id.replace('~', 'w'), ...options });
      await cluster.until(() => isReady(node) || node.failure !== undefined);
      return node;
    };
    const members = () => cluster.nodes.n1.parts.cluster.meta.state.nodes;
    const before = members().get(id)?.number;
    const refused = await start({});
    expect(refused.failure).toMatchObject({
      code: 'KEY_REQUIRED',
      message: expect.stringContaining('received no data'),
    });
    expect([members().get(id)?.number, await filesWith(refused.disk, '/data', MARKER)]).toEqual([before, []]);
    const admitted = await start({ disk: refused.kill(), encryptionKeys: id === 'n4' ? ['plaintext'] : [KEY_B] });
    expect(admitted.failure).toBeUndefined();
  },
);

test('once a member has turned encryption off, a node without keys joins and reports the difference', async () => {
  const cluster = await loadedCluster(3, [KEY_A]);
  await restart(cluster, 'n1', ['plaintext', KEY_A]);
  await cluster.clock.advanceAsync(3000);
  const n4 = cluster.start('n4');
  await cluster.until(() => isReady(n4) && problemsOf(n4).includes('ENCRYPTION_DIFFERS'));
});

test.each([
  ['meta', /meta$/, 'DATA_CORRUPT'],
  ['the log', /\.wal$/, 'DATA_CORRUPT'],
  ['a dispensable file', /time-anchors$/, undefined],
])('a flipped bit in the key ID of %s is damage, not a missing key', async (_, name, code) => {
  const cluster = await loadedCluster(1, [KEY_A]);
  const disk = cluster.nodes.n1.kill();
  const [path, bytes] = [...(await filesBelow(disk, '/data'))].find(([each]) => name.test(each));
  bytes[15] ^= 1;
  await replaceFile(disk, path, [bytes]);
  expect((await restart(cluster, 'n1', [KEY_B, KEY_A])).failure?.code).toBe(code);
});

test.each([
  ['header', 15],
  ['block', 200],
])('tables of an old key with a damaged %s are repaired, and then the key can go', async (_, offset) => {
  const cluster = await loadedCluster(3, [KEY_A]);
  const disk = cluster.nodes.n1.kill();
  for (const [path, bytes] of await filesBelow(disk, '/data')) {
    bytes[offset] ^= 1;
    if (path.endsWith('.sst')) await replaceFile(disk, path, [bytes]);
  }
  const node = await restart(cluster, 'n1', [KEY_B, KEY_A]);
  const repair = () => node.parts.integrity.status().repair;
  await cluster.until(() => isRewritten(node) && repair().repaired > 0 && repair().damaged.length === 0);
  await restart(cluster, 'n1', [KEY_B]);
  expect(await cluster.keys('n1', 'stale_ok')).toEqual(KEYS);
});

// NORI_UPDATE_GOLDEN=encrypted-NAME writes a missing file; existing files are never changed.
const FOLDER = new URL('./golden/', import.meta.url);
const GOLDEN = [...new Set([...readdirSync(FOLDER), `${process.env.NORI_UPDATE_GOLDEN}.br`])].filter((name) =>
  name.startsWith('encrypted'),
);

test.each(GOLDEN)('%s: a directory of format 3, with files under two keys, keeps its data', async (name) => {
  const golden = new URL(name, FOLDER);
  if (!existsSync(golden)) {
    const cluster = await loadedCluster(1, [KEY_A], { historyBytes: 0 });
    const { disk } = cluster.start('n1', { disk: cluster.nodes.n1.kill(), encryptionKeys: [KEY_B, KEY_A] });
    let midway: MemoryFileSystem | undefined;
    disk.onOperation = ({ kind, path }) => {
      if (kind === 'create' && path.includes('.sst')) midway ??= disk.kill();
    };
    await cluster.until(() => midway !== undefined);
    const files = Array.from(await filesBelow(midway, '/data'), ([path, bytes]) => [path, bytes.toString('base64')]);
    writeFileSync(golden, brotliCompressSync(JSON.stringify(files)));
  }
  const disk = new MemoryFileSystem();
  for (const [path, content] of JSON.parse(brotliDecompressSync(readFileSync(golden)).toString())) {
    await disk.mkdir(parentOf(path));
    await replaceFile(disk, path, [Buffer.from(content, 'base64')]);
  }
  const encryptionKeyIds = [KEY_A, KEY_B].map(idOf);
  expect(await readIdentity(disk, '/data')).toMatchObject({ format: 3, encryptionKeyIds });
  expect(Object.keys(await bytesByKey(disk, '/data'))).toEqual(expect.arrayContaining(encryptionKeyIds));
  const cluster = new VirtualCluster(1, 3);
  onTestFinished(() => cluster.close());
  await cluster.bootstrap({ n1: { disk, encryptionKeys: [KEY_B, KEY_A] } });
  await cluster.put('n1', ['new']);
  await cluster.until(() => isRewritten(cluster.nodes.n1));
  expect(await cluster.keys('n1')).toEqual([...KEYS, 'new']);
});

test('a node starts with a new key, whichever of its writes finds the disk full', async () => {
  const cluster = await loadedCluster(1, [KEY_A], { ballastBytes: 256 * 1024 });
  const stopped = cluster.nodes.n1.kill();
  for (let step = 0, hasFilled = true; hasFilled; step++) {
    const disk = stopped.crash(new Rng(step));
    const node = cluster.start('n1', { disk, encryptionKeys: [KEY_B, KEY_A] });
    const delay = disk.onOperation;
    let created = 0;
    hasFilled = false;
    disk.onOperation = (operation) => {
      if (operation.kind !== 'create' || node.running !== undefined || created++ !== step) return delay(operation);
      hasFilled = true;
      disk.capacityBytes = 2 ** 40;
      return disk.freeBytes('/').then((free) => void (disk.capacityBytes -= free));
    };
    await cluster.until(() => node.running !== undefined || node.failure !== undefined);
    expect(node.failure?.message, `at file ${step}`).toBeUndefined();
    node.kill();
  }
});
