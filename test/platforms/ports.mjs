// Ports for programs that must know each other's addresses before they start. The checks run one at a time.
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** @type {(port: number) => Promise<boolean>} */
const isFree = async (port) => {
  const sockets = [createServer().listen(port, '127.0.0.1'), createSocket('udp4').bind(port, '127.0.0.1')];
  const results = await Promise.allSettled(sockets.map((socket) => once(socket, 'listening')));
  await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.close(resolve))));
  return results.every(({ status }) => status === 'fulfilled');
};

/**
 * The first of `count` consecutive ports that are free for TCP and UDP, below those of nori-testkit.
 * @type {(count: number) => Promise<number>}
 */
export const freeRange = async (count) => {
  for (let attempt = 0; attempt < 100; attempt++) {
    const first = randomInt(10_000, 16_000);
    let free = 0;
    while (free < count && (await isFree(first + free))) free++;
    if (free === count) return first;
  }
  throw new Error(`Found no ${count} consecutive free ports`);
};
