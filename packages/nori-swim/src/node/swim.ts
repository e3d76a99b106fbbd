import { randomInt } from 'node:crypto';
import { types } from 'node:util';
import { noopMeter } from 'nori-observe';
import { monotonic, now } from 'nori-observe/time';
import { requireLoopback } from '../address.js';
import { checkOptions } from '../check-options.js';
import type { AdmissionPolicy } from '../core/realms.js';
import { SwimCore } from '../core/swim-core.js';
import { SwimError, shown } from '../errors.js';
import type { Address, Member, NodeId, SwimView } from '../member.js';
import type { MembershipEvent } from '../membership-events.js';
import { conflictError, Driver } from './driver.js';
import { EventStream } from './event-stream.js';
import { Join, type JoinResult, SwimJoinError } from './joins.js';
import { Keyring } from './keyring.js';
import { LocalRoutes } from './local-routes.js';
import { Metrics, type SwimStats } from './metrics.js';
import { checkMetadata, type ResolvedOptions, resolveOptions, type SwimOptions } from './options.js';
import { checkSeed, resolveAdvertised, resolveBind, resolveSeed } from './resolver.js';
import { SeedRetrier } from './seed-retrier.js';
import { listen } from './sockets.js';
import { StateFile } from './state-file.js';
import { StreamServer } from './stream-server.js';

/**
 * A cluster member that runs SWIM with Lifeguard over UDP and TCP. Create it with {@link Swim.start} and a list of
 * seeds, and observe the cluster through {@link Swim.members} and {@link Swim.events}. Membership is
 * eventually consistent. The protocol itself is in `SwimCore`.
 */
export class Swim implements AsyncDisposable {
  readonly #driver: Driver;
  readonly #keyring: Keyring | undefined;
  readonly #bindHost: string;
  readonly #isLoopbackOnly: boolean;
  readonly #admission: AdmissionPolicy | undefined;
  readonly #streams = new Set<EventStream>();
  /** By ticket. */
  readonly #joins = new Map<number, Join>();
  /** Also has those that are still resolving their seeds. */
  readonly #pendingJoins = new Set<Join>();
  readonly #retrier: SeedRetrier;
  /** Collects events from before `start` joined, for the first call of `events`. */
  #firstStream: AsyncIterableIterator<MembershipEvent> | undefined;
  readonly #leaving: (() => void)[] = [];
  #ticket = 0;
  /** Set if the node stopped itself. */
  #failure: SwimError | undefined;
  #closed: Promise<void> | undefined;

  private constructor(driver: Driver, keyring: Keyring | undefined, bindHost: string, options: ResolvedOptions) {
    this.#admission = options.admission;
    this.#driver = driver;
    this.#keyring = keyring;
    this.#bindHost = bindHost;
    this.#isLoopbackOnly = options.isLoopbackOnly;
    this.#retrier = new SeedRetrier(
      {
        intervalMs: options.seedRetryMs,
        onError: options.onSeedError,
        members: () => this.members(),
        resolve: (seed) => resolveSeed(seed, bindHost),
        join: async (address) => (await this.#join([address])).contacted[0]?.id ?? this.id,
      },
      options.seeds,
    );
    driver.start({
      event: (event) => this.#emit(event),
      joined: (ticket, id) => {
        const join = this.#joins.get(ticket);
        // A seed name can resolve to this node under an address other than its advertised one.
        if (id === this.id) join?.foundItself(ticket);
        else join?.answered(ticket, id);
      },
      joinFailed: (ticket, error) => this.#joins.get(ticket)?.failed(ticket, error),
      left: () => {
        for (const resolve of this.#leaving.splice(0)) resolve();
      },
    });
  }

  /**
   * Starts listening. With `seeds`, resolves when one has responded or all have failed. The node is a cluster of one
   * until it meets another.
   * @throws SwimError SWIM_INVALID_OPTION, SWIM_METADATA_TOO_LARGE, SWIM_BAD_KEY, SWIM_ADDRESS_IN_USE,
   * SWIM_LISTEN_FAILED, SWIM_CORRUPT_STATE, SWIM_STATE_FAILED, SWIM_ID_CONFLICT
   */
  static async start(given: SwimOptions): Promise<Swim> {
    const options = resolveOptions(given);
    const swim = await Swim.#listen(given, options);
    if (options.seeds.length > 0) await swim.#joinAtStart(options.seeds);
    return swim;
  }

  static async #listen(given: SwimOptions, options: ResolvedOptions): Promise<Swim> {
    const { keys, encryptOutgoing: sealsOutgoing, requireEncrypted: requiresSealed } = options;
    const keyring = keys.length === 0 ? undefined : new Keyring({ keys, sealsOutgoing, requiresSealed });
    const stateFile = options.stateFile === undefined ? undefined : new StateFile(options.stateFile);
    const kept = await stateFile?.read(options.id);
    const bind = await resolveBind(options.bind);
    const server = new StreamServer(given.connectionsMax);
    const sockets = await listen(bind, (socket) => server.accept(socket));
    try {
      const address = await resolveAdvertised(options.advertise, { host: bind.host, port: sockets.port });
      const { id, zone, metadata, cluster, protocol, admission } = options;
      const boot = nextBoot(kept?.boot ?? 0);
      const incarnation = (kept?.incarnation ?? 0) + 1;
      await stateFile?.write({ id, boot, incarnation });
      const self = { id, address, boot, incarnation, zone, metadata, cluster, admission };
      const core = new SwimCore(self, protocol, monotonic(), Math.random);
      const metrics = new Metrics(given.meter ?? noopMeter, now, keyring !== undefined);
      const state = stateFile === undefined ? undefined : { file: stateFile, boot };
      const hasRealms = admission !== undefined;
      const encryption = { keyring, onKeyMismatch: given.onKeyMismatch };
      const routes = given.localPorts && new LocalRoutes(address, bind.host, given.localPorts);
      const network = { sockets, server, routes, onProbe: given.onProbe, isLoopbackOnly: options.isLoopbackOnly };
      const driver = new Driver({ core, protocol, cluster, hasRealms, ...encryption, ...network, metrics, state });
      return new Swim(driver, keyring, bind.host, options);
    } catch (error) {
      sockets.udp.close();
      await server.close(sockets.server);
      throw error;
    }
  }

  get id(): NodeId {
    return this.#driver.core.id;
  }

  /** The advertised `host:port`. Other nodes can use it as a seed. */
  get address(): Address {
    return this.#driver.core.address;
  }

  /**
   * Joins a cluster through `seeds`, and resolves when the first one responds. A seed is `host:port`. A name can
   * resolve to several addresses, which may include this node's own. A failure has each seed's error in `attempts`.
   * After a success, each seed is retried whenever it is not a live member.
   * @throws SwimJoinError SWIM_JOIN_FAILED if no seed responds, SWIM_ID_CONFLICT if a live node has this node's ID;
   * SwimError SWIM_CLOSED after `leave` or `close`
   */
  async join(seeds: readonly string[], options: { readonly signal?: AbortSignal } = {}): Promise<JoinResult> {
    checkOptions('join', options, ['signal']);
    const result = await this.#join(seeds, options.signal);
    this.#retrier.add(seeds);
    return result;
  }

  async #joinAtStart(seeds: readonly string[]): Promise<void> {
    this.#firstStream = this.events();
    try {
      await this.#join(seeds);
    } catch (error) {
      if (!(error instanceof SwimJoinError) || error.code !== 'SWIM_JOIN_FAILED') {
        await this.close();
        throw error;
      }
      for (const attempt of error.attempts) this.#retrier.report(attempt);
    }
  }

  async #join(seeds: readonly string[], signal?: AbortSignal): Promise<JoinResult> {
    this.#assertOpen();
    if (this.#driver.core.phase !== 'running') throw hasLeft();
    if (signal?.aborted) throw reasonOf(signal);
    if (!Array.isArray(seeds))
      throw new SwimError('SWIM_INVALID_OPTION', `seeds must be an array, not ${shown(seeds)}.`);
    for (const seed of seeds) this.#checkSeed(seed);
    const join = new Join();
    this.#pendingJoins.add(join);
    const abort = () => join.abandon(signal === undefined ? undefined : reasonOf(signal));
    signal?.addEventListener('abort', abort, { once: true });
    // A response or an abort settles the join even while other seeds are still being resolved.
    void Promise.all(seeds.map((seed) => this.#contactSeed(join, seed))).then(
      () => join.asked(),
      (error) => join.abandon(error),
    );
    try {
      return await join.result;
    } finally {
      this.#pendingJoins.delete(join);
      signal?.removeEventListener('abort', abort);
      for (const [ticket, each] of this.#joins) if (each === join) this.#joins.delete(ticket);
    }
  }

  /**
   * Contacts the node at `address` (IP:port) without joining it. If it is of another realm, the admission policy's
   * `onForeign` reports it. Does nothing once this node has left or is closed.
   */
  inspect(address: string): void {
    this.#checkSeed(address);
    if (this.#driver.core.phase === 'running') this.#driver.step({ type: 'inspect', to: address });
  }

  /**
   * Gossips a graceful departure, so that the others do not declare this node dead. Rejects pending joins with
   * SWIM_CLOSED. Call `close` afterwards.
   */
  async leave(extra?: never): Promise<void> {
    if (extra !== undefined) {
      throw new SwimError(
        'SWIM_INVALID_OPTION',
        'leave takes no argument: a node can only remove itself. It has not left.',
      );
    }
    this.#assertOpen();
    if (this.#driver.core.phase === 'left') return;
    this.#stopJoining(hasLeft());
    const left = new Promise<void>((resolve) => this.#leaving.push(resolve));
    this.#driver.step({ type: 'leave' });
    await left;
  }

  /** This node, followed by all alive and suspect members. */
  members(): Member[] {
    const { self, others } = this.view();
    return [self, ...others.filter(({ state }) => state === 'alive' || state === 'suspect')];
  }

  /** This node's current view of the cluster, including dead and left members. */
  view(): SwimView {
    return this.#driver.core.view(monotonic());
  }

  /** True if the member is alive or suspect. */
  isAlive(id: NodeId): boolean {
    const { core } = this.#driver;
    if (id === core.id) return core.phase === 'running';
    return core.entry(id)?.isActive ?? false;
  }

  /**
   * Iterates over future events until the node closes. With the option `seeds`, the first iterator has the events since
   * the start. One that is created after `leave` is empty. A slow reader gets a `lost` event for what it missed.
   */
  events(): AsyncIterableIterator<MembershipEvent> {
    const first = this.#firstStream;
    this.#firstStream = undefined;
    const isLeft = this.#driver.core.phase === 'left';
    if (first !== undefined && !isLeft) return first;
    const stream = new EventStream((ended) => this.#streams.delete(ended));
    if (this.#closed === undefined && !isLeft) this.#streams.add(stream);
    else stream.end();
    return stream;
  }

  /**
   * Gossips bytes to all other members as a `message` event. Delivery is best effort and at most once.
   * @throws SwimError SWIM_INVALID_OPTION, SWIM_MESSAGE_TOO_LARGE, SWIM_QUEUE_FULL, SWIM_CLOSED
   */
  broadcast(message: Uint8Array): void {
    this.#assertOpen();
    const { core, protocol } = this.#driver;
    const { messageBytesMax, messagesMax } = protocol;
    if (!types.isUint8Array(message)) throw new SwimError('SWIM_INVALID_OPTION', 'A message must be a Uint8Array.');
    if (message.length > messageBytesMax) {
      const what = `The message has ${message.length} bytes; the limit is ${messageBytesMax} (messageBytesMax)`;
      throw new SwimError('SWIM_MESSAGE_TOO_LARGE', `${what}. Send large data directly.`);
    }
    if (core.pendingMessages >= messagesMax) {
      throw new SwimError('SWIM_QUEUE_FULL', `The gossip queue is full (${messagesMax} messages). Retry later.`);
    }
    this.#driver.step({ type: 'broadcast', data: new Uint8Array(message) });
  }

  /** Replaces this node's metadata and gossips it. @throws SwimError SWIM_METADATA_TOO_LARGE, SWIM_CLOSED */
  setMetadata(metadata: Uint8Array): void {
    this.#assertOpen();
    checkMetadata(metadata, this.#admission);
    this.#driver.step({ type: 'metadata', metadata: new Uint8Array(metadata) });
  }

  /**
   * Performs one step of a key rotation. To rotate without downtime, `install` the new key on all nodes, then `use` it
   * on all, then `remove` the old key on all.
   * @returns the key IDs, primary first; they are not secret
   * @throws SwimError SWIM_INVALID_OPTION, SWIM_BAD_KEY, SWIM_UNKNOWN_KEY, SWIM_NOT_ENCRYPTED if the node has no keys
   */
  rotateKey(step: 'install' | 'use' | 'remove', key: Uint8Array): readonly string[] {
    const keyring = this.#openKeyring();
    if (step !== 'install' && step !== 'use' && step !== 'remove') {
      throw new SwimError('SWIM_INVALID_OPTION', `step must be install, use or remove, not ${shown(step)}.`);
    }
    keyring[step](key);
    return keyring.ids;
  }

  /**
   * Replaces all keys at once, for applications that keep them in a file. The first encrypts, and all decrypt.
   * @returns the key IDs, primary first; they are not secret
   * @throws SwimError SWIM_INVALID_OPTION, SWIM_BAD_KEY, SWIM_NOT_ENCRYPTED; the keys then stay as they were
   */
  setKeys(keys: readonly Uint8Array[]): readonly string[] {
    const keyring = this.#openKeyring();
    if (!Array.isArray(keys)) throw new SwimError('SWIM_INVALID_OPTION', 'keys must be an array.');
    keyring.replace(keys);
    return keyring.ids;
  }

  /** Counters since the node started. */
  stats(): SwimStats {
    return this.#driver.metrics.stats();
  }

  /**
   * Stops the node without announcing it (see {@link Swim.leave}). Cancels timers, rejects pending joins with
   * SWIM_CLOSED, closes the sockets, waits for the state file, and ends the event streams. Idempotent.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #checkSeed(seed: string): void {
    checkSeed(seed);
    if (this.#isLoopbackOnly) requireLoopback(seed, 'A seed');
  }

  async #contactSeed(join: Join, seed: string): Promise<void> {
    let addresses: string[];
    try {
      addresses = await resolveSeed(seed, this.#bindHost);
    } catch (error) {
      if (!(error instanceof SwimError) || error.code === 'SWIM_INVALID_OPTION') throw error;
      join.unresolved(seed, error);
      return;
    }
    this.#assertOpen();
    if (join.isOver) return;
    for (const address of addresses) {
      if (address === this.address) continue;
      const ticket = ++this.#ticket;
      join.ask(ticket, seed, address);
      this.#joins.set(ticket, join);
      this.#driver.join(ticket, address);
    }
  }

  #emit(event: MembershipEvent): void {
    for (const stream of this.#streams) stream.push(event);
    if (event.type !== 'conflict') return;
    this.#failure = conflictError(event.id, event.address, event.otherAddress);
    void this.close();
  }

  async #close(): Promise<void> {
    const error = this.#failure ?? new SwimError('SWIM_CLOSED', 'This node was closed.');
    this.#driver.stop();
    this.#stopJoining(error);
    for (const resolve of this.#leaving.splice(0)) resolve();
    await this.#driver.close();
    for (const stream of this.#streams) stream.end();
    this.#streams.clear();
  }

  #stopJoining(error: SwimError): void {
    this.#retrier.stop();
    for (const join of this.#pendingJoins) join.abandon(error);
  }

  #openKeyring(): Keyring {
    this.#assertOpen();
    if (this.#keyring === undefined) throw new SwimError('SWIM_NOT_ENCRYPTED', 'This node was started without keys.');
    return this.#keyring;
  }

  #assertOpen(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closed !== undefined) throw new SwimError('SWIM_CLOSED', 'This node was closed: start another one.');
  }
}

const hasLeft = (): SwimError =>
  new SwimError('SWIM_CLOSED', 'This node has left. To join again, close it and start another one.');

/** A polyfilled signal may have no `reason`. */
const reasonOf = (signal: AbortSignal) => signal.reason ?? new DOMException('This operation was aborted', 'AbortError');

/** Seconds since the epoch plus 20 random bits, so it grows between runs and differs for simultaneous starts. */
function nextBoot(last: number): number {
  return Math.max(last + 1, Math.floor(now() / 1_000) * 2 ** 20 + randomInt(2 ** 20));
}
