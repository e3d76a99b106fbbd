// Backups, recoveries, checks, compactions and copied directories across a split, on real nodes in virtual time.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { backupHandlers } from '../../src/adapters/backup/messages.js';
import { prepareCopy } from '../../src/backup/prepare-copy.js';
import { previewRecovery, recover } from '../../src/backup/recover/recover.js';
import { Repository } from '../../src/backup/repository/repository.js';
import { verifyRepository } from '../../src/backup/repository/verify.js';
import { openWriter } from '../../src/backup/repository/writer.js';
import { readKeys } from '../../src/backup/restore/read-keys.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { followCluster } from '../../src/backup/take/follow.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { collect } from '../backup/repository/archive.js';
import { text } from '../core/fixture.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import { isReady } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const keysOf = (prefix, count = 20) => Array.from({ length: count }, (_, i) => `${prefix}${1000 + i}`);
const [A, B, C] = ['a', 'b', 'c'].map((prefix) => keysOf(prefix));
const rng = new Rng(1);
const randomBytes = (length) => rng.bytes(length);
let cluster: SplitCluster;
let store: DirectoryStore;

afterEach(() => cluster.close());

const start = async (size = 3, config = {}) => {
  cluster = await SplitCluster.start(size, { historyBytes: 2 ** 24, ...config });
  store = new DirectoryStore(new MemoryFileSystem(), '/backups');
  await cluster.put('n1', A);
};

const pass = (ms) => cluster.clock.advanceAsync(ms);

/** The cluster through one node. With `isDirect`, members are called without that relay, as the command prefers. */
const sourceOf = (via, isDirect = false, onCall = (_method, _nodeId?) => {}) => {
  const calling = (find, nodeId?) =>
    new Proxy(
      {},
      {
        get:
          (_, method) =>
          async (...args) => {
            await onCall(method, nodeId);
            return find()[method](...args);
          },
      },
    );
  const { layout, startGroups, cut, recordBackup } = calling(() => cluster.nodes[via].backup);
  const entryOf = (id) => cluster.nodes[isDirect && cluster.nodes[id].isRunning ? id : via].backup;
  return { layout, startGroups, cut, recordBackup, node: (id) => calling(() => entryOf(id).node(id), id) };
};

const withWriter = async (work) => {
  const { clusterId } = cluster.running[0].parts.cluster;
  const common = { clusterId, clock: cluster.clock, randomBytes };
  const holder = { host: 'here', pid: 1, isAlive: () => true };
  const writer = await cluster.settle(openWriter(store, { ...common, holder, objectBytes: 64 * 1024 }));
  return cluster.settle(work({ ...common, writer }).finally(() => writer.close()));
};

const summaryOf = ({ backup, snapshots }) => [backup.kind, backup.groupCount, ...new Set(snapshots.values())].join(' ');
const backUp = async (source = sourceOf('n1')) =>
  summaryOf(await withWriter((options) => takeBackup({ ...options, source })));
const recoverFrom = (source, lost) => withWriter((options) => recover({ ...options, source, lost }));

/** The keys that a restore of each backup has. A key that is in two groups appears twice. */
const restoredKeys = async () => {
  expect((await verifyRepository(store)).damage).toEqual([]);
  const repository = await Repository.open(store);
  const all = [];
  for (const { id } of await repository.list()) {
    const scratch = { tempDir: '/tmp', fs: new MemoryFileSystem(), clock: cluster.clock };
    const rows = await cluster.settle(collect(readKeys({ reader: await repository.read(id), ...scratch })));
    all.push(rows.flatMap((batch) => batch.map(({ key }) => text(key))).sort());
  }
  return all;
};

/** Begins a split, and runs `fault` when all replicas are sealed. */
const splitWith = async (fault) => {
  let hasRun = false;
  for (const { parts } of cluster.running) {
    const client = parts.cluster.metaClient;
    const propose = client.propose.bind(client);
    vi.spyOn(client, 'propose').mockImplementation(async (command, ...rest) => {
      if (command.type === 'commit-split' && !hasRun) {
        hasRun = true;
        await fault();
      }
      return propose(command, ...rest);
    });
  }
  await cluster.begin();
  await cluster.until(() => hasRun, 5);
};

/** n3 stays sealed, and does not learn of the commit. */
const splitWithoutN3 = async () => {
  await splitWith(() => cluster.partition('n3', ['n1', 'n2']));
  const hasSplit = (id) => cluster.nodes[id].parts.router?.groupCount === NEW_GROUPS && isReady(cluster.nodes[id]);
  await cluster.until(() => ['n1', 'n2'].every(hasSplit));
};

const lose = async (...ids) => {
  for (const id of ids) cluster.nodes[id].kill();
  await pass(15_000);
};

const killAll = () => Object.fromEntries(Object.entries(cluster.nodes).map(([id, node]) => [id, node.kill()]));
const startFrom = async (disks) => {
  for (const [id, disk] of Object.entries(disks)) cluster.start(id, { disk: disk.crash(rng) });
  await cluster.until(() => cluster.running.every(isReady));
};

describe('backups', () => {
  test('the first after a split is full, and a repository with both layouts verifies, restores and is pruned', async () => {
    await start();
    await backUp();
    await cluster.put('n1', B);
    expect(await backUp()).toBe('incremental 1');
    await cluster.split();
    expect(await backUp()).toBe('full 4 split');
    await cluster.put('n1', C);
    expect(await backUp()).toBe('incremental 4');
    const expected = [A, [...A, ...B], [...A, ...B], [...A, ...B, ...C]];
    for (; expected.length > 1; expected.shift()) {
      expect(await restoredKeys()).toEqual(expected);
      await withWriter(({ writer }) => writer.prune(() => 1));
    }
    expect(await restoredKeys()).toEqual(expected);
  });

  test.each([
    ['survey', 'first'],
    ['reserve', 'first'],
    ['cut', 'first'],
    ['readSnapshot', 'first'],
    ['reserve', 'split'],
    ['readLogs', 'split'],
  ])('one that is about to call %s when the split ends starts over (%s)', async (method, reason) => {
    await start();
    if (reason === 'split') await backUp();
    await cluster.put('n1', B);
    let splitting: Promise<unknown> | undefined;
    const onCall = (called) => {
      if (called !== method) return undefined;
      splitting ??= new Promise((resolve) => {
        const begin = { type: 'begin-split', attempt: 0, groupCount: NEW_GROUPS };
        void cluster.nodes.n1.parts.cluster.metaClient.propose(begin, 5000);
        cluster.clock.setTimer(1900, resolve);
      });
      return splitting;
    };
    expect(await backUp(sourceOf('n1', true, onCall))).toBe(`full 4 ${reason}`);
    expect((await restoredKeys()).at(-1)).toEqual([...A, ...B]);
  });

  test('nothing is read from a member that still has the former group (rule 23)', async () => {
    await start();
    await splitWithoutN3();
    await cluster.put('n1', B);
    const calls = new Set();
    // The others fail at first, so that n3 is the last resort.
    const failingUntilMs = cluster.clock.monotonic() + 8000;
    const onCall = (method, nodeId) => {
      if (nodeId === 'n3') calls.add(method);
      const fails = method === 'reserve' && nodeId !== 'n3' && cluster.clock.monotonic() < failingUntilMs;
      return fails ? cluster.nodes.n1.backup.node('unknown').survey() : undefined;
    };
    expect(await backUp(sourceOf('n1', true, onCall))).toBe('full 4 first');
    expect([...calls]).toEqual(['survey']);
    expect(await restoredKeys()).toEqual([[...A, ...B]]);
  });

  test('a member that knows of the commit serves no backup and no check until it has started again', async () => {
    await start(1);
    const { backup, service, parts } = cluster.nodes.n1;
    const codes = [];
    parts.cluster.meta.onChange(() => {
      if (!parts.cluster.isLayoutOutdated || codes.length > 0) return;
      const check = service.check({ groups: [2], bytesPerSecond: 0, repair: false }, new AbortController().signal);
      const calls = [backup.layout(), backup.node('n1').survey(), check.then(collect)];
      codes.push(...calls.map((call) => call.catch(({ code }) => code)));
    });
    await cluster.split();
    expect(await Promise.all(codes)).toEqual(['UNAVAILABLE', 'UNAVAILABLE', 'UNAVAILABLE']);
  });

  test('a continuous backup goes on by itself', async () => {
    await start();
    const [stop, events] = [new AbortController(), []];
    const onEvent = (event) => events.push(event.kind === 'backup' ? summaryOf(event.taken) : event.kind);
    const holder = { host: 'here', pid: 1, isAlive: () => true };
    const common = { clusterId: cluster.nodes.n1.parts.cluster.clusterId, clock: cluster.clock, randomBytes };
    const writer = await cluster.settle(openWriter(store, { ...common, holder }));
    const source = sourceOf('n2');
    const following = followCluster({ ...common, writer, source, intervalMs: 50, onEvent, signal: stop.signal });
    await pass(500);
    await cluster.split();
    await cluster.until(() => events.at(-1).startsWith('full 4'));
    await cluster.put('n1', B);
    await pass(500);
    stop.abort();
    await cluster.settle(following.then(() => writer.close()));
    const kinds = [...new Set(events)].filter((kind) => kind !== 'incremental 1');
    expect(kinds).toEqual(['full 1 first', 'full 4 split', 'incremental 4']);
    expect((await restoredKeys()).at(-1)).toEqual([...A, ...B]);
  });

  test('after a rollback to before the split, the next one is full', async () => {
    await start(1);
    const copy = killAll();
    await startFrom(copy);
    await cluster.split();
    await backUp();
    killAll();
    await startFrom(copy);
    await cluster.put('n1', B);
    expect([await backUp(), await backUp()]).toEqual(['full 1 diverged', 'incremental 1']);
    expect(await restoredKeys()).toEqual([A, [...A, ...B], [...A, ...B]]);
  });

  test('each records whether the group is the default, which a cancel of the automatic split ends', async () => {
    await start(1, { hasDefaultGroups: true });
    const isDefault = async () => {
      await backUp();
      return withWriter(async ({ writer }) => writer.latest.hasDefaultGroup);
    };
    expect([await isDefault(), await isDefault()]).toEqual([true, true]);
    await cluster.propose({ type: 'cancel-split' });
    expect(await isDefault()).toBeUndefined();
  });

  test('an older command is refused before it reads or fences, but only after a split (rule 23)', async () => {
    await start(1);
    const target = { clusterId: cluster.nodes.n1.parts.cluster.clusterId, nodeId: 'n1' };
    const call = (method, fields = {}) => {
      const request = { target, session: 's', holds: [], ...fields };
      const response = backupHandlers(cluster.nodes.n1.backup)[method](request);
      return cluster.settle(response.then(() => 'OK').catch(({ code }) => code));
    };
    expect(await call('takeCut')).toBe('OK');
    await cluster.split();
    for (const method of ['startGroups', 'takeCut', 'holdReplicas', 'setFence']) {
      expect(await call(method, { fence: { lost: [] } })).toBe('INVALID_ARGUMENT');
    }
    for (const method of ['getLayout', 'surveyNode', 'setFence']) expect(await call(method)).toBe('OK');
    expect(await call('takeCut', { target: { ...target, supportsSplit: true } })).toBe('OK');
  });
});

describe('a recovery', () => {
  test('takes no group from a backup from before the split', async () => {
    await start();
    await backUp();
    await cluster.split();
    await cluster.put('n1', B);
    await lose('n2', 'n3');
    const { plan } = await recoverFrom(sourceOf('n1'), ['n2', 'n3']);
    expect(plan.abandoned).toBeUndefined();
    expect(await restoredKeys()).toEqual([A, [...A, ...B]]);
  });

  test.each([false, true])('reads a sealed survivor (restarted: %s)', async (isRestarted) => {
    await start();
    await backUp();
    await cluster.put('n1', B);
    await splitWithoutN3();
    await lose('n1', 'n2');
    if (isRestarted) cluster.start('n3', { disk: cluster.nodes.n3.kill() });
    await pass(15_000);
    await recoverFrom(sourceOf('n3'), ['n1', 'n2']);
    expect(await restoredKeys()).toEqual([A, [...A, ...B]]);
  });

  test('refuses survivors on both sides of the split, and prefers a later backup to those before it (rule 23)', async () => {
    await start();
    await splitWithoutN3();
    await backUp();
    await lose('n1');
    for (const via of ['n2', 'n3']) {
      const options = { source: sourceOf(via, true), lost: ['n1'], clock: cluster.clock, randomBytes };
      await expect(cluster.settle(previewRecovery(options))).rejects.toThrow('n3 still has the former Raft group');
    }
    await lose('n2');
    await expect(recoverFrom(sourceOf('n3'), ['n1', 'n2'])).rejects.toThrow('b1 is from after a split');
  });

  test('takes nothing from a split that was rolled back', async () => {
    await start();
    const copy = killAll();
    await startFrom(copy);
    await cluster.split();
    await backUp();
    killAll();
    await startFrom(copy);
    await write(cluster, 'n1', ...B.map((key) => put(key)));
    await pass(1000);
    await lose('n2', 'n3');
    expect((await recoverFrom(sourceOf('n1'), ['n2', 'n3'])).plan.abandoned.id).toBe('b1');
    expect(await restoredKeys()).toEqual([A, [...A, ...B]]);
  });
});

test('a compaction is incomplete while the files of a split may hold deleted values', async () => {
  await start(1);
  const compact = async () => {
    const request = { nodeIds: [], bytesPerSecond: 0, runId: '', cancel: false };
    return (await cluster.settle(cluster.nodes.n1.service.compact(request).then(collect))).at(-1);
  };
  await cluster.split();
  expect(await compact()).toMatchObject({ verdict: 'incomplete', reason: expect.stringContaining('split') });
  await pass(6000);
  expect(await compact()).toMatchObject({ verdict: 'done' });
});

describe('prepareCopy', () => {
  const prepare = (fs) => cluster.settle(prepareCopy({ dir: '/data', fs, clock: cluster.clock, random: () => 0.5 }));
  const termsOfWrites = async () => {
    await cluster.put('n1', A);
    return [1, 2, 3, 4].map((group) => cluster.nodes.n1.parts.opened.store.position(group).term);
  };

  test('raises the terms of a split that was copying, and again soon after that split', async () => {
    await start(1);
    await cluster.begin();
    await pass(100);
    let copy = killAll();
    await startFrom(copy);
    await cluster.untilSplit();
    for (let round = 0; round < 2; round++) {
      const abandoned = await termsOfWrites();
      await pass(15_000);
      const own = killAll();
      if (round > 0) copy = own;
      await prepare(copy.n1);
      await startFrom(copy);
      await cluster.untilSplit();
      expect(Math.min(...(await termsOfWrites()))).toBeGreaterThan(Math.max(...abandoned));
    }
  });

  test('refuses a sealed copy until it has been started once', async () => {
    await start(1);
    let copy: Record<string, MemoryFileSystem>;
    await splitWith(() => {
      copy = killAll();
    });
    await expect(prepare(copy.n1)).rejects.toThrow('Start all nodes of the copy without clients');
    await startFrom(copy);
    await cluster.untilSplit();
    expect(await prepare(killAll().n1)).toMatchObject({ groups: NEW_GROUPS });
  });
});
