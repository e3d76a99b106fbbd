// Allocates ports that must be known before the process that binds them starts.
//
// A port is reserved by binding its guard, a UDP port at a fixed offset. The kernel grants each guard to one socket, so
// no two workers or test runs on a machine hold the same port, even while nothing listens on it. It also frees the
// guards of a process that dies. norikv-server bundles this file for its test cluster.

import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { checkOptions } from './check-options.js';

const LOOPBACK = '127.0.0.1';
/** Ports and guards are below the ephemeral range, where an outgoing connection cannot take them. */
const FIRST_PORT = 16_384;
/** Also the offset of a port's guard. */
const PORT_COUNT = 8192;
const CONFLICTS_MAX = 1000;
/** The ports that {@link freePorts} keeps reserved, so that a long run leaves some for others. */
const KEPT_MAX = 512;

/** Options of {@link reservePorts} and {@link freePorts}. */
export interface PortOptions {
  /** The address on which the ports must be free. Default: 127.0.0.1. */
  readonly host?: string;
  /** Each port is one more than the previous one. Default: false. */
  readonly consecutive?: boolean;
}

/** Ports that no other reservation on this machine includes. It does not keep the process alive. */
export interface PortReservation {
  readonly ports: readonly number[];
  /** Idempotent. */
  release(): void;
}

/** False if the port is taken. Windows reports EACCES for the ports that it sets aside. */
const didBind = async (listening: Promise<unknown>): Promise<boolean> => {
  try {
    await listening;
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EADDRINUSE' || code === 'EACCES') return false;
    throw error;
  }
};

const bindUdp = (socket: Socket, port: number, address: string): Promise<boolean> => {
  const listening = once(socket, 'listening');
  socket.bind({ port, address, exclusive: true });
  return didBind(listening);
};

/** Detects programs that bind ports without a reservation. */
const isFree = async (port: number, host: string): Promise<boolean> => {
  const tcp = createServer((connection) => connection.destroy());
  const udp = createSocket(host.includes(':') ? 'udp6' : 'udp4');
  try {
    const isTcpFree = await didBind(once(tcp.listen({ port, host, exclusive: true }), 'listening'));
    return isTcpFree && (await bindUdp(udp, port, host));
  } finally {
    await Promise.all([new Promise((resolve) => tcp.close(resolve)), once(udp.close(), 'close')]);
  }
};

/**
 * Reserves ports that are free for both TCP and UDP, until they are released or the process exits.
 * @throws Error if too few ports are free, or `host` is not an address of this machine
 */
export const reservePorts = async (count: number, options: PortOptions = {}): Promise<PortReservation> => {
  checkOptions('reservePorts', options, ['host', 'consecutive']);
  const { host = LOOPBACK, consecutive = false } = options;
  const ports: number[] = [];
  const guards: Socket[] = [];
  const release = (): void => {
    for (const guard of guards.splice(0)) guard.close();
  };
  try {
    for (let conflicts = 0; ports.length < count;) {
      const previous = consecutive ? ports.at(-1) : undefined;
      const port = previous === undefined ? FIRST_PORT + randomInt(PORT_COUNT - count + 1) : previous + 1;
      const guard = createSocket('udp4').unref();
      guards.push(guard);
      // The guard comes first, because a probe could make the owner of a reserved port fail to bind it.
      if ((await bindUdp(guard, port + PORT_COUNT, LOOPBACK)) && (await isFree(port, host))) {
        ports.push(port);
        continue;
      }
      if (++conflicts === CONFLICTS_MAX) throw new Error(`Could not find ${count} free ports on ${host}.`);
      guards.pop()!.close();
      if (consecutive) {
        release();
        ports.length = 0;
      }
    }
  } catch (error) {
    release();
    throw error;
  }
  return { ports, release };
};

const kept: PortReservation[] = [];
let keptPorts = 0;

/** As {@link reservePorts}. The ports stay reserved until this process has allocated about 500 more. */
export const freePorts = async (count: number, options: PortOptions = {}): Promise<readonly number[]> => {
  const reservation = await reservePorts(count, options);
  while (keptPorts > KEPT_MAX) {
    const oldest = kept.shift()!;
    oldest.release();
    keptPorts -= oldest.ports.length;
  }
  kept.push(reservation);
  keptPorts += count;
  return reservation.ports;
};

/** One port of {@link freePorts}. */
export const freePort = async (host: string = LOOPBACK): Promise<number> => (await freePorts(1, { host }))[0]!;
