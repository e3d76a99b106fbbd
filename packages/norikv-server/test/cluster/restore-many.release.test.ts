// `norikv restore --members` and `--plan` with real processes. Each cluster ends in `norikv check`.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nodeFileSystem, systemClock } from 'nori-io';
import { eventually, IS_SOAK } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { runs, skipping } from '../../../../test/support/prerequisites.js';
import { AtomicFile } from '../../src/adapters/storage/atomic-file.js';
import { MetaGroup } from '../../src/core/meta/meta-group.js';
import { exported, keyOfGolden, keyVariables, unpackGolden } from '../backup/repository/golden-repository.js';
import { BUCKET, lacksSeaweedFs, startSeaweedFs, variablesFor } from '../backup/stores/seaweedfs.js';
import { newDestination, norikv } from '../cli/norikv.js';
import { KEY_A, KEY_B } from '../encryption-keys.js';
import type { NodeProcess, Variables } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from './server-cluster.js';
import { fetchText } from './worker-nodes.js';

const LONG = { timeout: 400_000 };
const WAIT = { timeoutMs: 120_000, intervalMs: 500 };
const MIB = 1024 * 1024;
const GOLDEN = fileURLToPath(new URL('../backup/repository/golden', import.meta.url));
const SMALL = ['--memtable-mb', '4', '--log-segment-mb', '4', '--fsync', 'os', '--drain-timeout-ms', '0'];

const succeeding = async (args: readonly string[], env: Variables = {}): Promise<string> => {
  const { code, text, stderr } = await norikv(args, { env });
  expect(code, text + stderr).toBe(0);
  return text;
};

/** The nodes of a new cluster, with a data directory each below `dir`. */
const newCluster = async (members: string, env: Variables = {}) => {
  const ids = members.split(',').map((member) => member.split(/[=:]/)[0]!);
  const common = [...NO_BALLAST, ...SMALL];
  const servers = await ServerCluster.create({ nodes: ids.length, plain: true, newPorts: true, args: common });
  const { dir } = servers;
  const running = new Map<string, NodeProcess>();
  const mounts: string[] = [];
  const kill = async (...killed: string[]): Promise<void> => {
    await Promise.all(killed.map((id) => running.get(id)!.kill()));
    for (const id of killed) running.delete(id);
  };
  onTestFinished(async () => {
    await kill(...running.keys());
    for (const path of mounts) execFileSync('umount', ['-l', path]);
  }, LONG.timeout);
  const endpoints = (): string[] => [...running.values()].map(({ rpc }) => rpc);
  /** The zone and the workers that each restore has asked for. */
  const flags = new Map<string, string[]>();
  const restoreArgs = (source: string, id: string, plan = 'plan.json'): string[] => [
    ...['restore', source, '--plan', join(dir, plan), '--node-id', id, '--data-dir', join(dir, id), '-o', 'json'],
  ];
  return {
    ...{ dir, ids, running, kill, endpoints, restoreArgs },
    mount(id: string, bytes: number): void {
      mkdirSync(join(dir, id));
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'tmpfs', join(dir, id)]);
      mounts.push(join(dir, id));
    },
    async plan(source: string, more: readonly string[] = [], name = 'plan.json'): Promise<void> {
      writeFileSync(
        join(dir, name),
        await succeeding(['restore', source, '--replace', '--members', members, ...more], env),
      );
    },
    async restore(source: string, restored = ids, plan?: string, more: readonly string[] = []): Promise<void> {
      for (const id of restored) {
        const { startCommand } = JSON.parse(await succeeding([...restoreArgs(source, id, plan), ...more], env));
        flags.set(
          id,
          startCommand
            .match(/--(zone|workers|encryption-key-file) \S+/g)
            ?.join(' ')
            .split(' ') ?? [],
        );
      }
    },
    async start(...started: string[]): Promise<void> {
      const launch = async (id: string): Promise<void> => {
        const args = flags.get(id) ?? [];
        const workers = args.includes('--workers') ? Number(args[args.indexOf('--workers') + 1]) : undefined;
        running.set(id, await servers.startNode(ids.indexOf(id) + 1, { id, args, workers }));
      };
      await Promise.all(started.map(launch));
    },
    rows: (): Promise<string[]> => eventually(() => exported(['--endpoints', endpoints().join()]), WAIT),
    /** Waits until the first node can be spared, and compares all replicas. @returns the Raft snapshots so far */
    async check(): Promise<number> {
      const at = ['--endpoints', endpoints().join()];
      await eventually(() => succeeding(['status', '--safe-to-stop', ids[0]!, ...at]), WAIT);
      expect(await eventually(() => succeeding(['check', '--max-mb-per-s', '0', ...at]), WAIT)).toContain('EQUAL');
      const pages = await Promise.all([...running.values()].map(({ http }) => fetchText(`${http}/metrics`)));
      const counts = pages.flatMap(({ text }) => [
        ...text.matchAll(/^norikv_raft_snapshots_installed_total\S* (\d+)/gm),
      ]);
      expect(counts.length).toBeGreaterThanOrEqual(ids.length);
      return counts.reduce((sum, [, count]) => sum + Number(count), 0);
    },
  };
};

/** Backs up a node to which `fill` has written. @returns its rows */
const backUp = async (
  dir: string,
  destination: string,
  fill: (client: NoriClient) => Promise<unknown>,
  env = {},
  layout = [],
) => {
  const node = await launchNode(join(dir, 'source'), [...SMALL, ...layout]);
  try {
    await using client = await NoriClient.connect({ endpoints: [node.rpc], timeoutMs: 60_000 });
    await fill(client);
    await succeeding(['backup', 'init', destination], env);
    await succeeding(['backup', destination, '--endpoints', node.rpc, '--max-mb-per-s', '1000'], env);
    const rows = await exported(['--endpoints', node.rpc]);
    await client.put('after the backup', '');
    await succeeding(['backup', destination, '--endpoints', node.rpc], env);
    return rows;
  } finally {
    await node.kill();
  }
};

const smallKeys = (client: NoriClient) =>
  Promise.all(
    Array.from({ length: 300 }, (_, i) => client.put(`key ${i}`, 'value', { ttlMs: i % 2 ? 1e9 : undefined })),
  );

const canMount = await (async () => {
  const { path, remove } = await temporaryDir();
  const works = runs('mount', '-t', 'tmpfs', 'tmpfs', path) && runs('umount', path);
  await remove();
  return works;
})();

test.skipIf(!IS_SOAK || skipping(!canMount, 'run as root on Linux, to mount a tmpfs'))(
  'six nodes restore a backup that fits on none of their volumes',
  LONG,
  async () => {
    const cluster = await newCluster('db1=a,db2=b,db3=c,db4=a,db5=b,db6=c');
    const backups = join(cluster.dir, 'backups');
    // 48 MiB that do not compress.
    const [keys, valueBytes] = [6144, 8192];
    const fill = async (client) => {
      for (let at = 0; at < keys; at += 64) {
        await Promise.all(Array.from({ length: 64 }, (_, i) => client.put(`key ${at + i}`, randomBytes(valueBytes))));
      }
    };
    const rows = await backUp(cluster.dir, backups, fill, {}, MANY_GROUPS);
    for (const id of cluster.ids) cluster.mount(id, 38 * MIB);
    expect(await norikv(['restore', backups, '--replace', '--data-dir', join(cluster.dir, 'db1')])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/needs \d+ MiB .* 3[78] MiB free.*--members/),
    });
    await cluster.plan(backups, ['--at', 'b1']);
    await cluster.restore(backups);
    await cluster.start(...cluster.ids);
    expect(await cluster.check()).toBe(0);
    await cluster.kill('db1', 'db4');
    expect((await cluster.rows()).join('\n') === rows.join('\n')).toBe(true);
  },
);

test.skipIf(!IS_SOAK || lacksSeaweedFs())(
  'encrypted nodes with workers restore 24 groups as 72 from S3',
  LONG,
  async () => {
    const s3 = await startSeaweedFs();
    onTestFinished(s3.stop);
    const env = { ...variablesFor(s3.endpoint), ...keyVariables(KEY_A) };
    const cluster = await newCluster('db1:2,db2:2,db3', env);
    const backups = `s3://${BUCKET}/many`;
    const rows = await backUp(cluster.dir, backups, smallKeys, env, MANY_GROUPS);
    writeFileSync(join(cluster.dir, 'data.key'), KEY_B, { mode: 0o600 });
    const key = ['--data-encryption-key-file', join(cluster.dir, 'data.key')];
    await cluster.plan(backups, ['--at', 'b1', '--replication-groups', '72']);
    await cluster.restore(backups, cluster.ids, undefined, key);
    expect(statSync(join(cluster.dir, 'db1/worker-1/store-0/meta')).mode & 0o077).toBe(0);
    const again = [...cluster.restoreArgs(backups, 'db3'), ...key].map((arg) =>
      arg === join(cluster.dir, 'db3') ? join(cluster.dir, 'again') : arg,
    );
    expect((await norikv(again, { env })).stderr).toContain('already been restored');
    await cluster.start(...cluster.ids);
    expect(await cluster.check()).toBe(0);
    expect(await cluster.rows()).toEqual(rows);
  },
);

test('a node of another plan exits, a missing member catches up, and no member is restored twice', LONG, async () => {
  const cluster = await newCluster('db1,db2,db3');
  const { dir } = cluster;
  const [backups, copy] = [join(dir, 'backups'), join(dir, 'copy')];
  const rows = await backUp(dir, backups, smallKeys);
  cpSync(backups, copy, { recursive: true });
  await cluster.plan(backups, ['--at', 'b1']);
  await cluster.plan(backups, [], 'other.json');
  await cluster.restore(backups, ['db1', 'db2']);
  await cluster.restore(backups, ['db3'], 'other.json');
  const exitOf = (id: string): Promise<string> =>
    cluster.start(id).then(
      async () => (await cluster.running.get(id)!.exited).log,
      (error: Error) => error.message,
    );
  const wipe = async (id: string): Promise<void> => {
    if (cluster.running.has(id)) await cluster.kill(id);
    rmSync(join(dir, id), { recursive: true });
  };
  await cluster.start('db1', 'db2');
  expect(await exitOf('db3')).toMatch(/CLUSTER_MISMATCH: Node db3 was restored .* different plan/);
  await wipe('db3');
  expect(await cluster.rows()).toEqual(rows);
  await cluster.start('db3');
  expect(await cluster.check()).toBeGreaterThan(0);

  await wipe('db2');
  expect(await norikv(cluster.restoreArgs(backups, 'db2'))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Node db2 has already been restored from this plan'),
  });
  // The copy has no record of the first run, but the peers know the first log.
  await cluster.restore(copy, ['db2']);
  expect(await exitOf('db2')).toContain('DATA_OUTDATED');
  await wipe('db2');
  await cluster.start('db2');
  await cluster.check();
  expect(await cluster.rows()).toEqual(rows);
});

test('a recovery from quorum loss is restored into three nodes', LONG, async () => {
  const lost = await newCluster('db1,db2,db3');
  await lost.start(...lost.ids);
  {
    await using client = await NoriClient.connect({ endpoints: lost.endpoints(), timeoutMs: 60_000 });
    await eventually(() => smallKeys(client), WAIT);
    await client.txn({ writes: [...'abcdef'].map((key) => ({ type: 'increment' as const, key })) });
  }
  await lost.check();
  const rows = await lost.rows();
  await lost.kill('db2', 'db3');
  const backups = newDestination(join(lost.dir, 'backups'));
  const recover = ['recover', backups, '--lost', 'db2,db3', '--yes', '--endpoints', lost.endpoints().join()];
  const printed = await eventually(() => succeeding(recover), WAIT);
  expect(printed).toContain(`norikv restore ${backups} --at b1 --replace --members db1,db2,db3 > plan.json`);
  await lost.kill('db1');
  const cluster = await newCluster('db1,db2,db3');
  await cluster.plan(backups, ['--at', 'b1']);
  await cluster.restore(backups);
  await cluster.start(...cluster.ids);
  expect(await cluster.check()).toBe(0);
  expect(await cluster.rows()).toEqual(rows);
});

/** The oldest repository, and the latest plain and encrypted ones. golden.integration.test.ts restores them all. */
const RESTORED = IS_SOAK
  ? readdirSync(GOLDEN)
  : ['backups-1.br', 'backups-1-level-13-5df5dea6-split.br', 'backups-2-level-13-5df5dea6-split-successor.br'];

test.each(RESTORED)('the golden %s is restored into four nodes', LONG, async (name) => {
  const cluster = await newCluster('db1,db2,db3,db4', keyVariables(keyOfGolden(name)));
  const backups = join(cluster.dir, 'backups');
  const golden = await unpackGolden(join(GOLDEN, name), backups);
  await cluster.plan(backups);
  await cluster.restore(backups);
  await cluster.start(...cluster.ids);
  expect(await cluster.check()).toBe(0);
  const parsed = (lines: readonly string[]): unknown[] =>
    lines.map((line) => ({ ...JSON.parse(line), more: undefined }));
  expect(parsed(await cluster.rows())).toEqual(parsed(Object.values(golden.rows).at(-1)!));
  for (const id of cluster.ids) {
    const meta = await MetaGroup.open(
      new AtomicFile(nodeFileSystem, join(cluster.dir, id, 'store-0/meta')),
      systemClock,
    );
    expect(meta.users.userOfToken(golden.tokenHash)?.name).toBe('shop');
  }
});
