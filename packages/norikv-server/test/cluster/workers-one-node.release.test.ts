// One node that changes its workers. workers.soak.test.ts does the same with three.
import { readdirSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import type { NodeProcess } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';
import { fetchText, healthOf, isRunning } from './worker-nodes.js';

const KEYS = Array.from({ length: 200 }, (_, at) => `key:${at}`);
const WAIT = { timeout: 60_000, interval: 100 };

let dir: Awaited<ReturnType<typeof temporaryDir>>;
let ports: number[];
let node: NodeProcess;
beforeAll(async () => {
  dir = await temporaryDir();
  ports = await freePorts(11, { consecutive: true });
});
afterAll(async () => {
  await node?.kill();
  await dir.remove();
});

/** The workers take the ports after the gossip port. */
const start = async (workers, flags = []) => {
  const addresses = ['--peer-addr', `127.0.0.1:${ports[0]}`, '--gossip-addr', `127.0.0.1:${ports[1]}`];
  const sizes = ['--workers', String(workers), '--replication-groups', '6', '--memory-budget', '1200MiB'];
  node = await launchNode(dir.path, [...addresses, ...sizes, ...flags]);
};
const withClient = async (use) => {
  const client = await NoriClient.connect({ endpoints: [node.rpc] });
  return use(client).finally(() => client.close());
};
const writeAll = (value) => withClient((client) => Promise.all(KEYS.map((key) => client.put(key, value))));
const readAll = () =>
  withClient(
    async (client) =>
      new Set(await Promise.all(KEYS.map(async (key) => String(Buffer.from((await client.get(key)).value))))),
  );
const ledGroups = async () => (await healthOf(node)).workers.map((worker) => worker.ledGroups);
const workerDirs = () => readdirSync(dir.path).filter((name) => name.startsWith('worker-'));
const readiness = async () => (await fetchText(`${node.http}/readyz`)).text;

test('one worker needs no directory of its own', async () => {
  await start(1);
  await writeAll('a');
  expect([await node.stop(), workerDirs()]).toEqual([0, []]);
}, 60_000);

test('a taken port is refused at once', async () => {
  const taken = createServer();
  await new Promise((resolve) => taken.listen(ports[9], '127.0.0.1', resolve));
  const error = await start(3).catch((failure) => failure);
  taken.close();
  expect(error.stderr).toMatch(/SERVER_PORT_IN_USE: Port \d+ .* worker 2 needs, .* --worker-ports LOW-HIGH/);
});

test('new workers take their share of the groups, and each responds for the whole node', async () => {
  await start(3);
  await expect.poll(ledGroups, WAIT).toEqual([2, 2, 2]);
  expect(await readAll()).toEqual(new Set(['a']));
  for (let turn = 0; turn < 3; turn++) {
    expect(await healthOf(node)).toMatchObject({ nodeId: 'n1', ready: true });
    expect((await fetchText(`${node.http}/kv/key:7`)).text).toBe('a');
    const { text } = await fetchText(`${node.http}/metrics`);
    expect(text.match(/(?<=^process_resident_memory_bytes\{worker=")\d/gm)).toEqual(['0', '1', '2']);
    expect(text.match(/^# TYPE process_resident_memory_bytes/gm)).toHaveLength(1);
  }
  expect((await norikv(['status', '--endpoints', node.rpc, '-o', 'table'])).text).toMatch(/ n1 +ready .* 3\/3$/m);
  expect((await norikv(['decommission', 'n1~1', '--endpoints', node.rpc])).stderr).toContain('fewer --workers');
  expect(node.log).toMatch(/"node":"n1","worker":2,/);
  const [{ report, workers }] = JSON.parse((await norikv(['top', '--endpoints', node.rpc, '-o', 'json'])).text).nodes;
  expect([report, ...workers.map((worker) => worker.report)]).toMatchObject(new Array(4).fill({ ready: true }));
}, 90_000);

test.skipIf(process.platform !== 'linux')(
  'the workers divide the thread pool, and the supervisor takes no share',
  async () => {
    const threadsOf = (pid) => readdirSync(`/proc/${pid}/task`).length;
    const othersMax = 20;
    expect(threadsOf(node.pid)).toBeLessThan(4 + othersMax);
    for (const { pid } of (await healthOf(node)).workers) expect(threadsOf(pid)).toBeLessThan(72 / 3 + othersMax);
  },
);

test.each([0, 2])('probes get a response right after worker %i has frozen', async (number) => {
  const { pid } = (await healthOf(node)).workers[number];
  process.kill(pid, 'SIGSTOP');
  onTestFinished(() => void process.kill(pid, 'SIGCONT'));
  const probes = await Promise.all(Array.from({ length: 6 }, () => fetchText(`${node.http}/livez`)));
  expect(probes.map(({ status }) => status)).toEqual(new Array(6).fill(200));
});

test.each([0, 2])(
  'worker %i is restarted after a crash, and the node is not ready meanwhile',
  async (number) => {
    await writeAll(`b${number}`);
    process.kill((await healthOf(node)).workers[number].pid, 'SIGKILL');
    await expect.poll(readiness, { ...WAIT, interval: 10 }).toContain(`Worker ${number}`);
    await expect.poll(readiness, WAIT).toBe('ok\n');
    expect(await readAll()).toEqual(new Set([`b${number}`]));
    expect((await healthOf(node)).workers[number].restarts).toBe(1);
  },
  90_000,
);

test('a killed supervisor leaves no process behind', async () => {
  await writeAll('c');
  const pids = (await healthOf(node)).workers.map(({ pid }) => pid);
  await node.kill();
  await expect.poll(() => pids.filter(isRunning), WAIT).toEqual([]);
}, 60_000);

test('prepare-copy refuses a part of the directory', async () => {
  const prepare = async (path) => (await norikv(['prepare-copy', '--data-dir', path])).stderr;
  expect(await prepare(join(dir.path, 'worker-1'))).toContain('belongs to one worker');
  await rename(join(dir.path, 'worker-2'), join(dir.path, 'aside'));
  const refusal = await prepare(dir.path);
  await rename(join(dir.path, 'aside'), join(dir.path, 'worker-2'));
  expect(refusal).toMatch(/is incomplete: it lacks .*worker-2/);
});

test('surplus workers need ports of their own', async () => {
  const error = await start(1, ['--http-addr', `127.0.0.1:${ports[2]}`]).catch((failure) => failure);
  expect(error.stderr).toContain('is a port of this node itself; set --worker-ports');
});

test('surplus workers hand over their groups before their directories go', async () => {
  await start(1);
  await expect.poll(workerDirs, WAIT).toEqual([]);
  await expect.poll(ledGroups, WAIT).toEqual([6]);
  expect(await readAll()).toEqual(new Set(['c']));
  expect(await node.stop()).toBe(0);
  expect(node.log).not.toContain('"level":"error"');
}, 90_000);

test('a removed worker returns under its number', async () => {
  await start(2);
  await expect.poll(ledGroups, WAIT).toEqual([3, 3]);
  expect(await readAll()).toEqual(new Set(['c']));
  expect(await node.stop()).toBe(0);
}, 90_000);

test('a worker with a damaged directory stays down, and keeps it', async () => {
  const identity = join(dir.path, 'worker-1', 'NORIKV');
  await writeFile(identity, '{');
  await start(1);
  const { ready, workers } = await healthOf(node);
  expect([ready, workers[1].state, workerDirs()]).toEqual([false, 'failed', ['worker-1']]);
  expect(workers[1].detail).toContain('is damaged');
}, 60_000);
