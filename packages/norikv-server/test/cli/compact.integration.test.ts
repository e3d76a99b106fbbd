// The norikv compact command, against a node in this process.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect, createServer as createTcpServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { tablesWith } from '../table-markers.js';
import { launch, norikv } from './norikv.js';

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const OLD = 'old-value';
const PATIENT = { timeout: 50_000 };

const dir = await mkdtemp(join(tmpdir(), 'norikv-compact-'));
const [rpc, http, peer, gossip] = await freePorts(4);
const endpoint = `127.0.0.1:${rpc}`;
const logs: string[] = [];
let node: RunningNode;
let client: NoriClient;

const start = async () => {
  const config = testConfig([{ rpc, http, peer, gossip }], 0, 'n1', dir, undefined);
  const logger = { ...silentLogger, info: (fields, message) => void logs.push(`${message} ${fields.verdict ?? ''}`) };
  node = await startNode({ ...config, replicationGroups: 2 }, { logger, executor: inlineExecutor(nodeFileSystem) });
};

const compact = (...args: string[]) => norikv(['compact', ...args], { env: { NORIKV_ENDPOINTS: endpoint } });
const untilLogged = (text: string) => expect.poll(() => logs.join('\n'), PATIENT).toContain(text);

/** A compaction now waits for the returned snapshot. */
const holdOldValue = async () => {
  await client.put('held', OLD);
  const snapshot = await client.snapshot();
  await snapshot.get('held');
  await client.delete('held');
  logs.length = 0;
  return snapshot;
};

const listening = async (server) => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
};

beforeAll(async () => {
  await start();
  client = await NoriClient.connect({ endpoints: [endpoint], timeoutMs: 60_000 });
});

afterAll(async () => {
  await client?.close();
  await node?.stop('test');
  await rm(dir, { recursive: true, force: true });
});

test('flushes, and erases a deleted value on a second run', async () => {
  await client.put('photo', Buffer.concat([Buffer.from(OLD), randomBytes(100_000)]));
  const first = await compact();
  expect(first).toMatchObject({
    code: 0,
    text: expect.stringMatching(/^OK n1: tables 0 B before, 9\d.\d KiB after\n$/),
  });
  expect(await tablesWith(nodeFileSystem, dir, OLD)).toHaveLength(1);
  await client.delete('photo');
  expect(JSON.parse((await compact(' n1,', '-o', 'json')).text)).toEqual({
    ok: true,
    nodes: [{ nodeId: 'n1', verdict: 'done', bytesBefore: expect.any(Number), bytesAfter: 0 }],
  });
  expect(await tablesWith(nodeFileSystem, dir, OLD)).toEqual([]);
});

test('does not take an empty name for all nodes', async () => {
  expect((await compact('')).stderr).toContain('There is no node ""');
});

test('names an unknown node, a wrong rate and a server that is no node', async () => {
  const server = createServer((_request, response) => response.writeHead(404).end());
  const old = await listening(server);
  const results = await Promise.all([compact('n2'), compact('--max-mb-per-s', 'x'), compact('--endpoints', old)]);
  server.close();
  expect(results.map(({ code, stderr }) => [code, stderr])).toEqual([
    [1, 'norikv: INVALID_ARGUMENT: There is no node "n2". The nodes are n1.\n'],
    [2, expect.stringContaining('--max-mb-per-s: "x" is not allowed')],
    [1, expect.stringContaining(`${old} is not the client port of a node`)],
  ]);
});

test('Ctrl-C stops the compaction on the node', async () => {
  const snapshot = await holdOldValue();
  const child = launch(['compact', '--endpoints', endpoint]);
  await untilLogged('Manual compaction started');
  child.kill('SIGINT');
  expect(await once(child, 'exit')).toEqual([1, null]);
  await untilLogged('Manual compaction ended failed');
  await snapshot.close();
  expect((await compact()).code).toBe(0);
});

test('a closed stdout does not make an unfinished run exit with 0', async () => {
  const snapshot = await holdOldValue();
  const child = launch(['compact', '--endpoints', endpoint]);
  child.stdout.destroy();
  const stderr = child.stderr.toArray();
  await untilLogged('Manual compaction started');
  child.kill('SIGINT');
  const exit = await once(child, 'exit');
  await snapshot.close();
  expect(exit).toEqual([1, null]);
  expect((await stderr).join('')).toMatch(/norikv: CANCELLED: .*\n$/);
});

test('continues after a proxy has cut the connection', async () => {
  const snapshot = await holdOldValue();
  const sockets = [];
  let responses = 0;
  const proxy = createTcpServer((socket) => {
    const upstream = connect(rpc, '127.0.0.1').once('data', () => responses++);
    for (const each of [socket, upstream]) sockets.push(each.on('error', () => {}));
    socket.pipe(upstream).pipe(socket);
  });
  const finished = compact('--endpoints', await listening(proxy));
  await untilLogged('Manual compaction started');
  await expect.poll(() => responses, PATIENT).toBe(1);
  for (const socket of sockets) socket.end();
  await expect.poll(() => responses, PATIENT).toBe(2);
  await snapshot.close();
  expect(await finished).toMatchObject({ code: 0 });
  expect(logs.filter((line) => line.startsWith('Manual compaction started'))).toHaveLength(1);
  proxy.close();
});

test('a node shuts down during a compaction, which continues after its restart', async () => {
  await holdOldValue();
  const finished = compact();
  await untilLogged('Manual compaction started');
  await node.stop('test');
  await start();
  expect(await finished).toMatchObject({ code: 0 });
  expect(await tablesWith(nodeFileSystem, dir, OLD)).toEqual([]);
});
