import { isIPv4, isIPv6 } from 'node:net';
import { clearTimeout, monotonic, setImmediate, setTimeout } from 'nori-observe/time';
import { formatHostPort, type HostPort, isLoopback, parseHostPort } from '../address.js';
import type { Message, Refusal, StreamReply, StreamRequest } from '../core/messages.js';
import { WIRE_VERSION } from '../core/messages.js';
import type { CoreAction, CoreInput } from '../core/step.js';
import type { SwimCore } from '../core/swim-core.js';
import { SwimError } from '../errors.js';
import type { Address, NodeId } from '../member.js';
import type { MembershipEvent } from '../membership-events.js';
import type { ProtocolOptions } from '../protocol-options.js';
import { emptyEnvelope, isEmptyEnvelope, isPlain } from '../wire/envelope.js';
import { PacketCodec } from '../wire/packet-codec.js';
import { type RequestOutcome, requestFrame } from './frames.js';
import { JOIN_FAILURES, type KeyMismatch, mismatchOf } from './key-mismatch.js';
import type { Keyring } from './keyring.js';
import type { LocalRoutes } from './local-routes.js';
import { LoopDelay } from './loop-delay.js';
import { dropReason, type Metrics } from './metrics.js';
import { plainAddress, type Sockets } from './sockets.js';
import type { StateFile } from './state-file.js';
import type { StreamReceiver, StreamServer } from './stream-server.js';

/** Maximum timer delay. */
const TIMER_MAX_MS = 60_000;

export interface DriverDependencies {
  readonly core: SwimCore;
  readonly protocol: ProtocolOptions;
  readonly cluster: string;
  /** Whether datagrams may be tagged with a realm. */
  readonly hasRealms?: boolean;
  readonly keyring: Keyring | undefined;
  readonly onKeyMismatch?: ((mismatch: KeyMismatch) => void) | undefined;
  readonly onProbe?: ((from: NodeId) => void) | undefined;
  readonly routes?: LocalRoutes | undefined;
  /** Sends nothing to a member whose address is beyond loopback. */
  readonly isLoopbackOnly?: boolean;
  readonly sockets: Sockets;
  readonly server: StreamServer;
  readonly metrics: Metrics;
  readonly state: { readonly file: StateFile; readonly boot: number } | undefined;
}

/** Callbacks from the driver to `Swim`. */
export interface DriverHandlers {
  event(event: MembershipEvent): void;
  joined(ticket: number, id: NodeId): void;
  joinFailed(ticket: number, error: SwimError): void;
  left(): void;
}

/**
 * Runs a `SwimCore` on real sockets and timers:
 *
 *     datagrams, streams, timers ──▶ core.step ──▶ datagrams, streams, events, state file
 */
export class Driver implements StreamReceiver {
  readonly core: SwimCore;
  readonly protocol: ProtocolOptions;
  readonly metrics: Metrics;
  readonly #dependencies: DriverDependencies;
  readonly #codec: PacketCodec;
  readonly #loopDelay = new LoopDelay();
  readonly #isV6: boolean;
  #handlers: DriverHandlers | undefined;
  /** Cancel functions of the requests in flight. */
  readonly #requests = new Map<number, () => void>();
  /** Seed addresses of pending joins, by ticket. */
  readonly #joinTargets = new Map<number, Address>();
  /** The last request error for each address with a pending join. */
  readonly #failures = new Map<Address, SwimError>();
  #timer: NodeJS.Timeout | undefined;
  #armedMs = Number.POSITIVE_INFINITY;
  #delayTakenMs = monotonic();
  #isStopped = false;

  constructor(dependencies: DriverDependencies) {
    this.#dependencies = dependencies;
    this.core = dependencies.core;
    this.protocol = dependencies.protocol;
    this.metrics = dependencies.metrics;
    this.#codec = new PacketCodec(dependencies.cluster, dependencies.keyring);
    this.#isV6 = isIPv6(dependencies.sockets.udp.address().address);
  }

  start(handlers: DriverHandlers): void {
    const { sockets, server, routes } = this.#dependencies;
    this.#handlers = handlers;
    server.start(this);
    sockets.udp.on('message', (bytes, from) => {
      const source = formatHostPort(plainAddress(from.address), from.port);
      // UDP allows source port 0, but replying to it throws.
      if (from.port === 0) this.metrics.dropped('malformed');
      else this.#packet(bytes, routes?.sender(source) ?? source);
    });
    // Socket errors are not fatal. An unsent packet counts as lost.
    sockets.udp.on('error', () => this.metrics.dropped('send-failed'));
    sockets.server.on('error', () => this.metrics.dropped('overload'));
    this.#arm();
  }

  /** Steps the core and performs its actions. */
  step(input: CoreInput): void {
    if (this.#isStopped) return;
    let hasChanged = false;
    for (const action of this.core.step(input, monotonic(), Math.random)) {
      // An event handler may have closed the node and its sockets.
      if (this.#isStopped) return;
      hasChanged ||= action.type === 'event';
      this.#act(action);
    }
    if (hasChanged) this.metrics.members(this.core.counts());
    this.#arm();
  }

  join(ticket: number, to: Address): void {
    this.#joinTargets.set(ticket, to);
    this.step({ type: 'join', ticket, to });
  }

  /** Stops timers and requests. A state file write in progress continues. */
  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#loopDelay.stop();
    for (const cancel of this.#requests.values()) cancel();
    this.#requests.clear();
    this.metrics.closed();
  }

  /** Closes the sockets. */
  async close(): Promise<void> {
    const { sockets, server, state } = this.#dependencies;
    const udpClosed = new Promise<void>((resolve) => sockets.udp.close(resolve));
    await Promise.all([udpClosed, server.close(sockets.server)]);
    await state?.file.settled();
  }

  frame(stream: number, from: Address, frame: Uint8Array): void {
    const { server, keyring } = this.#dependencies;
    try {
      const message = this.#codec.decodeRequest(frame);
      this.#accepted(frame);
      this.#reportProbe(message);
      this.step({ type: 'request', stream, from, message });
    } catch (error) {
      if (!(error instanceof SwimError)) throw error;
      const mismatch = this.#dropped(error, from);
      // A peer with another version can at least read the version byte of the reply.
      if (error.code === 'SWIM_WIRE_VERSION') this.#reply(stream, { type: 'refusal', reason: 'version', address: '' });
      else if (mismatch !== undefined) server.reply(stream, emptyEnvelope(keyring));
      else server.drop(stream);
    }
  }

  refused(reason: 'malformed' | 'overload'): void {
    this.metrics.dropped(reason);
  }

  #packet(bytes: Uint8Array, from: Address): void {
    if (this.#isStopped) return;
    this.metrics.received(bytes.length);
    if (bytes.length > this.protocol.packetBytesMax) {
      this.metrics.dropped('oversize');
      return;
    }
    try {
      const packet = this.#dependencies.hasRealms
        ? this.#codec.decodeTaggedPacket(bytes)
        : { messages: this.#codec.decodePacket(bytes) };
      this.#accepted(bytes);
      for (const message of packet.messages) this.#reportProbe(message);
      this.step({ type: 'packet', from, ...packet });
    } catch (error) {
      if (!(error instanceof SwimError)) throw error;
      this.#dropped(error, from);
    }
  }

  /** A ping for an earlier run was sent to the address of that run. */
  #reportProbe(message: Message | StreamRequest): void {
    if (message.type !== 'ping' || message.target !== this.core.id) return;
    if (message.boot === this.core.record().alive.boot) this.#dependencies.onProbe?.(message.from);
  }

  #accepted(envelope: Uint8Array): void {
    if (isPlain(envelope)) this.metrics.acceptedPlaintext();
  }

  /** Counts input that could not be decoded. Reports and returns the key mismatch, if that was the cause. */
  #dropped(error: SwimError, address: Address, problem = mismatchOf(error.code)): KeyMismatch['problem'] | undefined {
    this.metrics.dropped(dropReason(error.code));
    if (problem !== undefined) this.#dependencies.onKeyMismatch?.({ address, problem });
    return problem;
  }

  #act(action: CoreAction): void {
    switch (action.type) {
      case 'send':
        this.#send(action.to, this.#codec.encode(action.messages, action.realm));
        break;
      case 'request':
        this.#request(action);
        break;
      case 'reply':
        this.#reply(action.stream, action.message);
        break;
      case 'event':
        this.metrics.event(action.event);
        this.#handlers?.event(action.event);
        break;
      case 'persist':
        this.#persist(action.incarnation);
        break;
      case 'joined':
        this.#joinTargets.delete(action.ticket);
        this.#handlers?.joined(action.ticket, action.id);
        break;
      case 'join-failed':
        this.#joinFailed(action);
        break;
      case 'left':
        this.#handlers?.left();
        break;
      case 'probed':
        this.metrics.probed(action);
        this.metrics.health(this.core.localHealth);
        break;
      case 'ignored':
        this.metrics.dropped(action.reason);
    }
  }

  #destination(to: Address): HostPort {
    return parseHostPort(this.#dependencies.routes?.destination(to) ?? to, 'An address');
  }

  #send(to: Address, packet: Uint8Array): void {
    const { host, port } = this.#destination(to);
    if (this.#isForbidden(host)) {
      this.metrics.dropped('send-failed');
      return;
    }
    this.metrics.sent(packet.length);
    const target = this.#isV6 && isIPv4(host) ? `::ffff:${host}` : host;
    this.#dependencies.sockets.udp.send(packet, port, target, (error) => {
      if (error) this.metrics.dropped('send-failed');
    });
  }

  #request({ exchange, to, message, timeoutMs }: CoreAction & { readonly type: 'request' }): void {
    const done = (outcome: RequestOutcome) => {
      this.#requests.delete(exchange);
      this.#requestDone(exchange, to, outcome);
    };
    const frame = this.#codec.encode([message]);
    const destination = this.#destination(to);
    if (this.#isForbidden(destination.host)) {
      const timer = setTimeout(() => done({ failure: 'failed', message: 'plaintext is limited to loopback' }), 0);
      this.#requests.set(exchange, () => clearTimeout(timer));
    } else this.#requests.set(exchange, requestFrame(destination, frame, timeoutMs, done));
  }

  #isForbidden(host: string): boolean {
    return this.#dependencies.isLoopbackOnly === true && !isLoopback(host);
  }

  #requestDone(exchange: number, to: Address, outcome: RequestOutcome): void {
    const { keyring, onKeyMismatch } = this.#dependencies;
    if ('reply' in outcome) this.#replied(exchange, to, outcome.reply);
    else if (outcome.failure === 'closed') {
      if (keyring?.sealsOutgoing && this.#isJoining(to)) onKeyMismatch?.({ address: to, problem: 'closed' });
      this.#failures.set(to, unreachable(JOIN_FAILURES.closed));
      this.step({ type: 'no-reply', exchange, reason: 'failed' });
    } else {
      this.#failures.set(to, unreachable(`${outcome.message}.`));
      this.step({ type: 'no-reply', exchange, reason: outcome.failure });
    }
    if (!this.#isJoining(to)) this.#failures.delete(to);
  }

  #replied(exchange: number, to: Address, reply: Uint8Array): void {
    try {
      const message = this.#codec.decodeReply(reply);
      this.#accepted(reply);
      this.step({ type: 'reply', exchange, message });
    } catch (error) {
      if (!(error instanceof SwimError)) throw error;
      const isRejected = error.code === 'SWIM_BAD_PACKET' && isEmptyEnvelope(reply);
      const mismatch = this.#dropped(error, to, isRejected ? 'rejected' : mismatchOf(error.code));
      this.#failures.set(to, mismatch === undefined ? error : unreachable(JOIN_FAILURES[mismatch]));
      this.step({ type: 'no-reply', exchange, reason: 'failed' });
    }
  }

  #isJoining(seed: Address): boolean {
    return [...this.#joinTargets.values()].includes(seed);
  }

  #reply(stream: number, message: StreamReply): void {
    this.#dependencies.server.reply(stream, this.#codec.encode([message]));
  }

  #joinFailed({ ticket, reason }: CoreAction & { readonly type: 'join-failed' }): void {
    const to = this.#joinTargets.get(ticket);
    this.#joinTargets.delete(ticket);
    if (to === undefined) return;
    const failure = this.#failures.get(to) ?? unreachable(`${to} did not respond.`);
    this.#handlers?.joinFailed(ticket, typeof reason === 'string' ? failure : this.#refusal(reason));
  }

  #refusal({ reason, address }: Refusal): SwimError {
    if (reason === 'id-conflict') return conflictError(this.core.id, this.core.address, address);
    return new SwimError('SWIM_WIRE_VERSION', `The seed does not support protocol version ${WIRE_VERSION}.`);
  }

  #persist(incarnation: number): void {
    const { state, core } = this.#dependencies;
    // A failure is tolerable: a restarted node also learns its last incarnation from the other members.
    state?.file.write({ id: core.id, boot: state.boot, incarnation }).catch(() => this.metrics.dropped('state-failed'));
  }

  /** Arms the single timer for the core's next wake time. */
  #arm(): void {
    if (this.#isStopped) return;
    const wakeMs = this.core.nextWakeMs;
    if (wakeMs >= this.#armedMs) return;
    clearTimeout(this.#timer);
    this.#armedMs = wakeMs;
    const delayMs = Math.min(TIMER_MAX_MS, Math.max(0, wakeMs - monotonic()));
    // setImmediate lets pending datagrams be read first, so that an ack that arrived during a pause still counts.
    this.#timer = setTimeout(() => setImmediate(() => this.#wake()), delayMs);
  }

  #wake(): void {
    this.#armedMs = Number.POSITIVE_INFINITY;
    if (this.#isStopped) return;
    const nowMs = monotonic();
    if (nowMs - this.#delayTakenMs >= this.protocol.probeIntervalMs) {
      this.#delayTakenMs = nowMs;
      const delayMs = this.#loopDelay.takeMs();
      if (delayMs >= this.protocol.probeTimeoutMs / 2) this.step({ type: 'loop-delay', delayMs });
    }
    if (this.core.nextWakeMs <= monotonic()) this.step({ type: 'tick' });
    else this.#arm();
  }
}

function unreachable(why: string): SwimError {
  return new SwimError('SWIM_SEED_UNREACHABLE', why);
}

/** The error for a live node that has this node's ID. */
export function conflictError(id: NodeId, address: Address, otherAddress: Address): SwimError {
  return new SwimError(
    'SWIM_ID_CONFLICT',
    `There is a live node ${JSON.stringify(id)} at ${otherAddress}, so the later one at ${address} is rejected. ` +
      'Give it a unique ID, or stop the other node first.',
  );
}
