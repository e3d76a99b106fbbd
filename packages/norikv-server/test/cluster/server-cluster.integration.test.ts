// The harness keeps test files apart that run side by side.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { LaunchError } from '../node-process.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { healthOf, isRunning } from './worker-nodes.js';

/** The distance from a port to the UDP port that reserves it: see nori-testkit/src/ports.ts. */
const GUARD_OFFSET = 8192;

const portOf = (address: string): number => Number(address.split(':').at(-1));

const isReserved = async (port: number): Promise<boolean> => {
  const socket = createSocket('udp4').bind(port + GUARD_OFFSET, '127.0.0.1');
  try {
    await once(socket, 'listening');
    return false;
  } catch (error) {
    return error.code === 'EADDRINUSE';
  } finally {
    socket.close();
  }
};

test('a node that exits at its start is reported, and its old and new ports stay reserved', async () => {
  const cluster = await ServerCluster.create({ nodes: 1, workers: 2, plain: true, newPorts: true });
  const ports = new Set(cluster.workerPorts(1, 'gossip'));
  for (let start = 0; start < 2; start++) {
    await expect(cluster.startNode(1, { args: ['--no-such-flag'] })).rejects.toThrow(LaunchError);
    for (const address of [cluster.rpc(1), cluster.peer(1), cluster.http(1), cluster.gossip(1)]) {
      ports.add(portOf(address));
    }
  }
  // Only the gossip ports of the node and its two workers stay the same.
  expect(await Promise.all([...ports].map(isReserved))).toEqual(new Array(3 + 2 * 3).fill(true));
});

describe('a cluster that its test does not close', () => {
  let dir: string;
  let pids: number[];

  test('has a paused worker', async () => {
    const args = [...NO_BALLAST, '--memory-budget', '768MiB', '--replication-groups', '2'];
    const cluster = await ServerCluster.start({ nodes: 1, workers: 2, plain: true, args });
    const node = cluster.node(1)!;
    dir = cluster.dir;
    pids = [node.pid, (await healthOf(node)).workers[0].pid];
    process.kill(pids[1]!, 'SIGSTOP');
    expect(pids.map(isRunning)).toEqual([true, true]);
  });

  test('is gone before the next test', async () => {
    expect(existsSync(dir)).toBe(false);
    await expect.poll(() => pids.map(isRunning)).toEqual([false, false]);
  });
});
