// Allocates ports that must be known before a test starts its process.
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

/** True if a port is free for both UDP and TCP. */
const isFree = async (port: number, host: string): Promise<boolean> => {
  const server = createServer();
  const tcp = await new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, host, () => resolve(true));
  });
  if (!tcp) return false;
  const udp = createSocket(host.includes(':') ? 'udp6' : 'udp4');
  const free = await new Promise<boolean>((resolve) => {
    udp.once('error', () => resolve(false));
    udp.bind(port, host, () => resolve(true));
  });
  if (free) await new Promise<void>((resolve) => udp.close(() => resolve()));
  await new Promise<void>((resolve) => server.close(() => resolve()));
  return free;
};

/**
 * Ports come from below the ephemeral range, where an outgoing connection cannot take them. Each vitest worker has its
 * own range, so parallel test files do not collide.
 */
const RANGES = 16;
const RANGE_PORTS = 500;
const FIRST_PORT = 12_000 + (Number(process.env.VITEST_POOL_ID ?? 0) % RANGES) * RANGE_PORTS;
const given = new Set<number>();

/**
 * Returns a port of `host` that is free for UDP and TCP. It is not returned again soon, so a process can bind it later
 * or rebind it after a restart.
 */
export const freePort = async (host = '127.0.0.1'): Promise<number> => {
  // Older allocations become available again.
  if (given.size > RANGE_PORTS / 2) given.clear();
  for (;;) {
    const port = randomInt(FIRST_PORT, FIRST_PORT + RANGE_PORTS);
    if (given.has(port)) continue;
    given.add(port);
    if (await isFree(port, host)) return port;
  }
};
