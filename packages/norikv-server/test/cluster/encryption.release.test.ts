// Encryption at rest through the built command.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { crc32c, nodeFileSystem } from 'nori-io';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { directoryWith } from '../adapters/support/certs-dir.js';
import { launch, norikv } from '../cli/norikv.js';
import { filesBelow, filesWith, idOf, KEY_A, KEY_B } from '../encryption-keys.js';
import { ENTRY, type NodeProcess } from '../node-process.js';
import { launchNode } from './launch.js';
import { fetchText, healthOf } from './worker-nodes.js';

const MARKER = 'a-marker-in-the-data';
const KEYS = Array.from({ length: 200 }, (_, at) => `${at} ${MARKER}`);
const WAIT = { timeout: 90_000, interval: 200 };

const withClient = async (node, use) => {
  const client = await NoriClient.connect({ endpoints: [node.rpc], timeoutMs: 60_000 });
  return use(client).finally(() => client.close());
};

test('key new writes a private file, key list shows its ID, and no error repeats it', async () => {
  const dir = directoryWith({});
  execFileSync('sh', ['-c', 'umask 022; "$0" key new > "$1"', ENTRY, `${dir}/key`]);
  const key = readFileSync(`${dir}/key`, 'utf8').trim();
  expect(statSync(`${dir}/key`).mode & 0o777).toBe(0o600);
  expect((await norikv(['key', 'list', `${dir}/key`])).text).toBe(`${idOf(key)}  current\n`);
  for (const args of [
    ['start', `--encryption-key=${key}`],
    ['cluster', '--encryption-key-file', key],
  ]) {
    const refused = await norikv([...args, '--data-dir', `${dir}/data`]);
    expect(refused).toMatchObject({ code: 2, stderr: expect.not.stringContaining(key.slice(10, 20)) });
  }
  expect(existsSync(`${dir}/data`)).toBe(false);
});

test('workers get the keys from the supervisor, also when they restart or retire', {
  timeout: 300_000,
}, async () => {
  const dir = directoryWith({ kms: 'cd "$(dirname "$0")"; echo >> runs; cat keys' });
  const ports = await freePorts(8, { consecutive: true });
  const env = { NORIKV_ENCRYPTION_KEY_COMMAND: `sh ${dir}/kms` };
  const data = `${dir}/data`;
  let node: NodeProcess;
  onTestFinished(() => node?.kill());
  const start = async (workers, keys) => {
    writeFileSync(`${dir}/keys`, keys.join('\n'));
    const addresses = ['--peer-addr', `127.0.0.1:${ports[0]}`, '--gossip-addr', `127.0.0.1:${ports[1]}`];
    const sizes = ['--workers', `${workers}`, '--replication-groups', '4', '--memory-budget', '1200MiB'];
    node = await launchNode(data, [...addresses, ...sizes, '--log-segment-mb', '4', '--log-level', 'trace'], env);
  };
  const released = async () =>
    (await fetchText(`${node.http}/metrics`)).text.match(/(?<=^norikv_encryption_key_released.* )1$/gm);
  const status = async () => (await norikv(['status', '--endpoints', (await healthOf(node)).workers[0].address])).text;

  await start(2, [KEY_A, KEY_B]);
  await withClient(node, (client) => Promise.all(KEYS.map((key) => client.put(key, MARKER))));
  await expect.poll(async () => (await healthOf(node)).workers[1].activeGroups, WAIT).toBeGreaterThan(0);
  await expect.poll(released, WAIT).toHaveLength(2);
  const { pid } = (await healthOf(node)).workers[1];
  await norikv(['debug', 'bundle', `${dir}/bundle`, '--endpoints', node.rpc], { env });
  const seen = [gunzipSync(readFileSync(`${dir}/bundle`)), node.log];
  if (process.platform === 'linux')
    seen.push(...['cmdline', 'environ'].map((name) => readFileSync(`/proc/${pid}/${name}`)));
  expect(seen.join()).toContain(idOf(KEY_A));
  expect(seen.join()).not.toContain(KEY_A.slice(0, 8));

  process.kill(pid, 'SIGSTOP');
  try {
    await expect.poll(released, WAIT).toBeNull();
    expect(await status()).toContain(`Keep encryption key ${idOf(KEY_B)}: there is no current report from n1.`);
  } finally {
    process.kill(pid, 'SIGKILL');
  }
  await expect.poll(released, WAIT).toHaveLength(2);
  expect(readFileSync(`${dir}/runs`, 'utf8')).toBe('\n\n');
  expect(await node.stop()).toBe(0);

  const digests = async () =>
    Array.from(await filesBelow(nodeFileSystem, data), ([path, bytes]) => [path, crc32c(bytes)]);
  const before = await digests();
  const stderr = expect.stringContaining(`needs the encryption key ${idOf(KEY_A)}`);
  await expect(start(2, [KEY_B])).rejects.toMatchObject({ code: 4, stderr });
  await expect(start(2, [KEY_A.slice(1)])).rejects.toMatchObject({ code: 1, stderr });
  expect(await norikv(['prepare-copy', '--data-dir', data])).toMatchObject({ code: 4, stderr });
  expect(await digests()).toEqual(before);
  writeFileSync(`${dir}/keys`, KEY_A);
  expect(await norikv(['prepare-copy', '--data-dir', data], { env })).toMatchObject({ code: 0 });
  expect(await filesWith(nodeFileSystem, data, MARKER)).toEqual([]);

  await start(1, [KEY_B, KEY_A]);
  await expect.poll(() => existsSync(`${data}/worker-1`), WAIT).toBe(false);
  await expect.poll(released, WAIT).toHaveLength(1);
  expect(await status()).toContain(`No live data directory needs encryption key ${idOf(KEY_A)}. Copies`);
  await node.stop();
  await start(1, [KEY_B]);
  expect(await withClient(node, (client) => client.count({}))).toBe(KEYS.length);
});

test('norikv cluster passes its encryption key file to the nodes', { timeout: 120_000 }, async () => {
  const dir = directoryWith({ key: KEY_A });
  const [port] = await freePorts(4, { consecutive: true });
  const args = ['cluster', '--nodes', '1', '--base-port', `${port}`, '--data-dir', `${dir}/data`];
  const child = launch(args, { NORIKV_ENCRYPTION_KEY_FILE: `${dir}/key` });
  const ended = once(child, 'exit');
  await Promise.race([once(child.stdout, 'data'), ended]);
  child.kill();
  await ended;
  expect(readFileSync(`${dir}/data/n1/NORIKV`, 'utf8')).toContain(idOf(KEY_A));
});
