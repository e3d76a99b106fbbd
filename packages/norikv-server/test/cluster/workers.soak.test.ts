// The life of a secured cluster with workers, under load: upgraded from the last release, resized node by node, and
// replaced, decommissioned, recovered and restored by the names of its nodes.
import { readdirSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { newDestination, norikv } from '../cli/norikv.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const GROUPS = 12;
const CALLERS = 8;
const WAIT = { timeout: 120_000, interval: 1000 };
const [FOUNDERS, ALL] = [3, 4].map((length) => Array.from({ length }, (_, at) => `n${at + 1}`));

let cluster: ServerCluster;
let client: NoriClient;
const nodes = {};

const numberOf = (id) => Number(id.slice(1));
const addressOf = (id) => cluster.rpc(numberOf(id));
const inDir = (...names) => join(cluster.dir, ...names);
const run = (args, ids = FOUNDERS) =>
  norikv([...args, '--endpoints', ids.map(addressOf).join()], {
    env: { NORIKV_CERTS_DIR: inDir('certs'), NORIKV_TOKEN_FILE: inDir('certs', 'root.token') },
  });
const succeed = async (...given) => {
  const { code, text, stderr } = await run(...given);
  expect([code, code && stderr]).toEqual([0, 0]);
  return text;
};

/** @param workers undefined for the release, which has no such flag */
const start = async (id, workers, { seeds = FOUNDERS, ...options } = {}) => {
  const joining = { join: seeds.map(numberOf), expect: seeds.length };
  const args = ['--certs-dir', inDir('certs', id)];
  nodes[id] = await cluster.startNode(numberOf(id), { ...joining, workers, args, ...options });
};

const restart = async (id, workers) => {
  await expect.poll(async () => (await run(['status', '--safe-to-stop', id])).code, WAIT).toBe(0);
  expect(await nodes[id].stop()).toBe(0);
  await start(id, workers);
};

const statusesOf = async (ids) => JSON.parse((await run(['status', '-o', 'json'], ids)).text);
const statusOf = async (id) => (await statusesOf([id]))[0];

/** Waits until each worker of these nodes has its share of the replicas, and no other directory is left. */
const balanced = (ids, workers) => {
  const shapeOf = ({ nodeId, ready, workers: all }) => ({
    ready,
    groups: all.map(({ activeGroups }) => activeGroups),
    directories: readdirSync(inDir(nodeId)).filter((name) => name.startsWith('worker-')).length,
  });
  const shape = { ready: true, groups: new Array(workers).fill(GROUPS / workers), directories: workers - 1 };
  return expect.poll(async () => (await statusesOf(ids)).map(shapeOf), WAIT).toEqual(ids.map(() => shape));
};

const connect = (ids) =>
  NoriClient.connect({
    endpoints: ids.map(addressOf),
    tls: { ca: readFileSync(inDir('certs', 'ca.crt'), 'utf8') },
    token: readFileSync(inDir('certs', 'root.token'), 'utf8').trim(),
    timeoutMs: 60_000,
  });

/** Each caller writes numbered keys, reads them back, and counts them. A lost or doubled write upsets the count. */
const load = { written: new Array(CALLERS).fill(0), failures: [], callers: [], isOver: false };
const call = async (caller) => {
  while (!load.isOver) {
    const number = load.written[caller] + 1;
    const key = `key:${caller}:${number}`;
    await client.put(key, key);
    expect(String(Buffer.from((await client.get(key)).value))).toBe(key);
    expect(await client.increment(`count:${caller}`)).toBe(number);
    load.written[caller] = number;
    await new Promise((resolve) => setTimeout(resolve, 40));
  }
};

const expectWritten = async (ids, written) => {
  const reader = await connect(ids);
  const keys = new Set();
  for await (const { key } of reader.scan({ prefix: 'key:' })) keys.add(String(Buffer.from(key)));
  await reader.close();
  const expected = written.flatMap((count, caller) =>
    Array.from({ length: count }, (_, at) => `key:${caller}:${at + 1}`),
  );
  expect(expected.length).toBeGreaterThan(1000);
  expect(expected.filter((key) => !keys.has(key))).toEqual([]);
};

describe('a cluster with workers', { timeout: 400_000, sequential: true }, () => {
  beforeAll(async () => {
    const args = [...NO_BALLAST, '--memory-budget', '1200MiB', '--replication-groups', String(GROUPS)];
    cluster = await ServerCluster.create({ nodes: FOUNDERS.length, plain: true, args });
    await norikv(['cert', 'init', '--certs-dir', inDir('certs')]);
    for (const id of ALL) await norikv(['cert', 'node', id, '127.0.0.1', '--certs-dir', inDir('certs')]);
    await Promise.all([...FOUNDERS.map((id) => start(id, undefined, { init: false })), run(['init'])]);
    client = await connect(FOUNDERS);
    load.callers = load.written.map((_, caller) => call(caller).catch((error) => load.failures.push(error)));
  }, 120_000);

  afterAll(async () => {
    load.isOver = true;
    await client?.close();
    await cluster?.close();
  });

  test('gets its workers by a rolling restart', async () => {
    await restart('n1', 3);
    await restart('n2', 3);
    await restart('n3', 3);
    await balanced(FOUNDERS, 3);
    expect(load.failures).toEqual([]);
  });

  test('is not safe to stop right after a worker of another node has frozen', async () => {
    const { pid } = (await statusOf('n2')).workers[1];
    process.kill(pid, 'SIGSTOP');
    const { stderr } = await run(['status', '--safe-to-stop', 'n1', '--timeout-ms', '2000']);
    process.kill(pid, 'SIGCONT');
    expect(stderr).toContain('NOT_SAFE_TO_STOP');
    await balanced(FOUNDERS, 3);
  });

  test('replaces a lost node with all its workers, and protects the others meanwhile', async () => {
    await nodes.n2.kill();
    expect((await run(['status', '--safe-to-stop', 'n1'])).stderr).toContain('Node n2 does not respond.');
    const problems = async () => (await statusOf('n1')).problems.filter(({ code }) => code.endsWith('_AWAY'));
    await expect.poll(problems, WAIT).toMatchObject([{ message: 'Node n2 is unreachable.' }]);
    await rm(inDir('n2'), { recursive: true });
    await start('n2', 3);
    await balanced(FOUNDERS, 3);
    expect(load.failures).toEqual([]);
  });

  test('is backed up, and restored into a node with other workers', async () => {
    const written = [...load.written];
    await succeed(['backup', newDestination(inDir('backups'))]);
    const { code, stderr } = await norikv([
      'restore',
      inDir('backups'),
      '--copy',
      '--node-id',
      'n4',
      '--data-dir',
      inDir('copy'),
    ]);
    expect(code, stderr).toBe(0);
    await start('n4', 2, { dataDir: inDir('copy'), seeds: ['n4'] });
    await expectWritten(['n4'], written);
    expect(await nodes.n4.stop()).toBe(0);
  });

  test('adds a node, and decommissions it by its name', async () => {
    await start('n4', 2);
    await expect.poll(async () => (await statusOf('n4')).activeGroups, WAIT).toBeGreaterThan(3);
    expect(await succeed(['decommission', 'n4'])).toBe('OK n4 has left\n');
    expect(await nodes.n4.exited).toMatchObject({ code: 4, log: expect.stringContaining('norikv: NODE_REMOVED') });
    await balanced(FOUNDERS, 3);
    expect(load.failures).toEqual([]);
  });

  test.each([2, 1])('shrinks to %i, node by node', async (workers) => {
    for (const id of FOUNDERS) await restart(id, workers);
    await balanced(FOUNDERS, workers);
    await expectWritten(FOUNDERS, [...load.written]);
    expect(load.failures).toEqual([]);
  });

  test('grows again, and is recovered from the loss of two nodes by their names', async () => {
    for (const id of FOUNDERS) await restart(id, 2);
    await balanced(FOUNDERS, 2);
    load.isOver = true;
    await Promise.all(load.callers);
    expect(load.failures).toEqual([]);
    // A check waits until every replica has all entries.
    await succeed(['check']);
    await Promise.all([nodes.n2.kill(), nodes.n3.kill()]);
    const recover = () => run(['recover', newDestination(inDir('backups')), '--lost', 'n2,n3', '--yes'], ['n1']);
    await expect.poll(async () => (await recover()).text, WAIT).toMatch(/Lost: n2, n3\. Surviving: n1\.[^~]*$/);
    await nodes.n1.stop();
    await norikv(['restore', inDir('backups'), '--replace', '--node-id', 'n1', '--data-dir', inDir('recovered')]);
    await start('n1', 1, { dataDir: inDir('recovered'), seeds: ['n1'] });
    await expectWritten(['n1'], load.written);
  });
});
