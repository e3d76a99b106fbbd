// Real nodes in virtual time go back to copies of their data directories.
import { encryptedFileSystem } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { prepareCopy } from '../../src/backup/prepare-copy.js';
import { recover } from '../../src/backup/recover/recover.js';
import type { BackupWriter } from '../../src/backup/repository/backup.js';
import { openWriter } from '../../src/backup/repository/writer.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { decodeCursor } from '../../src/core/watch/cursor.js';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import type { BackupSource } from '../../src/ports/backup.js';
import { KEY_A } from '../encryption-keys.js';
import { watchKeyStreams } from '../key-streams.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { put, Watcher, write } from './watcher.js';

type Disks = Readonly<Record<string, MemoryFileSystem>>;

const GROUP = asGroupId(1);
const KEYS = Array.from({ length: 20 }, (_, i) => `k${i}`);
const rng = new Rng(1);
const randomBytes = (length: number): Uint8Array => rng.bytes(length);
const MODES = [
  ['plaintext', undefined],
  ['encrypted', [KEY_A]],
];
let encryptionKeys: string[] | undefined;
let cluster: VirtualCluster;
let repository: DirectoryStore;

afterEach(() => cluster.close());

const bootstrap = async (size: number, groups = 1, n3 = {}): Promise<void> => {
  cluster = new VirtualCluster(size, groups);
  repository = new DirectoryStore(new MemoryFileSystem(), '/backups');
  cluster.keyStreams = encryptionKeys && watchKeyStreams();
  await cluster.bootstrap({ n1: { encryptionKeys }, n2: { encryptionKeys }, n3: { encryptionKeys, ...n3 } });
};

const copyOf = (disks: Disks): Disks =>
  Object.fromEntries(Object.entries(disks).map(([id, disk]) => [id, disk.crash(rng)]));

const stop = async (): Promise<Disks> => {
  await cluster.clock.advanceAsync(1_100);
  return Object.fromEntries(Object.entries(cluster.nodes).map(([id, node]) => [id, node.kill()]));
};

/** Restarts all nodes, by default with their own data. Returns a copy of what they have started with. */
const restart = async (disks?: Disks): Promise<Disks> => {
  const own = await stop();
  const nodes = Object.entries(copyOf(disks ?? own)).map(([id, disk]) => cluster.start(id, { disk, encryptionKeys }));
  await cluster.until(() => nodes.every(isReady));
  return disks ?? own;
};

const opened = () => cluster.nodes.n1!.parts!.opened!;
const set = (value: string): Promise<unknown> => write(cluster, 'n1', put('k', value));

/** Leaves no entry in the log. */
const truncate = async (): Promise<void> => {
  await cluster.settle(cluster.nodes.n1!.service!.flush());
  const { index } = opened().history.lastPosition(GROUP)!;
  await cluster.until(() => opened().history.termAt(GROUP, index - 1) === undefined, 500);
};

const watch = async (cursor = '', nodeId = 'n1') => {
  const watcher = new Watcher(cluster, nodeId, { prefixes: ['k'], cursor });
  await cluster.until(() => watcher.isSynced || watcher.error !== undefined, 10);
  const result = { outcome: watcher.error?.code ?? watcher.changes, cursor: watcher.last?.cursor ?? '' };
  watcher.feed.close();
  return result;
};

const withWriter = async <T>(work: (writer: BackupWriter, clusterId: string) => Promise<T>): Promise<T> => {
  const { clusterId } = cluster.nodes.n1!.parts!.cluster!;
  const holder = { host: 'here', pid: 1, isAlive: () => true };
  const options = { clusterId, clock: cluster.clock, randomBytes, holder, objectBytes: 64 * 1024 };
  const writer = await cluster.settle(openWriter(repository, options));
  return cluster.settle(work(writer, clusterId).finally(() => writer.close()));
};

/** Returns why it took snapshots. */
const backUp = (source = cluster.nodes.n1!.backup!): Promise<string[]> =>
  withWriter(async (writer, clusterId) => {
    const { snapshots } = await takeBackup({ source, writer, clusterId, clock: cluster.clock, randomBytes });
    return [...new Set(snapshots.values())];
  });

const overriding = <T extends object>(target: T, methods: Partial<T>): T =>
  new Proxy(target, { get: (_, name) => Reflect.get(methods, name) ?? Reflect.get(target, name)?.bind(target) });

/** As an older release responds. */
const withoutTimes = (source: BackupSource): BackupSource =>
  overriding(source, {
    node: (id) =>
      overriding(source.node(id), {
        reserve: async (...call) =>
          (await source.node(id).reserve(...call)).map((each) => ({ ...each, timeMs: undefined })),
      }),
  });

const STEPS = { restart: () => restart(), truncate, write: () => set('later') };
type Step = keyof typeof STEPS;

const run = async (steps: readonly Step[]): Promise<void> => {
  for (const step of steps) await STEPS[step]();
};

describe.each(MODES)('cursors and backups (%s)', (_, keys) => {
  beforeEach(() => {
    encryptionKeys = keys;
  });

  test.each<[string, Step[], Step[]]>([
    ['a write', [], ['write']],
    ['an election', ['restart'], []],
    ['an election that writes follow', ['restart', 'restart'], ['write', 'restart', 'write']],
    ['the start of an idle log', [], ['truncate', 'restart']],
    ['the start of a log that has grown since', ['write'], ['truncate', 'write', 'restart']],
    ['a truncated election', ['restart'], ['truncate', 'write', 'restart']],
  ])('at %s continue their own history and no other (rule 15)', async (_, before, after) => {
    await bootstrap(1);
    await set('initial');
    const copy = await restart();
    const history = async (value: string) => {
      await set(value);
      await run(before);
      return opened().history.lastPosition(GROUP);
    };
    const position = await history('abandoned');
    const { cursor } = await watch();
    await backUp();
    const stale = repository;
    repository = new DirectoryStore(new MemoryFileSystem(), '/backups');
    await backUp();
    await run(after);
    const later = after.filter((step) => step === 'write').map(() => 'put k later');
    expect([(await watch(cursor)).outcome, await backUp(), await backUp()]).toEqual([later, [], []]);

    await restart(copy);
    expect((await watch(cursor)).outcome).toBe('COMPACTED');
    expect(await history('current')).toEqual(position);
    await run(after);
    repository = stale;
    expect([(await watch(cursor)).outcome, await backUp(), await backUp()]).toEqual(['COMPACTED', ['diverged'], []]);
  });

  test.each([
    ['continued', false, []],
    ['replaced after a rollback', true, ['diverged']],
  ])('a backup without times is %s, and the next one has them', async (_, isRolledBack, reasons) => {
    await bootstrap(1);
    await set('initial');
    const copy = await restart();
    await run(['write', 'restart']);
    await backUp(withoutTimes(cluster.nodes.n1!.backup!));
    if (isRolledBack) await restart(copy);
    await run(['write', 'restart']);
    expect(await backUp()).toEqual(reasons);
    const archived = await withWriter(async ({ latest }) => latest!.groups.get(GROUP)!);
    expect(archived.timeMs).toBe(opened().store.groupTimeMs(GROUP));
  });

  test('cursors survive a restart and a failover', async () => {
    await bootstrap(3, 3);
    const first = (await watch()).cursor;
    await set('a');
    const restarted = cluster.start('n3', { disk: cluster.nodes.n3!.kill(), encryptionKeys });
    await cluster.until(() => isReady(restarted));
    await cluster.clock.advanceAsync(1_000);
    const { outcome, cursor } = await watch(first);
    expect(outcome).toEqual(['put k a']);
    expect(decodeCursor(cursor).positions.map(({ timeMs }) => timeMs)).not.toContain(undefined);
    await set('b');
    cluster.nodes.n1!.kill();
    for (const nodeId of ['n2', 'n3']) expect((await watch(cursor, nodeId)).outcome).toEqual(['put k b']);
  });

  test('a recovery takes nothing from a backup of the abandoned history, although its logs are longer', async () => {
    await bootstrap(3, 2);
    await cluster.put('n1', KEYS);
    const copy = await restart();
    await restart();
    for (let i = 0; i < 3; i++) await cluster.put('n1', KEYS);
    await backUp();
    await restart(copy);
    await set('current');
    await cluster.clock.advanceAsync(1_000);
    const lost = ['n2', 'n3'];
    for (const id of lost) cluster.nodes[id]!.kill();
    await cluster.clock.advanceAsync(15_000);
    const options = { source: cluster.nodes.n1!.backup!, lost, allowEmpty: false, clock: cluster.clock, randomBytes };
    const { plan, backup } = await withWriter((writer) => recover({ ...options, writer }));
    expect(plan.abandoned).toBeDefined();
    for (const [group, { position }] of backup.groups) expect(position).toEqual(opened().history.lastPosition(group));
  });
});

describe.each(MODES)('prepareCopy (%s)', (_, keys) => {
  beforeEach(() => {
    encryptionKeys = keys;
  });

  const prepare = (disk: MemoryFileSystem, minTerm?: number) => {
    const fs = keys ? encryptedFileSystem(cluster.keyStreams.wrap(disk), keys) : disk;
    return cluster.settle(prepareCopy({ dir: '/data', minTerm, fs, clock: cluster.clock, random: () => rng.next() }));
  };

  /** Writes to all three groups, and returns their terms. */
  const termsOfWrites = async (): Promise<number[]> => {
    await cluster.put('n1', KEYS);
    await cluster.clock.advanceAsync(500);
    return [1, 2, 3].map((group) => opened().store.position(asGroupId(group))!.term);
  };

  test.each([
    ['one node', 1, ['n1']],
    ['three nodes, twice on one', 3, ['n1', 'n2', 'n3', 'n1']],
    ['two of three nodes', 3, ['n2', 'n3']],
  ])('on %s raises all versions each time that a copy is used, also in unused groups', async (_, size, nodeIds) => {
    await bootstrap(size, 3);
    await cluster.put('n1', ['kept']);
    const copy = await restart();
    let abandoned = await termsOfWrites();
    for (let use = 0; use < 2; use++) {
      await stop();
      const disks = copyOf(copy);
      for (const id of nodeIds) await prepare(disks[id]!);
      await restart(disks);
      const terms = await termsOfWrites();
      expect(Math.min(...terms)).toBeGreaterThan(Math.max(...abandoned));
      expect(await cluster.keys('n1')).toContain('kept');
      abandoned = terms;
    }
  });

  test('can be repeated after a power loss at any operation', async () => {
    await bootstrap(1, 3);
    await cluster.put('n1', ['kept']);
    const disk = (await stop()).n1!;
    const crashed: MemoryFileSystem[] = [];
    disk.onOperation = ({ kind }) => {
      if (kind !== 'read') crashed.push(disk.crash(rng));
    };
    await prepare(disk);
    expect(crashed.length).toBeGreaterThan(3);
    for (const n1 of crashed) {
      const { term } = await prepare(n1);
      await restart({ n1 });
      expect(await cluster.keys('n1')).toEqual(['kept']);
      expect(Math.min(...(await termsOfWrites()))).toBeGreaterThan(term);
    }
  });

  test('refuses a running node, a directory without data, and a clock that is behind the terms', async () => {
    await bootstrap(1);
    await expect(prepare(cluster.nodes.n1!.disk)).rejects.toMatchObject({ code: 'DATA_DIR_LOCKED' });
    const empty = new MemoryFileSystem();
    await expect(prepare(empty)).rejects.toThrow('not a data directory');
    expect(await empty.readdir('/')).toEqual([]);
    const disk = (await stop()).n1!;
    await prepare(disk, 4e9);
    await expect(prepare(disk)).rejects.toThrow('--min-term');
    expect(await prepare(disk, 5e9)).toMatchObject({ term: 5e9 });
  });
});
