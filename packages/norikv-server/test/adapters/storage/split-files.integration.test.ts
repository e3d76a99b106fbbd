// The exchange of a node's files after a split (docs/rules.md, 23), on the disk of a real node.
import { systemClock } from 'nori-io';
import type { MemoryFileSystem } from 'nori-io/memory';
import { WalStorage } from 'nori-raft/wal-storage';
import { IS_LONG, Rng, seedFromEnv } from 'nori-testkit';
import { beforeAll, expect, test } from 'vitest';
import { replaceFile } from '../../../src/adapters/storage/atomic-file.js';
import { openDataDir } from '../../../src/adapters/storage/data-dir.js';
import { removeTree } from '../../../src/adapters/storage/remove-tree.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { completeSplit } from '../../../src/wiring/split.js';
import { filesBelow } from '../../encryption-keys.js';
import { NEW_GROUPS, SplitCluster } from '../../wiring/split-cluster.js';

const DIR = '/data';
const [IDENTITY, TABLES, COPY] = [`${DIR}/NORIKV`, `${DIR}/store-0/tables`, `${DIR}/store-0/split/tables`];
const seed = seedFromEnv();

/** The disk when the meta file has just got the commit, and when the node is about to start again. */
const disks: Record<'saved' | 'closed', MemoryFileSystem> = {};
/** From before the split, and from the seal. */
const identities: Buffer[] = [];

const contentOf = async (fs: MemoryFileSystem, dir: string): Promise<string[]> =>
  Array.from(await filesBelow(fs, dir), ([path, bytes]) => `${path.split('/').at(-1)} ${bytes.toString('base64')}`);

const identityOn = async (fs: MemoryFileSystem): Promise<Buffer> =>
  [...(await filesBelow(fs, DIR))].find(([path]) => path.endsWith('NORIKV'))[1];

beforeAll(async () => {
  const cluster = await SplitCluster.start(1);
  const { disk, service, parts } = cluster.nodes.n1;
  await cluster.put('n1', ['a', 'b', 'c']);
  await cluster.settle(service.flush());
  identities.push(await identityOn(disk));
  const { log } = parts.opened;
  const discard = log.discard.bind(log);
  log.discard = (group) => {
    // Only what is synced survives.
    disks.saved = disk.crash({ next: () => 0 });
    return discard(group);
  };
  const { onOperation } = disk;
  disk.onOperation = (operation) => {
    if (operation.kind === 'lock') disks.closed ??= disk.kill();
    return onOperation(operation);
  };
  await cluster.split();
  cluster.close();
  identities.push(await identityOn(disks.closed));
});

const newLayoutOf = async (fs: MemoryFileSystem) => {
  const replicas = Array.from({ length: NEW_GROUPS }, (_, at) => ({ groupId: at + 1, replicaId: 2, removed: false }));
  return { groups: NEW_GROUPS, sealedAttempt: undefined, replicas, tables: await contentOf(fs, COPY) };
};

const environment = { clock: systemClock, random: () => 0.5, dir: DIR };

/** The first steps of a start. */
const exchange = async (fs: MemoryFileSystem): Promise<void> => {
  const dataDir = await openDataDir({ fs, dir: DIR, nodeId: 'n1', nowMs: 0 });
  const node = { ...environment, fs, dataDir, config: { dataDir: DIR }, logger: silentLogger };
  await completeSplit(node).finally(() => dataDir.lock.release());
};

const layoutOf = async (fs: MemoryFileSystem) => {
  const { groups, sealedAttempt, clusterId } = JSON.parse((await identityOn(fs)).toString());
  const options = { ...environment, dir: `${DIR}/store-0/raft`, nodeId: 'n1', clusterId, fs, lock: false };
  const log = await WalStorage.open(options);
  const replicas = log.storedGroups.filter(({ groupId }) => groupId > 0).sort((a, b) => a.groupId - b.groupId);
  await log.close();
  return { groups, sealedAttempt, replicas, tables: await contentOf(fs, TABLES) };
};

/** Runs the exchange, and returns what `interrupt` has left of the disk before each file operation, and at the end. */
const interrupted = async (fs: MemoryFileSystem, interrupt): Promise<MemoryFileSystem[]> => {
  const remains: MemoryFileSystem[] = [];
  fs.onOperation = () => void remains.push(interrupt(fs));
  await expect(exchange(fs), `NORI_SEED=${seed}`).resolves.toBeUndefined();
  fs.onOperation = undefined;
  return [...remains, interrupt(fs)];
};

test.each(IS_LONG ? ['closed', 'saved'] : ['closed'])(
  'repeated crashes and power losses at any operation leave the new layout (%s) (rule 23)',
  async (at) => {
    const rng = new Rng(seed);
    const [kill, powerLoss] = [(fs) => fs.kill(), (fs) => fs.crash(rng)];
    const expected = await newLayoutOf(disks[at]);
    let runs = 0;
    for (const first of [kill, powerLoss]) {
      for (const afterFirst of await interrupted(disks[at].kill(), first)) {
        // A power loss may still undo what the killed process had not synced.
        const [untouched, ...later] = await interrupted(afterFirst, powerLoss);
        for (const fs of [untouched, ...rng.shuffle(later).slice(0, IS_LONG ? undefined : 1)]) {
          await expect(exchange(fs), `NORI_SEED=${seed}`).resolves.toBeUndefined();
          expect(await layoutOf(powerLoss(fs)), `NORI_SEED=${seed}`).toEqual(expected);
          runs++;
        }
      }
    }
    expect(runs).toBeGreaterThan(50);
  },
);

test('an operation that fails ends the start, and the next one completes the exchange', async () => {
  const kinds = ['create', 'write', 'datasync', 'rename', 'mkdir', 'sync-dir'];
  for (let after = 0; ; after++) {
    const fs = disks.closed.kill();
    const fault = fs.inject({ on: kinds, after, code: 'IO_FAILED' });
    await exchange(fs).catch((error) => expect(fault.hits, error.message).toBe(1));
    if (fault.hits === 0) return expect(after).toBeGreaterThan(15);
    const restarted = fs.kill();
    await exchange(restarted);
    expect(await layoutOf(restarted)).toEqual(await newLayoutOf(disks.closed));
  }
});

test('a full disk does not keep the node from its new layout (rule 23)', async () => {
  const fs = disks.closed.kill();
  await replaceFile(fs, `${DIR}/store-0/ballast`, [new Uint8Array(2 ** 20)]);
  fs.capacityBytes = Number.MAX_SAFE_INTEGER;
  // Other programs take what the exchange frees by itself.
  fs.capacityBytes -= (await fs.freeBytes('/')) + 2 ** 19;
  await expect(exchange(fs)).resolves.toBeUndefined();
  fs.capacityBytes = Number.POSITIVE_INFINITY;
  expect(await layoutOf(fs)).toEqual(await newLayoutOf(disks.closed));
});

test('an old identity file that is put back removes no table (rule 23)', async () => {
  for (const identity of identities) {
    const fs = disks.closed.kill();
    await exchange(fs);
    await removeTree(fs, `${DIR}/store-0/split`);
    await replaceFile(fs, IDENTITY, [identity]);
    await expect(exchange(fs)).resolves.toBeUndefined();
    expect(await layoutOf(fs)).toEqual(await newLayoutOf(disks.closed));
  }
});

test('a node without its copy does not start, and keeps its old tables', async () => {
  const fs = disks.closed.kill();
  const before = await contentOf(fs, TABLES);
  await removeTree(fs, COPY);
  await expect(exchange(fs)).rejects.toMatchObject({ code: 'DATA_CORRUPT' });
  expect(await contentOf(fs, TABLES)).toEqual(before);
});
