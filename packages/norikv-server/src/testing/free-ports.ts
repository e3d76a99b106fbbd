// Picks ports in advance, because the nodes must know each other's addresses before they start.
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

export const HOST = '127.0.0.1';
/** Below the ephemeral range, where an outgoing connection could take the port of a node that is down. */
const [FIRST_PORT, END_PORT] = [16_384, 32_768];

/** Returns `count` distinct ports that are currently free for both TCP and UDP. */
export const freePorts = async (count: number): Promise<readonly number[]> => {
  const found = new Set<number>();
  while (found.size < count) {
    const tried = Array.from({ length: count - found.size }, () => randomInt(FIRST_PORT, END_PORT));
    for (const port of await Promise.all(tried.map(portIfFree))) if (port !== undefined) found.add(port);
  }
  return [...found];
};

export const portIfFree = async (port: number): Promise<number | undefined> => {
  const tcp = createServer();
  const udp = createSocket('udp4');
  try {
    await Promise.all([
      once(tcp.listen({ port, host: HOST, exclusive: true }), 'listening'),
      once(udp.bind({ port, address: HOST, exclusive: true }), 'listening'),
    ]);
    return port;
  } catch {
    return undefined;
  } finally {
    tcp.close();
    udp.close();
  }
};
