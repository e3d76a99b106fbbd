// One address in front of several nodes. Neither kind ends a connection to a node that has failed.
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';

export abstract class Balancer {
  /** The `host:port` of the node that gets new connections or calls. */
  target: string;
  /** How many connections clients have opened, without those for an upgrade. It never decreases. */
  connections = 0;
  protected abstract readonly server: net.Server;
  protected readonly sockets = new Set<net.Socket>();
  protected readonly upgraded = new WeakSet<net.Socket>();

  constructor(target: string) {
    this.target = target;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as net.AddressInfo).port}`;
  }

  /** How many of those are still open. */
  get open(): number {
    return [...this.sockets].filter((socket) => !this.upgraded.has(socket)).length;
  }

  async listen(): Promise<this> {
    this.server.on('connection', (socket) => {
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
  /** How many connections have asked to upgrade a pipeline. */
  upgrades = 0;
  /** What the clients have sent on those after the request. */
  readonly upgradedChunks: Buffer[] = [];
  /** Gets them instead of `target`. */
  upgradeTarget: string | undefined;
  /** Handles them instead of a node. */
  onUpgrade: ((socket: net.Socket) => void) | undefined;
  protected readonly server = net.createServer({ noDelay: true }, (near) => this.#accept(near));
  readonly #forgotten = new WeakSet<net.Socket>();

  /** Silently drops all further data of the present connections, like a NAT whose entries have expired. */
  forget(which: 'all' | 'upgraded' | 'grpc' = 'all'): void {
    for (const socket of this.sockets)
      if (which === 'all' || this.upgraded.has(socket) === (which === 'upgraded')) this.#forgotten.add(socket);
  }

  #accept(near: net.Socket): void {
    const { target } = this;
    near
      .on('error', () => {})
      .once('data', (head) => {
        // Only the first bytes tell whether a connection is for an upgrade.
        if (!head.includes('norikv-frames/1')) {
          this.connections++;
          return this.#relay(near, target, head);
        }
        this.upgrades++;
        this.upgraded.add(near.on('data', (chunk) => this.upgradedChunks.push(chunk)));
        if (this.onUpgrade === undefined) this.#relay(near, this.upgradeTarget ?? target, head);
        else this.onUpgrade(near);
      });
  }

  #relay(near: net.Socket, target: string, head: Buffer): void {
    const [host, port] = target.split(':');
    const far = net.connect({ host, port: Number(port), noDelay: true });
    if (!this.#forgotten.has(near)) far.write(head);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('error', () => {}).on('close', () => to.destroy());
      from.on('data', (data) => this.#forgotten.has(near) || to.write(data));
    }
  }
}

/** Below a node's limit on streams. */
const CALLS_PER_CONNECTION = 100;

/** Like nginx's `grpc_pass`, it chooses a node for each call, health checks too, and answers pings itself. */
export class GrpcProxy extends Balancer {
  /** Gets the health checks instead of `target`. */
  healthTarget: string | undefined;
  /** Chooses the node of each call instead. `connection` identifies the client's connection. */
  choose: ((path: string, connection: object) => string) | undefined;
  readonly #upstreams: { readonly target: string; readonly session: http2.ClientHttp2Session; calls: number }[] = [];
  protected readonly server = http2
    .createServer()
    .on('connection', () => this.connections++)
    .on('stream', (near, headers) => this.#relay(near, headers));

  #relay(near: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders): void {
    const path = headers[':path']!;
    const target =
      this.choose?.(path, near.session!) ?? ((path.includes('Health') && this.healthTarget) || this.target);
    const far = this.#sessionTo(target)
      .request(headers)
      .on('error', () => near.destroy());
    let trailers = {};
    far.on('trailers', (received) => (trailers = received));
    far.on('response', (response, flags) => {
      if (near.closed || near.destroyed) return;
      const endStream = (flags & http2.constants.NGHTTP2_FLAG_END_STREAM) !== 0;
      near.respond(response, { endStream, waitForTrailers: !endStream });
      if (!endStream) far.pipe(near.on('wantTrailers', () => near.sendTrailers(trailers)));
    });
    near.on('error', () => {}).on('close', () => setImmediate(() => far.close(http2.constants.NGHTTP2_CANCEL)));
    near.pipe(far);
  }

  /** A connection for each call would cost so much time that healthy nodes would look frozen. */
  #sessionTo(target: string): http2.ClientHttp2Session {
    let upstream = this.#upstreams.findLast((each) => each.target === target);
    if (!upstream || upstream.calls === CALLS_PER_CONNECTION || upstream.session.closed || upstream.session.destroyed) {
      upstream = { target, session: http2.connect(`http://${target}`).on('error', () => {}), calls: 0 };
      this.#upstreams.push(upstream);
    }
    upstream.calls++;
    return upstream.session;
  }

  override close(): Promise<void> {
    for (const { session } of this.#upstreams) session.destroy();
    return super.close();
  }
}
