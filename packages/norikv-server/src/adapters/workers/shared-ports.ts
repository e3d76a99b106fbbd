// The supervisor's sockets: it listens on the node's client and HTTP ports, and checks those of the workers.
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { createServer, type Server, type Socket } from 'node:net';
import type { Address } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import { workerAddresses } from '../../config/workers.js';
import { CommandFailure } from '../../domain/command-failure.js';
import type { Logger } from '../../ports/logger.js';
import type { ListenAddress } from '../../ports/transport.js';
import { listenOn } from '../net/listener.js';
import type { PortName } from '../net/tls-reporter.js';

/** Accepts connections without reading them. */
export class SharedPorts {
  readonly #servers: Server[] = [];
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** @throws ListenError */
  async listen(port: PortName, address: Address, accept: (socket: Socket) => void): Promise<ListenAddress> {
    const server = createServer({ pauseOnConnect: true }, (socket) => {
      socket.on('error', () => socket.destroy());
      accept(socket);
    });
    this.#servers.push(server);
    const bound = await listenOn(server, address, `--${port}-addr`);
    server.on('error', (err) => this.#logger.error({ err }, `Failed to accept a connection on --${port}-addr`));
    return bound;
  }

  close(): void {
    for (const server of this.#servers.splice(0)) server.close(() => {});
  }
}

const tryTcp = ({ host, port }: Address): Promise<void> =>
  new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy()).once('error', reject);
    server.listen({ host, port }, () => server.close(() => resolve()));
  });

const tryUdp = async ({ host, port }: Address): Promise<void> => {
  const { address, family } = await lookup(host);
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  await new Promise<void>((resolve, reject) => socket.once('error', reject).bind(port, address, resolve)).finally(
    () => new Promise<void>((resolve) => socket.close(resolve)),
  );
};

/** Fails now, instead of when a worker starts, which may be much later. @throws CommandFailure */
export const checkWorkerPorts = async (config: NodeConfig, workers: readonly number[]): Promise<void> => {
  for (const worker of workers) {
    const { rpcAddr, peerAddr, gossipAddr } = workerAddresses(config, worker);
    for (const address of worker === 0 ? [rpcAddr] : [rpcAddr, peerAddr, gossipAddr]) {
      // With several workers configured, `checkWorkers` has ruled this out.
      const own = [config.rpcAddr, config.httpAddr, config.peerAddr, config.gossipAddr];
      if (address.port !== 0 && own.some(({ port }) => port === address.port)) {
        throw new CommandFailure(
          'SERVER_PORT_IN_USE',
          `The data directory has further workers, which must run to hand over their data. Port ${address.port}, ` +
            'which one of them needs, is a port of this node itself; set --worker-ports as before',
        );
      }
      try {
        await tryTcp(address);
        if (address === gossipAddr) await tryUdp(address);
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        // A wrong host is reported by the main worker, with the right setting.
        if (code !== 'EADDRINUSE' && code !== 'EACCES') continue;
        const [failure, why] =
          code === 'EACCES'
            ? ['SERVER_ADDRESS_NOT_ALLOWED', 'needs privileges']
            : ['SERVER_PORT_IN_USE', 'is in use by another process'];
        throw new CommandFailure(
          failure,
          `Port ${address.port} on ${address.host}, which worker ${worker} needs, ${why}; ` +
            'choose a free range with --worker-ports LOW-HIGH',
        );
      }
    }
  }
};
