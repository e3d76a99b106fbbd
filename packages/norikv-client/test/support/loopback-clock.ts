import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setImmediate } from 'node:timers';
import { VirtualClock } from 'nori-testkit';

/** At this rate an operation on a fake node takes about a millisecond, and a new connection a few. */
const HOP_MS = 0.25;

const socketPair = async (): Promise<Socket[]> => {
  const server = createServer({ noDelay: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const near = connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, noDelay: true });
  const [far] = (await once(server, 'connection')) as [Socket];
  server.close();
  return [near, far];
};

/**
 * Virtual time for a client whose nodes are in the same process, behind real sockets. One byte travels back and forth
 * on a loopback connection, and each hop advances the time. A timeout therefore allows a fixed number of event loop
 * iterations and network hops, however slow the machine is. No time passes while the process is descheduled or busy.
 *
 * The clock does not wait for other processes, the thread pool (as in a DNS lookup) or timers of the kernel. So a
 * test's own servers must set `noDelay`.
 */
export class LoopbackClock extends VirtualClock {
  #sockets: Promise<Socket[]> | undefined;

  /** The first timer starts the clock. */
  override setTimer(delayMs: number, fn: () => void, options?: { readonly unref?: boolean }): { cancel(): void } {
    this.#sockets ??= this.#start();
    return super.setTimer(delayMs, fn, options);
  }

  override nextTurn(fn: () => void): void {
    setImmediate(fn);
  }

  /** Stops the clock until the next timer is set. */
  async stop(): Promise<void> {
    const sockets = this.#sockets;
    this.#sockets = undefined;
    for (const socket of (await sockets) ?? []) socket.destroy();
  }

  async #start(): Promise<Socket[]> {
    const sockets = await socketPair();
    for (const socket of sockets) {
      socket.on('data', (byte: Uint8Array) => {
        socket.write(byte);
        this.advance(HOP_MS);
      });
    }
    sockets[0]!.write(new Uint8Array(1));
    return sockets;
  }
}
