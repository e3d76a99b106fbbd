// A `node:net` replacement over the simulated links. The protocols on top of it (peer frames, HTTP/2) are the real
// ones.
//
// As with a kernel, bytes that a process has written are still delivered after it closes the socket or exits. After a
// power loss the other side gets no reset.
import { EventEmitter } from 'node:events';
import type { ListenOptions, Server, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Wires } from './wires.js';

/** The size of a socket's send buffer. */
const SENT_BYTES_MAX = 512 * 1024;

/** The event loop iterations that HTTP/2 needs to turn a request into bytes, or bytes into a request. */
const TURNS = 2;

/** An owner of sockets: one process of a node, or a caller. */
export interface Process {
  /** The host name. */
  readonly name: string;
  /** Runs `fn` in the process, after any pause and never after its exit. `over` names the triggering connection. */
  run(fn: () => void, over?: string): void;
  readonly hasEnded: boolean;
  /** Its connections carry HTTP/2. */
  readonly isClient?: boolean;
}

/** What a path with a wrong MTU still carries. */
const PACKET_BYTES = 1400;
/** In the hello of a peer connection. */
const LANE_AT = 11;
const LANES = [undefined, 'control', 'bulk'];

export type Loss = 'large packets' | 'bulk' | 'control';

const refusal = (code: string, text: string) => Object.assign(new Error(`${text} (${code})`), { code });

class VirtualSocket extends Duplex {
  readonly process: Process;
  readonly remoteAddress: string;
  readonly remotePort = 1;
  connecting = false;
  /** This end has opened the connection. */
  isDialer = false;
  /** A firewall drops what this end sends. */
  isMuted = false;
  bytesRead = 0;
  bytesWritten = 0;
  other: VirtualSocket | undefined;
  readonly #net: VirtualNet;
  readonly #lane: string;
  readonly #received: (Buffer | null)[] = [];
  #wantsMore = false;
  /** Sent and not arrived yet, oldest first. */
  readonly #inFlight: ((other: VirtualSocket) => void)[] = [];
  #unreadBytes = 0;
  #blocked: (() => void) | undefined;
  #peerLane: string | undefined;

  constructor(net: VirtualNet, process: Process, remoteAddress: string, lane: string) {
    super({ allowHalfOpen: false, decodeStrings: true });
    this.#net = net;
    this.process = process;
    this.remoteAddress = remoteAddress;
    this.#lane = lane;
    net.sockets.add(this);
    this.once('close', () => net.sockets.delete(this));
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  setTimeout(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  /** Calls `arrive` at the other end, after everything that was sent earlier. */
  send(arrive: (other: VirtualSocket) => void, bytes = 0): void {
    const { other } = this;
    if (other === undefined || this.isMuted) return;
    this.#inFlight.push(arrive);
    const deliver = () => {
      // After healing, a later segment is due before those that were held back. It takes them along, in order.
      for (const earlier of this.#inFlight.splice(0, this.#inFlight.indexOf(arrive) + 1)) earlier(other);
      // A restarted host does not know the connection, and resets it.
      if (other.process.hasEnded && this.#net.isUp(other.process.name)) this.reset();
    };
    this.#net.wires.send(this.process.name, other.process.name, this.#lane, deliver, bytes);
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#send(Buffer.from(chunk), done);
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void {
    this.#send(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  #send(bytes: Buffer, done: () => void): void {
    if (this.connecting) {
      this.once('connect', () => this.#send(bytes, done));
      return;
    }
    this.#net.onSend?.(bytes);
    if (this.#isHttp2) this.#net.noteHttp2Traffic();
    if (this.isDialer && this.bytesWritten === 0) this.#peerLane = LANES[bytes[LANE_AT]!];
    const loss = this.#net.lossOf(this.process.name, this.remoteAddress);
    // As in TCP, nothing behind a lost packet arrives.
    if (loss === 'large packets' ? bytes.length > PACKET_BYTES : loss && loss === this.#peerLane) this.isMuted = true;
    this.bytesWritten += bytes.length;
    this.#unreadBytes += bytes.length;
    const segmentBytes = this.#net.wires.segmentBytes(this.process.name, this.remoteAddress);
    for (let at = 0; at < bytes.length; at += segmentBytes) {
      const segment = bytes.subarray(at, at + segmentBytes);
      const read = (other: VirtualSocket) => {
        this.#acknowledge(segment.length);
        other.#receive(segment);
      };
      this.send((other) => other.process.run(() => read(other), this.#lane), segment.length);
    }
    if (this.#unreadBytes > this.#net.bufferBytes) this.#blocked = done;
    else done();
  }

  /** The other process has read these bytes. A blocked write completes once the rest fits into the socket buffer. */
  #acknowledge(bytes: number): void {
    this.#unreadBytes -= bytes;
    const unblock = this.#blocked;
    if (unblock === undefined || this.#unreadBytes > this.#net.bufferBytes) return;
    this.#blocked = undefined;
    this.process.run(unblock, this.#lane);
  }

  override _final(done: () => void): void {
    this.send((other) => other.process.run(() => other.#receive(null), this.#lane));
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // The other end sees the end of the stream, or is destroyed if it has seen that already.
    this.send((other) => other.process.run(() => other.#end(), this.#lane));
    done(error);
  }

  #end(): void {
    if (this.destroyed) return;
    if (this.readableEnded || this.#received.at(-1) === null) this.destroy();
    else this.#receive(null);
  }

  /** Destroys this end with ECONNRESET. */
  reset(): void {
    this.process.run(() => this.destroy(refusal('ECONNRESET', 'The connection was reset')), this.#lane);
  }

  get #isHttp2(): boolean {
    return this.process.isClient === true || this.other?.process.isClient === true;
  }

  #receive(bytes: Buffer | null): void {
    if (this.#isHttp2) this.#net.noteHttp2Traffic();
    if (this.destroyed || this.#received.at(-1) === null) return;
    this.#received.push(bytes);
    if (this.#wantsMore) this._read();
  }

  override _read(): void {
    this.#wantsMore = true;
    while (this.#wantsMore && this.#received.length > 0) {
      const bytes = this.#received[0]!;
      if (bytes !== null) {
        this.#received.shift();
        this.bytesRead += bytes.length;
      }
      this.#wantsMore = this.push(bytes) && bytes !== null;
    }
  }
}

class VirtualServer extends EventEmitter {
  maxConnections = Number.POSITIVE_INFINITY;
  readonly process: Process;
  readonly #net: VirtualNet;
  #address: { readonly address: string; readonly port: number } | undefined;

  constructor(net: VirtualNet, process: Process) {
    super();
    this.#net = net;
    this.process = process;
  }

  listen(at: number | ListenOptions, ...rest: readonly unknown[]): this {
    const { host, port } =
      typeof at === 'number' ? { host: String(rest[0]), port: at } : { host: at.host!, port: at.port! };
    this.#address = { address: host, port };
    this.#net.servers.set(`${host}:${port}`, this);
    this.process.run(rest.at(-1) as () => void);
    return this;
  }

  address(): { readonly address: string; readonly port: number } | undefined {
    return this.#address;
  }

  close(done?: () => void): this {
    const name = `${this.#address?.address}:${this.#address?.port}`;
    if (this.#net.servers.get(name) === this) this.#net.servers.delete(name);
    if (done !== undefined) this.process.run(done);
    return this;
  }
}

export class VirtualNet {
  readonly wires: Wires;
  /** The send buffer of each socket. */
  readonly bufferBytes: number;
  /** By address. */
  readonly servers = new Map<string, VirtualServer>();
  readonly sockets = new Set<VirtualSocket>();
  /** Sees the bytes of each write to a socket. */
  onSend: ((bytes: Uint8Array) => void) | undefined;
  readonly #blocked = new Map<string, 'refused' | 'dropped'>();
  readonly #losses = new Map<string, Loss>();
  #connections = 0;
  #turns = 0;

  constructor(wires: Wires, sizeDivisor: number) {
    this.wires = wires;
    this.bufferBytes = SENT_BYTES_MAX / sizeDivisor;
  }

  /** Records HTTP/2 traffic, which needs real event loop iterations before virtual time advances. */
  noteHttp2Traffic(): void {
    this.#turns = TURNS;
  }

  /** Whether recent HTTP/2 traffic needs another event loop iteration. */
  needsTurn(): boolean {
    return this.#turns-- > 0;
  }

  /** The `node:net` functions of a process. */
  of(process: Process): {
    readonly connect: (to: { readonly host: string; readonly port: number }, onConnect?: () => void) => Socket;
    readonly createServer: () => Server;
  } {
    return {
      connect: ({ host, port }, onConnect) => {
        const socket = this.#connect(process, `${host}:${port}`);
        if (onConnect !== undefined) socket.once('connect', onConnect);
        return socket as unknown as Socket;
      },
      createServer: () => new VirtualServer(this, process) as unknown as Server,
    };
  }

  #connect(process: Process, to: string): VirtualSocket {
    const lane = `tcp${++this.#connections}`;
    const machine = to.slice(0, to.indexOf(':')).replace('_', '~');
    const socket = new VirtualSocket(this, process, machine, lane);
    socket.connecting = true;
    socket.isDialer = true;
    const block = this.#blocked.get(`${process.name}>${machine}`);
    if (block === 'dropped') return socket;
    this.wires.send(process.name, machine, lane, () => {
      const server = this.servers.get(to);
      if (server === undefined || block === 'refused') {
        const refused = refusal('ECONNREFUSED', `Nothing listens at ${to}`);
        this.wires.send(machine, process.name, lane, () => process.run(() => socket.destroy(refused), lane));
        return;
      }
      const accepted = new VirtualSocket(this, server.process, process.name, lane);
      accepted.other = socket;
      socket.other = accepted;
      server.process.run(() => server.emit('connection', accepted), lane);
      accepted.send(() =>
        process.run(() => {
          socket.connecting = false;
          if (!socket.destroyed) socket.emit('connect');
        }, lane),
      );
    });
    return socket;
  }

  /** A firewall stops the connections that one host opens to another, and the open ones. Gossip still passes. */
  block(from: string, to: string, how: 'refused' | 'dropped'): void {
    this.#blocked.set(`${from}>${to}`, how);
    for (const socket of this.sockets) {
      if (!socket.isDialer || socket.process.name !== from || socket.remoteAddress !== to) continue;
      if (how === 'dropped') socket.isMuted = true;
      else socket.reset();
    }
  }

  /** The path from one host to another loses one size of packets, or one lane of the peer connections. */
  lose(from: string, to: string, loss: Loss): void {
    this.#losses.set(`${from}>${to}`, loss);
  }

  lossOf(from: string, to: string): Loss | undefined {
    return this.#losses.size === 0 ? undefined : this.#losses.get(`${from}>${to}`);
  }

  /** Removes all firewalls and losses. The connections that have lost bytes are reset. */
  unblock(): void {
    this.#blocked.clear();
    this.#losses.clear();
    for (const socket of this.sockets) if (socket.isMuted) socket.reset();
  }

  isUp(machine: string): boolean {
    for (const { process } of this.servers.values()) if (process.name === machine) return true;
    return false;
  }

  /** Closes the sockets of a process that has ended. The other ends get a reset unless the host lost power. */
  end(process: Process, withMachine: boolean): void {
    for (const [address, server] of this.servers) if (server.process === process) this.servers.delete(address);
    for (const socket of this.sockets) {
      if (socket.process !== process) continue;
      this.sockets.delete(socket);
      if (!withMachine) socket.send((other) => other.reset());
    }
  }

  /** Resets all connections between two hosts. */
  reset(one: string, other: string): void {
    for (const socket of this.sockets) {
      const ends = [socket.process.name, socket.other?.process.name];
      if (ends.includes(one) && ends.includes(other)) socket.reset();
    }
  }
}
