// Containers get 10 s between SIGTERM and SIGKILL. A node must stop sooner, despite open connections and requests that
// wait for dead peers.
import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import { sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import type { NodeProcess } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const KILLED_AFTER_MS = 10_000;
const VALUE = randomBytes(16 * 1024);

let dir: Awaited<ReturnType<typeof temporaryDir>>;
let nodes: NodeProcess[] = [];
const ends: (() => unknown)[] = [];

beforeEach(async () => {
  dir = await temporaryDir();
});
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
  await Promise.all(nodes.splice(0).map((node) => node.kill()));
  await dir.remove();
});

/** Opens each kind of connection that never closes on its own. */
const occupy = async ({ http, rpc }: NodeProcess): Promise<void> => {
  const { host, hostname, port } = new URL(http);
  const events = new WebSocket(`ws://${host}/ws/events?format=json`);
  events.on('error', () => {});
  await new Promise((resolve) => events.once('open', resolve));
  const halfRequests = [Number(port), Number(rpc.split(':')[1])].map((to) => {
    const socket = connect(to, hostname);
    socket.on('error', () => {});
    socket.write('PUT /kv/half HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nhalf');
    return socket;
  });
  ends.push(() => events.terminate(), ...halfRequests.map((socket) => () => socket.destroy()));
};

/** Starts a closed-loop write load that runs until the test ends. */
const load = async (node: NodeProcess, callers: number): Promise<void> => {
  const client = await NoriClient.connect({ endpoints: [node.rpc] });
  let isRunning = true;
  const watch = (async () => {
    for await (const _ of client.watchCluster()) if (!isRunning) return;
  })().catch(() => {});
  const work = Array.from({ length: callers }, async (_, caller) => {
    for (let i = 0; isRunning; i++) await client.put(`${caller} ${i}`, VALUE).catch(() => {});
  });
  ends.push(async () => {
    isRunning = false;
    await client.close();
    await Promise.all([watch, ...work]);
  });
};

const msToStop = async (node: NodeProcess): Promise<number> => {
  const startedMs = performance.now();
  expect(await node.stop(), node.log).toBe(0);
  return performance.now() - startedMs;
};

test('a node under load stops in time', { timeout: 60_000 }, async () => {
  const node = await launchNode(dir.path);
  nodes = [node];
  await occupy(node);
  await load(node, 64);
  await sleep(5_000);
  expect(await msToStop(node)).toBeLessThan(KILLED_AFTER_MS);
});

test('a node stops in time with writes in flight after its peers have died', {
  timeout: 90_000,
}, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, plain: true, args: NO_BALLAST });
  const [first, ...others] = cluster.running as [NodeProcess, ...NodeProcess[]];
  await occupy(first);
  await load(first, 64);
  await sleep(3_000);
  await Promise.all(others.map((node) => node.kill()));
  expect(await msToStop(first)).toBeLessThan(KILLED_AFTER_MS);
});
