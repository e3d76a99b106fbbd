// A secured cluster is replaced while two of its nodes are away, with real gossip, clients and commands. The
// simulation's profile `replaced` has the other orders of events.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { createCa } from '../../src/adapters/pki/certificates.js';
import { loadConfig } from '../../src/config/load.js';
import { startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { directoryWith, leafFiles, nodeFiles, ROOT_TOKEN } from '../adapters/support/certs-dir.js';
import { launch, newDestination, norikv } from '../cli/norikv.js';
import { KEY_A } from '../encryption-keys.js';
import { withInit } from './init-request.js';

const POLL = { timeout: 120_000, interval: 500 };

const setUp = async () => {
  const ca = await createCa();
  const files = await nodeFiles(ca);
  const dir = directoryWith({ 'ca.crt': ca.cert });
  const addresses = (await freePorts(9)).map((port) => `127.0.0.1:${port}`);
  const [rpc, peer, gossip] = [0, 3, 6].map((at) => addresses.slice(at, at + 3));
  const start = async (at: number, data: string, more = {}) => {
    const nodeId = `n${at + 1}`;
    const flags = {
      ...{ 'node-id': nodeId, 'data-dir': join(dir, data), 'rpc-addr': rpc[at], 'peer-addr': peer[at] },
      ...{ 'gossip-addr': gossip[at], 'http-addr': '127.0.0.1:0', join: gossip.join(), expect: '3' },
      ...{ 'replication-groups': '2', 'memtable-mb': '4', 'ballast-mb': '0', 'drain-timeout-ms': '0', fsync: 'os' },
      'certs-dir': directoryWith({ ...files, ...(await leafFiles(ca, { nodeId })), ...more }),
    };
    const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
    const started = startNode(config, { logger: silentLogger, executor: inlineExecutor(nodeFileSystem) });
    const node = await withInit(rpc[at], started, { tls: { ca: ca.cert }, token: ROOT_TOKEN });
    onTestFinished(() => node.stop('the test is over'));
    return node;
  };
  for (const name of ['backups', 'saved']) newDestination(join(dir, name));
  writeFileSync(join(dir, 'backup.key'), KEY_A);
  const envOf = (nodes: readonly number[]) => ({
    ...{ NORIKV_TOKEN: ROOT_TOKEN, NORIKV_CERTS_DIR: dir },
    ...(nodes.length > 0 && { NORIKV_ENDPOINTS: nodes.map((at) => rpc[at]).join() }),
    NORIKV_BACKUP_ENCRYPTION_KEY_FILE: join(dir, 'backup.key'),
  });
  const run = (nodes: readonly number[], ...args: string[]) => norikv(args, { env: envOf(nodes), cwd: dir });
  const json = async (nodes: readonly number[], ...args: string[]) => {
    const { code, text, stderr } = await run(nodes, ...args, '-o', 'json');
    expect(code, stderr).toBe(0);
    return JSON.parse(text);
  };
  const connect = async (nodes: readonly number[]) => {
    const client = await NoriClient.connect({
      endpoints: nodes.map((at) => rpc[at]),
      tls: { ca: ca.cert },
      token: ROOT_TOKEN,
      timeoutMs: 60_000,
    });
    onTestFinished(() => client.close());
    return client;
  };
  return { dir, start, envOf, run, json, connect };
};

const stopAll = (nodes) => Promise.all(nodes.map((node) => node.stop('away')));

test('a replaced cluster stops, but a successor with other keys does not stop it (rule 22)', {
  timeout: 600_000,
}, async () => {
  const { dir, start, envOf, run, json, connect } = await setUp();
  const former = await Promise.all([0, 1, 2].map((at) => start(at, `old${at}`)));
  const client = await connect([0, 1, 2]);
  await client.put('key', 'backed up');
  const follower = launch(['backup', 'backups', '--follow', '--interval-s', '1', '-o', 'json'], envOf([0, 1, 2]), dir);
  onTestFinished(() => void follower.kill('SIGKILL'));
  let followed = '';
  for (const stream of [follower.stdout, follower.stderr]) stream.on('data', (chunk) => (followed += chunk));
  await expect.poll(() => followed, POLL).toContain('"b1"');
  await client.put('key', 'not restored');
  await stopAll(former);
  const { clusterId } = await json(
    [],
    'restore',
    'backups',
    '--at',
    'b1',
    '--replace',
    '--node-id',
    'n1',
    '--data-dir',
    'new',
  );

  const stranger = await start(0, 'new', await nodeFiles(await createCa(), { nodeId: 'n1' }));
  const returned = await Promise.all([1, 2].map((at) => start(at, `old${at}`)));
  const stale = await connect([1, 2]);
  await stale.put('key', 'only in the former cluster');
  // A watch that has no cursor yet could start on the successor, and would never end.
  const feed = stale.watch({ keys: ['key'] });
  while (!(await feed.next()).value.synced);
  const watching = (async () => {
    for await (const _ of feed);
  })().catch(() => {});
  // Both replaced nodes have tried the stranger's address when they started.
  expect(await stale.getString('key')).toBe('only in the former cluster');
  await stranger.stop('with its own keys next');

  const successor = await start(0, 'new');
  const problemsOf = async (at: number) => JSON.parse((await run([at], 'status', '-o', 'json')).text)[0].problems;
  await expect.poll(() => problemsOf(1), POLL).toContainEqual(expect.objectContaining({ code: 'CLUSTER_REPLACED' }));
  const reported = { code: 'PREDECESSOR_RUNNING', critical: false };
  await expect.poll(() => problemsOf(0), POLL).toContainEqual(expect.objectContaining(reported));
  await watching;
  await stale.close();
  expect((await run([2], 'put', 'key', 'refused', '--timeout-ms', '3000')).stderr).toContain(
    `replaced by the restored cluster ${clusterId}`,
  );
  // The client and the follower know all three addresses, and move on.
  await expect.poll(() => client.getString('key').catch(String), POLL).toBe('backed up');
  await expect.poll(() => followed, POLL).toContain(`"clusterId":"${clusterId}"`);
  follower.kill('SIGTERM');
  expect(await once(follower, 'exit'), followed).toEqual([0, null]);
  expect(await json([0, 1, 2], 'backup', 'backups', '--keep-days', '0')).toMatchObject({ clusterId });
  expect((await run([1], 'backup', 'backups')).stderr).toContain('REPOSITORY_FOREIGN');
  await json([1], 'backup', 'saved');
  expect((await run([], 'export', '--from', 'saved')).text).toContain('only in the former cluster');
  expect((await json([], 'verify', 'backups')).backups[0]).toMatchObject({ id: 'b1', authenticated: true });

  await stopAll([successor, ...returned]);
  await Promise.all([1, 2].map((at) => start(at, `old${at}`)));
  expect((await run([1], 'get', 'key', '--timeout-ms', '3000')).stderr).toContain('has been replaced');
  expect(await json([1], 'reinstate', clusterId)).toMatchObject({ reinstated: ['n2', 'n3'], unreachable: ['n1'] });
  expect(await (await connect([1, 2])).getString('key')).toBe('only in the former cluster');
  const { id } = await json([1], 'backup', 'backups', '--take-over');
  expect((await json([], 'backup', 'list', 'backups')).backups.at(-1).id).toBe(id);
});
