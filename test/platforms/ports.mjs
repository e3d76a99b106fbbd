// Ports for programs that must know each other's addresses before they start.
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
 * The first of `count` consecutive ports that are free for TCP and UDP, among the 2,000 from `lowest` on. Files
 * run at the same time, so each needs its own `lowest`.
 * @type {(count: number, lowest: number) => Promise<number>}
 */
export const freeRange = async (count, lowest) => {
  for (let attempt = 0; attempt < 100; attempt++) {
    const first = lowest + randomInt(2000 - count);
    let free = 0;
    while (free < count && (await isFree(first + free))) free++;
    if (free === count) return first;
  }
  throw new Error(`Found no ${count} consecutive free ports`);
};
