// One address in front of several nodes. Neither kind ends a connection to a node that has failed.
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';

export abstract class Balancer {
  /** The `host:port` of the node that gets new connections or calls. */
  target: string;
  /** How many connections clients have opened. */
  connections = 0;
  protected abstract readonly server: net.Server;
  protected readonly sockets = new Set<net.Socket>();

  constructor(target: string) {
    this.target = target;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as net.AddressInfo).port}`;
  }

  /** How many of those are still open. */
  get open(): number {
    return this.sockets.size;
  }

  async listen(): Promise<this> {
    this.server.on('connection', (socket) => {
      this.connections++;
      this.sockets.add(socket.on('close', () => this.sockets.delete(socket)));
    });
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    return this;
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await new Promise((resolve) => this.server.close(resolve));
  }
}

/** Like a Kubernetes Service, it chooses a node for each connection. */
export class TcpBalancer extends Balancer {
  protected readonly server = net.createServer({ noDelay: true }, (near) => this.#relay(near));
  readonly #forgotten = new WeakSet<net.Socket>();

  /** Silently drops all further data of the present connections, like a NAT whose entries have expired. */
  forget(): void {
    for (const socket of this.sockets) this.#forgotten.add(socket);
  }

  #relay(near: net.Socket): void {
    const [host, port] = this.target.split(':');
    const far = net.connect({ host, port: Number(port), noDelay: true });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('error', () => {}).on('close', () => to.destroy());
      from.on('data', (data) => this.#forgotten.has(near) || to.write(data));
    }
  }
}

/** Like nginx's `grpc_pass`, it chooses a node for each call, health checks too, and answers pings itself. */
export class GrpcProxy extends Balancer {
  /** Gets the health checks instead of `target`. */
  healthTarget: string | undefined;
  protected readonly server = http2.createServer().on('stream', (near, headers) => this.#relay(near, headers));

  #relay(near: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders): void {
    const target = (headers[':path']!.includes('Health') && this.healthTarget) || this.target;
    const session = http2.connect(`http://${target}`).on('error', () => near.destroy());
    const far = session.request(headers).on('error', () => near.destroy());
    let trailers = {};
    far.on('trailers', (received) => (trailers = received));
    far.on('response', (response, flags) => {
      if (near.closed || near.destroyed) return;
      const endStream = (flags & http2.constants.NGHTTP2_FLAG_END_STREAM) !== 0;
      near.respond(response, { endStream, waitForTrailers: !endStream });
      if (!endStream) far.pipe(near.on('wantTrailers', () => near.sendTrailers(trailers)));
    });
    near.on('error', () => {}).on('close', () => setImmediate(() => session.destroy()));
    near.pipe(far);
  }
}
