// `norikv restore` of a secured cluster's backup, and the life of the restored cluster. The nodes run in this process.
import { randomBytes } from 'node:crypto';
import { chownSync, cpSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem, systemClock } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { Credentials, compareVersions, NoriClient } from 'norikv-client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createCa } from '../../src/adapters/pki/certificates.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { withBackupSource } from '../../src/cli/backup/remote-source.js';
import { openSystemWriter } from '../../src/cli/backup/writer.js';
import { loadConfig } from '../../src/config/load.js';
import { type RunningNode, startNode } from '../../src/node.js';
import type { BackupSource } from '../../src/ports/backup.js';
import { silentLogger } from '../../src/ports/logger.js';
import { directoryWith, leafFiles, nodeFiles, ROOT_TOKEN } from '../adapters/support/certs-dir.js';
import { norikv } from '../cli/norikv.js';
import { withRetries } from './requests.js';

const HOUR_MS = 3_600_000;
const GROUPS = 3;
const OTHER_USER = 4321;
const KEYS = Array.from({ length: 40 }, (_, i) => `shop:${i}`);
const ACCOUNTS = ['shop:{bank}a', 'shop:{bank}b'] as const;

const ca = await createCa();
const sharedFiles = await nodeFiles(ca);
const tls = { ca: ca.cert };

/** @param aheadMs how far the node's clock is ahead */
const start = async (nodeId: string, flags: Record<string, string>, aheadMs = 0): Promise<RunningNode> => {
  const all = {
    ...{ 'rpc-addr': '127.0.0.1:0', 'http-addr': '127.0.0.1:0', 'peer-addr': '127.0.0.1:0', 'node-id': nodeId },
    ...{ 'memtable-mb': '4', 'log-segment-mb': '4', 'ballast-mb': '0', 'drain-timeout-ms': '0', fsync: 'os' },
    'certs-dir': directoryWith({ ...sharedFiles, ...(await leafFiles(ca, { nodeId })) }),
    ...flags,
  };
  const { config } = await loadConfig({ flags: all, env: {}, readText: async () => '' });
  const clock = { ...systemClock, now: () => Date.now() + aheadMs };
  const abort = new AbortController();
  const executor = inlineExecutor(nodeFileSystem);
  const starting = startNode(config, { logger: silentLogger, clock, executor, signal: abort.signal });
  onTestFinished(async () => {
    abort.abort();
    await (await starting.catch(() => undefined))?.stop('the test is over');
  });
  return starting;
};

const connect = (nodes: readonly RunningNode[], token: string): Promise<NoriClient> =>
  NoriClient.connect({ endpoints: nodes.map(({ rpcAddress }) => rpcAddress), tls, token, timeoutMs: 60_000 });

const asRoot = <T>({ rpcAddress }: RunningNode, use: (source: BackupSource) => Promise<T>): Promise<T> => {
  const endpoints = [rpcAddress];
  const credentials = async () => new Credentials({ endpoints, tls, token: ROOT_TOKEN }, {});
  return withBackupSource({ endpoints, output: 'plain', timeoutMs: 60_000, credentials }, use);
};

const backUp = (node: RunningNode, dir: string) =>
  asRoot(node, async (source) => {
    const { clusterId } = await source.layout();
    const writer = await openSystemWriter(new DirectoryStore(nodeFileSystem, dir), clusterId);
    try {
      return (await takeBackup({ source, writer, clusterId, clock: systemClock, randomBytes })).backup;
    } finally {
      await writer.close();
    }
  });

const transfer = (client: NoriClient) =>
  client.txn({ writes: ACCOUNTS.map((key, i) => ({ type: 'increment' as const, key, by: i === 0 ? -1 : 1 })) });

const duringTransfers = async <T>(client: NoriClient, work: Promise<T>): Promise<T> => {
  let isDone = false;
  const transfers = async (): Promise<void> => {
    while (!isDone) await transfer(client);
  };
  return (await Promise.all([work.finally(() => (isDone = true)), transfers()]))[0];
};

const firstBatch = async (client: NoriClient, cursor?: string) => {
  for await (const batch of client.watch({ keys: ACCOUNTS, cursor })) return batch;
  throw new Error('The client is closed.');
};

test('a restored node serves alone, is joined by blank nodes, and can then be lost', { timeout: 300_000 }, async () => {
  const dir = directoryWith({ 'ca.crt': ca.cert });
  const [backups, restored, copy] = [join(dir, 'backups'), join(dir, 'service', 'n3'), join(dir, 'copy')];
  const source = await start('n1', { 'data-dir': join(dir, 'source'), 'replication-groups': String(GROUPS) });
  const admin = { env: { NORIKV_TOKEN: ROOT_TOKEN, NORIKV_CERTS_DIR: dir, NORIKV_ENDPOINTS: source.rpcAddress } };
  const token = (await norikv(['user', 'add', 'shop', '--write', 'shop:'], admin)).text.trim();
  await using before = await connect([source], token);
  await Promise.all(KEYS.map((key) => before.put(key, 'in the snapshot')));
  await before.put('shop:hour', 'expires', { ttlMs: HOUR_MS });
  await before.put('shop:day', 'lasts', { ttlMs: HOUR_MS });
  // The feature level rises during the full backup.
  await duringTransfers(before, backUp(source, backups));
  await before.touch('shop:day', { ttlMs: 24 * HOUR_MS });
  const { cursor } = await firstBatch(before);
  await before.put(KEYS[0]!, 'in the log');
  const backup = await duringTransfers(before, backUp(source, backups));
  const expected = await before.getMany(KEYS);
  const lost = await before.put(KEYS[0]!, 'after the backup');
  const lostLock = await before.lock('shop:lock');
  await source.stop('lost');

  // The settings come from the node's own file, whose addresses a restore does not need to secure.
  const isRoot = process.geteuid?.() === 0;
  mkdirSync(join(dir, 'service'));
  if (isRoot) chownSync(join(dir, 'service'), OTHER_USER, OTHER_USER);
  const file = join(dir, 'node.yaml');
  writeFileSync(file, `node-id: n3\ndata-dir: ${restored}\nrpc-addr: 0.0.0.0:7447\n`);
  const done = await norikv(['restore', backups, '--config', file, '--replace', '-o', 'json']);
  expect(done, done.stderr).toMatchObject({ code: 0 });
  const report = JSON.parse(done.text);
  expect(report).toMatchObject({ backup: 'b2', nodeId: 'n3', groups: GROUPS, users: 1 });
  const startCommand = `norikv start --config ${file} --certs-dir CERTS_DIR`;
  expect(report).toMatchObject({ replacesClusterId: backup.clusterId, startCommand });
  expect(report.clusterId).not.toBe(backup.clusterId);
  for (const name of ['', ...readdirSync(restored, { recursive: true, encoding: 'utf8' })]) {
    const { mode, uid } = statSync(join(restored, name));
    expect([mode & 0o077, uid], name).toEqual([0, isRoot ? OTHER_USER : process.geteuid?.()]);
  }

  cpSync(restored, copy, { recursive: true });
  const alone = await start('n3', { 'data-dir': copy });
  await using first = await connect([alone], token);
  const scanned: unknown[] = [];
  for await (const row of first.scan({ prefix: 'shop:' })) scanned.push(row);
  expect(scanned).toHaveLength(KEYS.length + ACCOUNTS.length + 2);
  await alone.stop('done');

  // The blank nodes start first, and one of them has the lowest ID, with which it would propose a new cluster.
  const gossip = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const member = (number: number, dataDir = join(dir, `n${number}`)) => {
    const flags = { 'data-dir': dataDir, 'gossip-addr': gossip[number - 1]!, join: gossip.join(), expect: '3' };
    return start(`n${number}`, { ...flags, 'max-backup-age-s': '3600' }, 2 * HOUR_MS);
  };
  const joining = Promise.all([member(1), member(2)]);
  await vi.waitFor(() => readdirSync(join(dir, 'n1')) && readdirSync(join(dir, 'n2')), { timeout: 60_000 });
  const [others, original] = await Promise.all([joining, member(3, restored)]);
  const expectVoters = async (cluster: BackupSource): Promise<void> => {
    expect((await cluster.layout()).clusterId).toBe(report.clusterId);
    for (const nodeId of ['n1', 'n2']) {
      const { replicas, metaVoters } = await cluster.node(nodeId).survey();
      expect([replicas.filter(({ isVoter }) => isVoter).length, metaVoters.length]).toEqual([GROUPS, 3]);
    }
  };
  await asRoot(original, (cluster) => vi.waitFor(() => expectVoters(cluster), { timeout: 150_000, interval: 200 }));
  const env = { ...admin.env, NORIKV_ENDPOINTS: [...others, original].map(({ rpcAddress }) => rpcAddress).join() };
  const problems = expect.arrayContaining([expect.objectContaining({ code: 'BACKUP_OVERDUE', critical: false })]);
  await expect
    .poll(async () => JSON.parse((await norikv(['status', '-o', 'json'], { env })).text), { timeout: 60_000 })
    .toMatchObject(new Array(3).fill({ ready: true, lastBackupMs: backup.timeMs, problems }));
  expect((await norikv(['status', '-o', 'json'], { env })).text).not.toContain('$typeName');
  await original.stop('lost');

  await using after = await connect(others, token);
  expect(await withRetries(() => after.getMany(KEYS))).toEqual(expected);
  expect([await after.getString('shop:hour'), await after.getString('shop:day')]).toEqual([undefined, 'lasts']);
  const { version } = await withRetries(() => after.put(KEYS[0]!, 'new', { ifVersion: expected[0]!.version }));
  expect(version.term).toBeGreaterThan(lost.version.term);
  await expect(after.put('other', 'value')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });

  expect(compareVersions((await after.lock('shop:lock')).token, lostLock.token)).toBeGreaterThan(0);
  await expect(firstBatch(after, cursor)).rejects.toMatchObject({ code: 'COMPACTED' });
  const balance = Number(await after.getString(ACCOUNTS[1]));
  const seen: number[] = [];
  const { cursor: newCursor } = await firstBatch(after);
  await transfer(after);
  for await (const { changes } of after.watch({ keys: ACCOUNTS, cursor: newCursor })) {
    seen.push(...changes.map(({ value }) => Number(Buffer.from(value!))));
    if (seen.length > 0) break;
  }
  expect(seen).toEqual([-balance - 1, balance + 1]);
  expect(balance).toBeGreaterThan(0);
});
