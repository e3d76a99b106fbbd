import { seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { BackupError } from '../../../src/backup/backup-error.js';
import { explainSnapshots } from '../../../src/backup/take/snapshot-policy.js';
import { type TakeOptions, takeBackup } from '../../../src/backup/take/take-backup.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { setUp } from './set-up.js';

const [GROUP_1, GROUP_2] = [asGroupId(1), asGroupId(2)];
/** Gives reads of 16 KiB, so that a snapshot takes several. */
const SLOW = { bytesPerSecond: 1_000_000 };

const start = async (groupCount?: number, seed?: number) => {
  const world = await setUp(groupCount, seed);
  const take = async (options: Partial<TakeOptions> = {}) => {
    const taken = await world.finish(takeBackup({ ...world.options, ...options }));
    await world.expectWhole(taken.backup.id);
    return { ...taken, reasons: [...new Set(taken.snapshots.values())] };
  };
  return { ...world, take };
};

describe('a healthy cluster', () => {
  test('the first backup reads one copy, spread over the nodes, with the writes since the snapshots', async () => {
    const { cluster, take, sessionCount, writer, clock } = await start();
    cluster.beforeCall = () => cluster.write();
    const { backup, reasons } = await take();
    expect([backup.kind, reasons]).toEqual(['full', ['first']]);
    expect(backup.groups.get(GROUP_1)!.logBytes).toBeGreaterThan(0);
    expect(cluster.nodes.map((node) => node.snapshotBytesRead)).toEqual([200_000, 200_000, 200_000]);
    expect([cluster.recorded, sessionCount()]).toEqual([[backup.timeMs], 0]);
    await writer.close();
    await clock.advanceAsync(2000);
    expect(clock.pending).toBe(0);
  });

  test('later backups copy only the log, unless a full one is requested', async () => {
    const { cluster, take } = await start(140);
    for (const node of cluster.nodes.slice(1)) node.state = 'down';
    cluster.snapshotBytes = 10;
    await take();
    cluster.write(3, 100);
    expect(await take(SLOW)).toMatchObject({ backup: { kind: 'incremental' }, reasons: [] });
    expect(await take({ isFull: true })).toMatchObject({ backup: { kind: 'full' }, reasons: ['requested'] });
  });

  test('one throttle spaces the reads of logs and snapshots evenly', async () => {
    const { cluster, take, clock } = await start();
    cluster.beforeCall = (method) => method === 'cut' && cluster.write(100, 1000);
    const samples: { atMs: number; bytes: number }[] = [];
    await take({
      ...SLOW,
      onProgress: ({ copiedBytes }) => samples.push({ atMs: clock.monotonic(), bytes: copiedBytes }),
    });
    const [first, last] = [samples[0]!, samples.at(-1)!];
    expect(last.bytes).toBeGreaterThan(1_200_000);
    expect(last.atMs - first.atMs).toBeLessThan(1250);
    for (const { atMs, bytes } of samples) expect(bytes).toBeLessThan(1000 * (atMs - first.atMs) + 110_000);
  });

  test('holds outlast a destination that takes minutes for a write', async () => {
    const { cluster, store, take, wait } = await start();
    let slowWrites = 0;
    store.beforeWrite = (name) => (name.startsWith('objects/') && ++slowWrites <= 3 ? wait(90_000) : undefined);
    await take();
    expect([cluster.cuts.length, slowWrites > 3]).toEqual([1, true]);
  });
});

describe('continuing the previous backup', () => {
  test('tries every replica before it gives up on a log, and then names history-mb', async () => {
    const { cluster, take } = await start();
    await take();
    cluster.write();
    cluster.compact(cluster.nodes.slice(0, 2));
    expect((await take()).reasons).toEqual([]);

    cluster.write();
    for (const node of cluster.nodes) node.compacted.set(GROUP_2, cluster.logs.get(GROUP_2)!.length);
    const { backup, snapshots } = await take();
    expect([backup.kind, [...snapshots]]).toEqual(['incremental', [[GROUP_2, 'compacted']]]);
    expect(explainSnapshots(snapshots, 6)).toEqual([expect.stringMatching(/^Took snapshots of 1 of 6 .* history-mb/)]);
  });

  test.each([
    ['is shorter', 0, 1],
    ['has other data at the same position', 9, 1],
    ['has another term at that position', 9, 2],
  ])('starts over if the log of one rolled-back group %s', async (_, added, term) => {
    const { cluster, take } = await start();
    cluster.write(5);
    await take();
    cluster.write(5);
    await take();
    const log = cluster.logs.get(GROUP_2)!;
    log.length = 8;
    for (let n = 0; n < added; n++) log.push({ term, index: log.length + 1, data: new Uint8Array([n]) });
    expect(await take()).toMatchObject({ backup: { kind: 'full' }, reasons: ['diverged'] });
    expect((await take()).reasons).toEqual([]);
  });

  test('starts over if a group was rolled back to before a snapshot that no entries follow', async () => {
    const { cluster, take } = await start();
    cluster.write(5);
    await take();
    cluster.logs.get(GROUP_2)!.length = 3;
    cluster.write(5);
    expect(await take()).toMatchObject({ backup: { kind: 'full' }, reasons: ['diverged'] });
    expect((await take()).reasons).toEqual([]);
  });

  test('waits for lagging replicas instead of taking snapshots', async () => {
    const { cluster, take, clock } = await start();
    cluster.write(5);
    await take();
    for (const node of cluster.nodes) node.lag = 3;
    clock.setTimer(3000, () => (cluster.nodes[1]!.lag = 0));
    expect((await take()).reasons).toEqual([]);
  });

  test('does not continue a recovery', async () => {
    const { take, writer } = await start();
    const { backup } = await take();
    const draft = writer.begin();
    draft.omit(GROUP_1);
    await draft.commit(backup, { isRecovery: true });
    expect(await take()).toMatchObject({ backup: { kind: 'full' }, reasons: ['recovery'] });
  });
});

describe('failures', () => {
  test.each(['down', 'frozen'] as const)(
    'a node that is %s at the start costs at most three seconds',
    async (state) => {
      const { cluster, take, clock } = await start();
      cluster.nodes[0]!.state = state;
      await take();
      expect(clock.monotonic()).toBeLessThan(3000);
    },
  );

  test.each(['down', 'frozen', 'restarted'] as const)(
    'a node that is %s during a snapshot costs only that snapshot, and a new cut',
    async (fault) => {
      const { cluster, take, clock } = await start(9);
      const victim = cluster.nodes[1]!;
      let hasFailed = false;
      cluster.beforeCall = () => {
        cluster.write();
        if (hasFailed || victim.snapshotBytesRead < 140_000) return;
        hasFailed = true;
        if (fault === 'restarted') victim.sessions.clear();
        else victim.state = fault;
      };
      const { backup } = await take(SLOW);
      expect(cluster.cuts.map(({ timeMs }) => timeMs)).toEqual([expect.any(Number), backup.timeMs]);
      expect(cluster.nodes.reduce((sum, node) => sum + node.snapshotBytesRead, 0)).toBeLessThan((9 + 1) * 100_000);
      expect(clock.monotonic()).toBeLessThan(35_000);
    },
  );

  test('a brief error resumes the snapshot where it was', async () => {
    const { cluster, take } = await start();
    let reads = 0;
    cluster.beforeCall = (method) => {
      if (method === 'readSnapshot' && ++reads % 5 === 0) throw new NodeError('UNAVAILABLE', 'Connection reset.');
    };
    await take(SLOW);
    expect([cluster.cuts.length, cluster.nodes[0]!.snapshotBytesRead]).toEqual([1, 200_000]);
  });

  test.each(['layout', 'survey', 'reserve', 'cut', 'readLogs', 'readSnapshot'])(
    'gives up and commits nothing if %s keeps failing',
    async (failing) => {
      const { cluster, take, list, sessionCount } = await start();
      cluster.beforeCall = (method) => {
        if (method === 'cut') cluster.write();
        if (method === failing) throw new NodeError('UNAVAILABLE', `No ${failing} today`);
      };
      await expect(take()).rejects.toMatchObject({
        code: 'BACKUP_FAILED',
        message: expect.stringContaining(`no progress for 60 s: No ${failing} today. No backup was added`),
      });
      expect([await list(), cluster.recorded, sessionCount()]).toEqual([[], [], 0]);
    },
  );

  test.each([
    ['survey', new Error('The token has expired.')],
    ['reserve', new NodeError('PERMISSION_DENIED', 'Not an admin.')],
    ['readSnapshot', new Error('The token has expired.')],
  ])('does not retry refused credentials in %s', async (failing, error) => {
    const { cluster, take, clock, sessionCount } = await start();
    cluster.beforeCall = (method, node) => {
      if (method === failing && node?.id === 'n2') throw error;
    };
    await expect(take()).rejects.toBe(error);
    expect([clock.monotonic(), sessionCount()]).toEqual([100, 0]);
  });

  test('does not retry a failure of the destination', async () => {
    const { cluster, store, take, sessionCount } = await start();
    store.beforeWrite = () => Promise.reject(new BackupError('DESTINATION_FULL', 'The disk is full.'));
    await expect(take()).rejects.toMatchObject({ code: 'DESTINATION_FULL' });
    expect([cluster.cuts.length, cluster.recorded, sessionCount()]).toEqual([1, [], 0]);
  });

  test.each(['layout', 'readSnapshot'])('refuses another cluster that appears at %s', async (moment) => {
    const { cluster, take, list } = await start();
    cluster.beforeCall = (method) => {
      if (method === moment) cluster.clusterId = 'd2'.repeat(16);
    };
    await expect(take()).rejects.toMatchObject({ code: 'REPOSITORY_FOREIGN' });
    expect(await list()).toEqual([]);
  });

  test('an abort ends a call in flight, and releases the holds', async () => {
    const { cluster, take, clock, list } = await start();
    const stop = new AbortController();
    cluster.beforeCall = (method, node) => {
      if (method === 'readSnapshot' && node?.id === 'n1') node.state = 'frozen';
    };
    clock.setTimer(500, () => stop.abort(new Error('Stopped.')));
    await expect(take({ signal: stop.signal })).rejects.toThrow('Stopped.');
    expect(clock.monotonic()).toBeLessThan(3000);
    expect([await list(), cluster.nodes[1]!.sessions.size]).toEqual([[], 0]);
  });

  const seed = seedFromEnv();

  test(`every backup is a whole cut under random faults (seed ${seed})`, async () => {
    const { cluster, take, rng, clock } = await start(6, seed);
    cluster.snapshotBytes = 40_000;
    for (let round = 0; round < Number(process.env.NORI_ROUNDS ?? 25); round++) {
      const calmAtMs = clock.monotonic() + 20_000;
      cluster.beforeCall = () => {
        if (rng.chance(0.2)) cluster.write();
        const node = rng.pick(cluster.nodes);
        if (clock.monotonic() >= calmAtMs) Object.assign(node, { state: 'up', lag: 0 });
        else if (rng.chance(0.02)) node.sessions.clear();
        else if (rng.chance(0.03)) cluster.compact([node]);
        else if (rng.chance(0.05)) node.state = rng.pick(['up', 'up', 'down'] as const);
        else if (rng.chance(0.06)) node.lag = rng.pick([0, 0, 2]);
        else if (rng.chance(0.04)) throw new NodeError('UNAVAILABLE', 'Connection reset.');
      };
      const acknowledged = cluster.logs.get(GROUP_1)!.length;
      const { backup, reasons } = await take({ ...SLOW, isFull: rng.chance(0.2) });
      expect(backup.groups.get(GROUP_1)!.position.index).toBeGreaterThanOrEqual(acknowledged);
      expect(reasons).not.toContain('diverged');
    }
  });
});

test.each([
  ['no clients', () => 0, 0.95, 1.05],
  ['clients that it does not disturb', () => 4, 1.05, 1.3],
  ['clients whose latency it raises', (bytesRead) => (bytesRead > 50_000 ? 40 : 4), 2.5, 3],
])('a backup that yields takes its share of virtual time with %s', async (_, p99Of, ratioMin, ratioMax) => {
  const { cluster, clock, options, finish } = await setUp(24);
  const [node] = cluster.nodes;
  cluster.beforeCall = () => {
    node.clientP99Ms = p99Of(node.snapshotBytesRead);
  };
  const startMs = clock.monotonic();
  await finish(takeBackup({ ...options, bytesPerSecond: 60_000, yieldsToClients: true }));
  const ratio = (clock.monotonic() - startMs) / 40_000;
  expect(ratio).toBeGreaterThan(ratioMin);
  expect(ratio).toBeLessThan(ratioMax);
});
