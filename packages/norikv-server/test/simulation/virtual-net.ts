// Connections as `node:net` has them, over the wires of the world: what runs over them (frames of nori-raft, HTTP/2 of clients) is what ships.
//
// A system goes on sending what a process has written when that has closed the connection, or has ended. What it has not sent when its machine
// stops is lost, and nobody is told.
import { EventEmitter } from 'node:events';
import type { ListenOptions, Server, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { Wires } from './wires.js';

/** Bytes that a system takes from a process before the other side has them. */
const SENT_BYTES_MAX = 512 * 1024;

/** Turns of Node's event loop that HTTP/2 needs from a request to its bytes, and back. */
const TURNS = 2;

/** Somebody who has connections: a node between start and end, a caller. */
export interface Process {
  /** Of the machine. */
  readonly name: string;
  /** Runs `fn` in the process: when it goes on, if it is stopped; never if it has ended. `over`: the connection that it comes over. */
  run(fn: () => void, over?: string): void;
  readonly hasEnded: boolean;
  /** Its connections are HTTP/2. */
  readonly isClient?: boolean;
}

const refusal = (code: string, text: string) => Object.assign(new Error(`${text} (${code})`), { code });

class VirtualSocket extends Duplex {
  readonly process: Process;
  readonly remoteAddress: string;
  readonly remotePort = 1;
  connecting = false;
  bytesRead = 0;
  bytesWritten = 0;
  other: VirtualSocket | undefined;
  readonly #net: VirtualNet;
  readonly #lane: string;
  readonly #received: (Buffer | null)[] = [];
  #wantsMore = false;
  /** Sent and not arrived yet, oldest first. */
  readonly #inFlight: ((other: VirtualSocket) => void)[] = [];
  #underWay = 0;
  #blocked: (() => void) | undefined;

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

  /** Lets `arrive` happen at the other side, after all that was sent before. */
  send(arrive: (other: VirtualSocket) => void, bytes = 0): void {
    const { other } = this;
    if (other === undefined) return;
    this.#inFlight.push(arrive);
    const deliver = () => {
      // After healing, a later segment is due before those that were held back. It takes them along, in order.
      for (const earlier of this.#inFlight.splice(0, this.#inFlight.indexOf(arrive) + 1)) earlier(other);
      // A machine that came back knows nothing of the connection, and says so.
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
    if (this.#isHttp2) this.#net.stir();
    this.bytesWritten += bytes.length;
    this.#underWay += bytes.length;
    const segmentBytes = this.#net.wires.segmentBytes(this.process.name, this.remoteAddress);
    for (let at = 0; at < bytes.length; at += segmentBytes) {
      const segment = bytes.subarray(at, at + segmentBytes);
      const read = (other: VirtualSocket) => {
        this.#acknowledge(segment.length);
        other.#receive(segment);
      };
      this.send((other) => other.process.run(() => read(other), this.#lane), segment.length);
    }
    if (this.#underWay > this.#net.bufferBytes) this.#blocked = done;
    else done();
  }

  /** The other process has read these bytes. A blocked write completes once the rest fits into the socket buffer. */
  #acknowledge(bytes: number): void {
    this.#underWay -= bytes;
    const unblock = this.#blocked;
    if (unblock === undefined || this.#underWay > this.#net.bufferBytes) return;
    this.#blocked = undefined;
    this.process.run(unblock, this.#lane);
  }

  override _final(done: () => void): void {
    this.send((other) => other.process.run(() => other.#receive(null), this.#lane));
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // Bytes that nobody will read are answered by a reset, as is all that comes from now on.
    this.send((other) => other.process.run(() => other.#end(), this.#lane));
    done(error);
  }

  #end(): void {
    if (this.destroyed) return;
    if (this.readableEnded || this.#received.at(-1) === null) this.destroy();
    else this.#receive(null);
  }

  /** The connection is gone, in the middle of whatever was sent. */
  reset(): void {
    this.process.run(() => this.destroy(refusal('ECONNRESET', 'The connection was reset')), this.#lane);
  }

  /** The connection is one of a client. */
  get #isHttp2(): boolean {
    return this.process.isClient === true || this.other?.process.isClient === true;
  }

  #receive(bytes: Buffer | null): void {
    if (this.#isHttp2) this.#net.stir();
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
  /** Of each socket. */
  readonly bufferBytes: number;
  /** By address. */
  readonly servers = new Map<string, VirtualServer>();
  readonly sockets = new Set<VirtualSocket>();
  #connections = 0;
  #turns = 0;

  constructor(wires: Wires, sizeDivisor: number) {
    this.wires = wires;
    this.bufferBytes = SENT_BYTES_MAX / sizeDivisor;
  }

  /** Bytes have moved, to or from a client. */
  stir(): void {
    this.#turns = TURNS;
  }

  /** Whether what was stirred needs another turn. */
  needsTurn(): boolean {
    return this.#turns-- > 0;
  }

  /** `node:net` as a process sees it. */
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
    const machine = to.slice(0, to.indexOf(':'));
    const socket = new VirtualSocket(this, process, machine, lane);
    socket.connecting = true;
    this.wires.send(process.name, machine, lane, () => {
      const server = this.servers.get(to);
      if (server === undefined) {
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

  isUp(machine: string): boolean {
    for (const { process } of this.servers.values()) if (process.name === machine) return true;
    return false;
  }

  /** A process has ended. Its system tells the other sides, unless that has ended as well. */
  end(process: Process, withMachine: boolean): void {
    for (const [address, server] of this.servers) if (server.process === process) this.servers.delete(address);
    for (const socket of this.sockets) {
      if (socket.process !== process) continue;
      this.sockets.delete(socket);
      if (!withMachine) socket.send((other) => other.reset());
    }
  }

  /** All connections between two are gone. */
  reset(one: string, other: string): void {
    for (const socket of this.sockets) {
      const ends = [socket.process.name, socket.other?.process.name];
      if (ends.includes(one) && ends.includes(other)) socket.reset();
    }
  }
}
