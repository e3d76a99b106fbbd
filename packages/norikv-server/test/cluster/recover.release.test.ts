// Recovery from quorum loss, with real nodes in this process. The commands run in processes of their own.
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem, systemClock } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { eventually, freePorts } from 'nori-testkit';
import { Credentials, NoriClient } from 'norikv-client';
import { isSuccessorClusterId } from 'norikv-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { createCa } from '../../src/adapters/pki/certificates.js';
import { recover } from '../../src/backup/recover/recover.js';
import { surveyCluster } from '../../src/backup/recover/survey.js';
import { verifyRepository } from '../../src/backup/repository/verify.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { withBackupSource } from '../../src/cli/backup/remote-source.js';
import { openSystemWriter } from '../../src/cli/backup/writer.js';
import { loadConfig } from '../../src/config/load.js';
import { type RunningNode, startNode } from '../../src/node.js';
import type { BackupSource } from '../../src/ports/backup.js';
import { directoryWith, nodeFiles, ROOT_TOKEN, recordedLog } from '../adapters/support/certs-dir.js';
import { RecordingStore } from '../backup/repository/archive.js';
import { newDestination, norikv } from '../cli/norikv.js';
import { idOf, KEY_A, KEY_B } from '../encryption-keys.js';
import type { Credentials as RootCredentials } from './https-fetch.js';
import { withInit } from './init-request.js';

const TIMEOUT_MS = 120_000;
const KEYS = Array.from({ length: 100 }, (_, i) => `shop:${i}`);

const WAIT = { timeoutMs: 45_000, intervalMs: 100 };

/** Nodes db1, db2 and so on. Each keeps its addresses and flags, whichever data directory it starts with. */
const planNodes = async (
  count: number,
  flagsOf: (id: string) => Record<string, string> = () => ({}),
  credentials?: RootCredentials,
) => {
  const dir = directoryWith({});
  const ids = Array.from({ length: count }, (_, i) => `db${i + 1}`);
  const ports = await freePorts(3 * count);
  const address = (id: string, kind: number): string => `127.0.0.1:${ports[3 * ids.indexOf(id) + kind]}`;
  const running = new Map<string, RunningNode>();
  const { logger, lines } = recordedLog();
  const start = async (id: string, dataDir = id): Promise<void> => {
    const flags = {
      ...{ 'node-id': id, 'data-dir': join(dir, dataDir), 'http-addr': '127.0.0.1:0', 'rpc-addr': address(id, 0) },
      ...{ 'peer-addr': address(id, 1), 'gossip-addr': address(id, 2), 'replication-groups': '10' },
      ...{ join: ids.map((each) => address(each, 2)).join(), expect: String(count), fsync: 'os' },
      ...{ 'memtable-mb': '4', 'log-segment-mb': '4', 'ballast-mb': '0', 'drain-timeout-ms': '0', ...flagsOf(id) },
    };
    const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
    running.set(id, await startNode(config, { logger, executor: inlineExecutor(nodeFileSystem) }));
  };
  const stop = async (...stopped: string[]): Promise<void> => {
    await Promise.all(stopped.map((id) => running.get(id)!.stop('the test stops it')));
    for (const id of stopped) running.delete(id);
  };
  onTestFinished(() => stop(...running.keys()), TIMEOUT_MS);
  await withInit(address('db1', 0), Promise.all(ids.map((id) => start(id))), credentials);
  const http = (id: string): string => running.get(id)!.httpAddress;
  return { dir, endpoints: ids.map((id) => address(id, 0)), http, lines, start, stop };
};

const connect = async (options: Parameters<typeof NoriClient.connect>[0]): Promise<NoriClient> => {
  const client = await NoriClient.connect(options);
  onTestFinished(() => client.close());
  return client;
};

const putAll = (client: NoriClient, value: string): Promise<unknown> =>
  Promise.all(KEYS.map((key) => eventually(() => client.put(key, value), WAIT)));

const clusterIdOf = async (client: NoriClient): Promise<string> => {
  for await (const { clusterId } of client.watchCluster()) return clusterId;
  throw new Error('The client is closed.');
};

test('two of three nodes are lost, and a running client follows to the restored cluster', {
  timeout: TIMEOUT_MS,
}, async () => {
  const ca = await createCa();
  const { 'gossip.key': gossipKey } = await nodeFiles(ca);
  const certsDirs = new Map<string, string>();
  for (const nodeId of ['db1', 'db2', 'db3']) {
    certsDirs.set(nodeId, directoryWith({ ...(await nodeFiles(ca, { nodeId })), 'gossip.key': gossipKey }));
  }
  const { dir, endpoints, lines, start, stop } = await planNodes(3, (id) => ({ 'certs-dir': certsDirs.get(id)! }), {
    tls: { ca: ca.cert },
    token: ROOT_TOKEN,
  });
  const env = { NORIKV_ENDPOINTS: endpoints.join(), NORIKV_CERTS_DIR: certsDirs.get('db1')!, NORIKV_TOKEN: ROOT_TOKEN };
  const run = (...args: string[]) => norikv(args, { env });
  const added = await run('user', 'add', 'shop', '--write', 'shop:');
  const client = await connect({ endpoints, tls: { ca: ca.cert }, token: added.text.trim() });
  const formerId = await clusterIdOf(client);
  await putAll(client, 'before');
  const versions = (await client.getMany(KEYS)).map((entry) => entry?.version);
  // Without db3, these writes prove that db1 has the whole log of every group.
  await stop('db3');
  await Promise.all(KEYS.map((key) => eventually(() => client.put(`${key}:more`, 'more'), WAIT)));
  await stop('db1', 'db2');
  await start('db1');

  const dest = newDestination(join(dir, 'my backups'));
  const planned = await run('recover', dest, '--lost', 'db3, db2\r');
  expect(planned).toMatchObject({ code: 0, text: expect.stringContaining('10 of 10 Raft groups, and the meta group') });
  expect(planned.text).toContain(`norikv recover '${dest}' --lost db2,db3 --yes`);
  expect([existsSync(join(dest, 'locks')), existsSync(join(dir, 'db1/store-0/fence'))]).toEqual([false, false]);

  const recovered = await run('recover', dest, '--lost', 'db2', '--lost', 'db3', '--yes');
  expect(recovered).toMatchObject({ code: 0, text: expect.stringContaining('acknowledged writes may be missing') });
  expect(recovered.text).toContain(`norikv restore '${dest}' --at b1 --replace --node-id db1 --data-dir NEW_DIR\n`);
  await stop('db1');
  const newDir = join(dir, 'new-db1');
  const restored = await run('restore', dest, '--at', 'b1', '--replace', '--node-id', 'db1', '--data-dir', newDir);
  expect(restored).toMatchObject({ code: 0 });
  await start('db1', 'new-db1');
  await start('db2', 'new-db2');

  const entries = await eventually(() => client.getMany(KEYS), WAIT);
  expect(entries.map((entry) => entry?.version)).toEqual(versions);
  expect(await eventually(() => client.getMany(KEYS.map((key) => `${key}:more`)), WAIT)).not.toContain(undefined);
  const successorId = await clusterIdOf(client);
  expect(isSuccessorClusterId(successorId, formerId)).toBe(true);
  await eventually(() => client.put(KEYS[0]!, 'after'), WAIT);
  await expect(client.put('other:1', '')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });

  // A lost node returns with its old data, at its old addresses.
  await start('db3');
  await eventually(
    () => expect(lines.join('\n')).toContain(`Ignoring gossip of another cluster (${successorId})`),
    WAIT,
  );
  for await (const { nodes } of client.watchCluster()) {
    expect(nodes.map(({ nodeId }) => nodeId)).not.toContain('db3');
    break;
  }
  expect(JSON.parse(readFileSync(join(dir, 'db3/NORIKV'), 'utf8')).clusterId).toBe(formerId);
  expect(await eventually(() => client.getString(KEYS[0]!), WAIT)).toBe('after');
});

test('a recovery builds on an encrypted backup that is ahead of the survivor', { timeout: TIMEOUT_MS }, async () => {
  const keysDir = directoryWith({ a: KEY_A, b: KEY_B, ba: `${KEY_B}\n${KEY_A}` });
  const dataKeyFile = join(keysDir, 'b');
  const { dir, endpoints, start, stop } = await planNodes(3, () => ({ 'encryption-key-file': dataKeyFile }));
  const key = (name) => ['--encryption-key-file', join(keysDir, name)];
  const dest = newDestination(join(dir, 'backups'));
  const run = (...args) => norikv(args, { env: { NORIKV_ENDPOINTS: endpoints.join() } });
  const client = await connect({ endpoints });
  await putAll(client, 'before');
  await stop('db1');
  await putAll(client, 'after');
  expect(await run('backup', dest, ...key('a'))).toMatchObject({ code: 0 });
  await stop('db2', 'db3');
  await start('db1');

  const recovery = ['recover', dest, '--lost', 'db2,db3'];
  for (const flags of [[], ['--unencrypted'], key('b'), key('ba')]) {
    const refused = { code: 1, stderr: expect.stringContaining(idOf(KEY_A)) };
    expect(await run(...recovery, '--yes', ...flags)).toMatchObject(refused);
  }
  expect(existsSync(join(dir, 'db1/store-0/fence'))).toBe(false);
  expect((await run(...recovery, ...key('a'))).text).toContain(`${key('a').join(' ')} --yes`);
  const { text } = await run(...recovery, '--yes', ...key('a'));
  expect(text).toContain(`${key('a').join(' ')} --at b2`);
  expect((await run('export', '--from', dest, '--at', 'b2', ...key('a'))).text.match(/after/g)).toHaveLength(100);

  // The printed command keeps the data encrypted.
  const values = { NEW_DIR: join(dir, 'new-db1'), DATA_KEY_FILE: dataKeyFile };
  const words = /^ {2}norikv (restore .*)$/m.exec(text)[1].split(' ');
  const restored = await run(...words.map((word) => values[word] ?? word));
  expect(restored).toMatchObject({ code: 0, stderr: expect.not.stringContaining('The backup is encrypted, but') });
  expect(readFileSync(join(values.NEW_DIR, 'NORIKV'), 'utf8')).toContain(idOf(KEY_B));
});

test('two of five nodes are lost, and the survivors stay fenced until the cancellation', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { dir, endpoints, http, lines, start, stop } = await planNodes(5, () => ({ 'replace-after-s': '3600' }));
  const credentials = async () => new Credentials({ endpoints, tls: false, token: '' });
  const session = { endpoints: endpoints.slice(0, 1), output: 'plain', timeoutMs: 30_000, credentials } as const;
  const withSource = <T>(use: (source: BackupSource) => Promise<T>): Promise<T> => withBackupSource(session, use);
  const client = await connect({ endpoints, tls: false, token: '' });
  const clusterId = await clusterIdOf(client);
  const writer = await openSystemWriter(new DirectoryStore(nodeFileSystem, join(dir, 'backups')), clusterId);
  onTestFinished(() => writer.close());
  const common = { writer, clock: systemClock, randomBytes };
  const recoverFrom = (...lost: string[]) =>
    withSource((source) => recover({ ...common, source, lost, allowEmpty: false }));

  await putAll(client, 'backed up');
  const { backup: earlier } = await withSource((source) => takeBackup({ ...common, source, clusterId }));
  await putAll(client, 'later');
  await stop('db5');
  await eventually(() => expect(recoverFrom('db5')).rejects.toThrow(/needs no recovery.*Nothing was changed/), WAIT);
  await stop('db4');
  const { plan, backup } = await eventually(() => recoverFrom('db4', 'db5'), WAIT);
  expect(new Set(plan.groups.map(({ hasQuorum }) => hasQuorum))).toEqual(new Set([true, false]));
  for (const { group, origin } of plan.groups) {
    // The logs reach back to the earlier backup, so its snapshots are reused.
    expect(backup.groups.get(group)).toMatchObject({ snapshotPosition: earlier.groups.get(group)!.snapshotPosition });
    expect(origin).toMatchObject({ kind: 'replica', last: backup.groups.get(group)!.position });
  }

  // Groups with a quorum serve reads, but no group accepts a write, before or after a restart.
  const fenced = { code: 'QUORUM_UNAVAILABLE', message: expect.stringMatching(/loss of db4, db5.*was not applied/) };
  const putOn = async (id: string, key: string) =>
    (await fetch(`http://${http(id)}/kv/${key}`, { method: 'PUT', body: 'x' })).json();
  const healthyKey = await eventually(() => Promise.any(KEYS.map((key) => client.get(key).then(() => key))), WAIT);
  await stop('db2');
  await start('db2');
  for (const id of ['db1', 'db2', 'db3']) expect(await putOn(id, healthyKey)).toMatchObject(fenced);
  expect(await eventually(() => client.getString(healthyKey), WAIT)).toBe('later');
  expect(await (await fetch(`http://${http('db2')}/readyz`)).text()).toContain('norikv recover --cancel');
  expect(lines.filter((line) => line.startsWith('warn: Writes are fenced'))).toHaveLength(4);
  expect((await eventually(() => recoverFrom('db4', 'db5'), WAIT)).backup).toMatchObject({
    id: 'b3',
    kind: 'recovery',
  });

  // A recovery does not build on a damaged backup.
  const store = new RecordingStore(nodeFileSystem, join(dir, 'backups'));
  for (const { name } of await store.all('objects/')) await store.flip(name, 0);
  const { id } = (await eventually(() => recoverFrom('db4', 'db5'), WAIT)).backup;
  expect(await verifyRepository(store, { id })).toMatchObject({ damage: [] });

  await start('db4');
  await eventually(() => expect(recoverFrom('db4', 'db5')).rejects.toThrow(/db4 is named as lost.*--cancel/), WAIT);
  await eventually(async () => expect((await withSource(surveyCluster)).survivors.size).toBe(4), WAIT);
  const cancelled = await norikv(['recover', '--cancel', '--endpoints', endpoints[0]!, '-o', 'json']);
  expect(JSON.parse(cancelled.text)).toEqual({ lifted: ['db1', 'db2', 'db3'], unreachable: ['db5'] });
  expect(existsSync(join(dir, 'db2/store-0/fence'))).toBe(false);
  await putAll(client, 'resumed');
});
