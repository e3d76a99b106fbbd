import { NodeRole, OPERATION_KIND, type ClusterView as ViewMessage } from 'norikv-protocol';
import { type ClientClock, type ClientTimer, nextTick, UNREF } from '../clock.js';
import { errorText, NoriError } from '../common/errors.js';
import { backoffMs } from '../common/retry.js';
import type { ChannelStats } from '../common/types.js';
import type { WriteIdentity } from '../common/write-identity.js';
import { type AttemptFailure, type Operation, type OperationHolder, STATE } from '../operation.js';
import type { ResolvedOptions } from '../options.js';
import { ChannelHealth } from './channel-health.js';
import { Distance } from './distance.js';
import { OperationQueue } from './operation-queue.js';
import type { Pipeline } from './pipeline.js';
import { type ConnectionOwner, PipelineConnection } from './pipeline-connection.js';
import { Replacer, type ReplacerHost } from './replacer.js';
import { ResponseTime } from './response-time.js';
import { RttEstimator } from './rtt-estimator.js';

/**
 * When nothing is in flight, this many queued gets are flushed immediately, so that the node works while callers issue
 * more. Puts are not flushed early, because a second frame would cost the node a second fsync.
 */
const EAGER_GETS = 32;

/**
 * How long operations wait for the first connection before they take another route. An address that drops packets takes
 * much longer to fail.
 */
const CONNECT_GRACE_MS = 500;

/** Failed attempts after which an address counts as down. A name or a load balancer may lead to several nodes. */
export const CONNECT_FAILURES_MAX = 3;

/** The errors that say nothing about an operation, only that this node cannot serve it now. */
const REFUSALS: ReadonlySet<string> = new Set([
  'UNAVAILABLE',
  'NOT_LEADER',
  'QUORUM_UNAVAILABLE',
  'COMMIT_TIMEOUT',
  'DEADLINE_EXCEEDED',
  'CANCELLED',
]);

const TOO_LATE = new NoriError(
  'DEADLINE_EXCEEDED',
  'Not sent: the operation waited so long behind others that it could not have completed in time. Send less at once',
);

/** The dispatcher, as seen by a channel. */
export interface ChannelHost {
  readonly options: ResolvedOptions;
  readonly identity: WriteIdentity;
  /** True if flushes are deferred to the end of this event loop iteration. */
  readonly isBatching: boolean;
  /** Defers further flushes to the end of this event loop iteration. */
  startBatching(): void;
  now(): number;
  succeeded(operation: Operation, result: unknown, nowMs: number): void;
  failed(operation: Operation, channel: Channel, failure: AttemptFailure): void;
  /**
   * The stream ended while the operation was in flight. Its outcome is unknown whatever the stream's status, because
   * that status describes the stream or one frame.
   *
   * @param refused the node ended the stream because of something sent on it, possibly another operation
   */
  lost(operation: Operation, channel: Channel, message: string, refused: boolean): void;
  /** Sends an operation again whose attempt on the channel `from` stays in flight: on `via`, or by its usual route. */
  sendCopy(operation: Operation, from: Channel, why: string, via?: Channel): void;
  framesSent(rows: number): void;
  /** Fails an operation that is neither queued nor in flight. */
  refuse(operation: Operation, error: NoriError): void;
}

/** Receives a channel's cluster maps and changes of state. */
export interface ChannelListener {
  /** The ID of the client's cluster, in hex. Known once a cluster map has been accepted. */
  readonly clusterId: string;
  /** @throws NoriError to reject the node */
  onView(channel: Channel, view: ViewMessage): void;
  onReady(channel: Channel): void;
  /** A new connection has taken over from one that is still open. */
  onReplaced(channel: Channel): void;
  /** Whether the cluster map lists this address. */
  isAdvertised(address: string): boolean;
  /** A node at an address that is not in the cluster map has reported its node ID. */
  onIdentified(channel: Channel): void;
  /** The first connection was not ready within the grace period. */
  onSlowConnect(): void;
  /** The connection failed or was lost. The channel will reconnect. */
  onDown(channel: Channel): void;
}

/**
 * The send queue for one address, and a connection with a pipeline that is reopened whenever it ends. The
 * {@link Replacer} exchanges one that stays open but returns no results.
 *
 *     connecting ──> ready ──> connecting (immediately)
 *         │  ^         │
 *         v  │         v
 *       waiting     closed     (waiting: backoff with jitter)
 *
 * Operations enqueued in one tick share a frame. The first frame of an event loop iteration is flushed when the current
 * callback returns, for latency. Later operations, including those of callers woken by a response, are flushed at the
 * end of the iteration, which fills frames. A burst of gets is flushed earlier still ({@link EAGER_GETS}). Otherwise
 * callers woken by the same frame would move in lockstep, and client and node would take turns being idle.
 */
export class Channel implements OperationHolder, ReplacerHost {
  readonly address: string;
  readonly isProxy: boolean;
  readonly clock: ClientClock;
  readonly health: ChannelHealth;
  readonly responseTime = new ResponseTime();
  /** The distance of the current connection. Defined once the channel has been ready. */
  distance!: Distance;
  /** When the node last reported that a request is still arriving. */
  uploadProgressMs = 0;
  failedUpgradeMs: number = Number.NEGATIVE_INFINITY;
  readonly #host: ChannelHost;
  readonly #listener: ChannelListener;
  readonly #queue = new OperationQueue();
  #state: ChannelStats['state'] = 'connecting';
  #draining = false;
  readonly #replacer = new Replacer(this);
  #current: PipelineConnection | undefined;
  /** The current connection's pipeline, while the channel is ready. */
  #pipeline: Pipeline | undefined;
  #timer: ClientTimer | undefined;
  /** Set during the grace period of the first connection. */
  #graceTimer: ClientTimer | undefined;
  #scheduled = false;
  /** Consecutive connections that delivered no result. */
  #failures = 0;
  #connects = 0;
  /** Attempts that have failed since a connection was last ready. */
  #failedAttempts = 0;
  /** When the last ready connection fell silent or ended, or else when the channel was opened. */
  #lostAtMs: number;
  readonly #rtt = new RttEstimator();
  /** When the last result frame arrived. */
  #lastResultMs = 0;
  #isUnresponsive = false;
  #isReceiving = false;
  #lastError: Error | undefined;
  #nodeId = '';

  readonly #owner: ConnectionOwner = {
    onView: (view) => this.onView(view),
    onReady: () => this.#use(this.#current!),
    onDraining: () => this.#drain(),
    onEnd: (error, refused) => this.#down(error, refused),
    onRoom: () => this.#schedule(),
    onRelease: () => this.#schedule(),
    onData: () => {
      if (this.#isReceiving) this.health.transferred();
      this.#isReceiving = true;
    },
    onFrame: (isEmpty, notice) => {
      this.#isReceiving = false;
      if (notice !== undefined) {
        this.health.lacksQuorum = notice.noQuorum ?? this.health.lacksQuorum;
        return;
      }
      this.#host.startBatching();
      this.#failures = 0;
      this.#lastResultMs = this.#host.now();
      this.#isUnresponsive = false;
      if (!isEmpty) return;
      this.uploadProgressMs = this.#lastResultMs;
      this.health.transferred();
    },
  };

  /** @param options.isProxy the node is asked to forward operations to their leaders */
  constructor(
    address: string,
    host: ChannelHost,
    listener: ChannelListener,
    { isProxy = false }: { readonly isProxy?: boolean } = {},
  ) {
    this.address = address;
    this.isProxy = isProxy;
    this.clock = host.options.clock;
    this.health = new ChannelHealth(this.clock);
    this.#host = host;
    this.#listener = listener;
    this.#lostAtMs = host.now();
    const endGrace = (): void => {
      this.#graceTimer = undefined;
      if (this.#state !== 'ready') listener.onSlowConnect();
    };
    this.#graceTimer = this.clock.setTimer(CONNECT_GRACE_MS, endGrace, UNREF);
    this.#connect();
  }

  get state(): ChannelStats['state'] {
    return this.#state;
  }

  /** The node is shutting down, or has dropped the token. Queued operations wait for the next connection. */
  get isDraining(): boolean {
    return this.#draining;
  }

  /** Consecutive failed connections. */
  get failures(): number {
    return this.#failures;
  }

  /** The first connection is still being opened, and it is too early to try another route. */
  get isInGracePeriod(): boolean {
    return this.#state !== 'ready' && this.#failures === 0 && this.#graceTimer !== undefined;
  }

  /** The first connection has neither succeeded nor failed yet. */
  get isOpening(): boolean {
    return this.#state === 'connecting' && this.#failures === 0;
  }

  /** Connected to a node that is not frozen. */
  get isUsable(): boolean {
    return this.#state === 'ready' && !this.health.isFrozen;
  }

  /** The node has refused several connections, or has not responded for as long as an attempt to connect may take. */
  get isDown(): boolean {
    const { connectTimeoutMs } = this.#host.options;
    if (this.#state === 'ready') return this.health.silentMs >= connectTimeoutMs;
    return this.#failedAttempts >= CONNECT_FAILURES_MAX || this.now() - this.#lostAtMs >= connectTimeoutMs;
  }

  /** Part of a result frame has arrived. */
  get isReceiving(): boolean {
    return this.#isReceiving;
  }

  /** Whether any connection has been ready. */
  get hasConnected(): boolean {
    return this.#connects > 0;
  }

  /** How many connections have been ready. */
  get connects(): number {
    return this.#connects;
  }

  /** A new connection is being opened to take over from the current one. */
  get isReplacing(): boolean {
    return this.#replacer.isDialing;
  }

  /** Why the last connection failed or ended. */
  get lastError(): Error | undefined {
    return this.#lastError;
  }

  /** Why the last connection attempt failed, if the cause was the token or the node's certificate. */
  get credentialError(): NoriError | undefined {
    const error = this.#lastError;
    if (this.#state === 'ready' || !(error instanceof NoriError)) return undefined;
    return error.code === 'UNAUTHENTICATED' || error.code === 'UNAVAILABLE' ? error : undefined;
  }

  /** The ID of the connected node if its address is not in the map. Otherwise, or while unknown, it is empty. */
  get nodeId(): string {
    return this.#nodeId;
  }

  /** From the connected node's latest notice. */
  get role(): NodeRole {
    return this.#current?.role ?? NodeRole.UNSPECIFIED;
  }

  /** Queued operations plus rows in flight. */
  get pending(): number {
    return this.#queue.size + (this.#pipeline?.inFlight.rows ?? 0);
  }

  /** No operation needs the channel, not even for an earlier attempt. */
  get isIdle(): boolean {
    return this.pending === 0 && !this.#replacer.hasRetired;
  }

  get inFlightBytes(): number {
    return this.#pipeline?.inFlight.bytes ?? 0;
  }

  /** A read has exceeded the hedge delay, and no result has arrived since. */
  get isUnresponsive(): boolean {
    return this.#isUnresponsive;
  }

  get identity(): WriteIdentity {
    return this.#host.identity;
  }

  get options(): ResolvedOptions {
    return this.#host.options;
  }

  get clusterId(): string {
    return this.#listener.clusterId;
  }

  get inFlightBytesMax(): number {
    return this.#host.options.inFlightBytesMax;
  }

  /** Queues an operation for the next flush, or for the next connection. */
  enqueue(operation: Operation): void {
    operation.state = STATE.queued;
    operation.channel = this;
    this.#queue.push(operation);
    if (!operation.mayBeStale) this.health.needsQuorum = true;
    if (this.#pipeline === undefined || this.#draining) return;
    if (!operation.write && this.#queue.size >= EAGER_GETS && this.#pipeline.inFlight.rows === 0) this.#flush();
    else this.#schedule();
  }

  release(operation: Operation, cancel: boolean): void {
    // The caller has not marked the operation as done yet, so its state still shows where it is.
    if (operation.state === STATE.sent) {
      this.#pipeline?.release(operation, cancel);
      if (cancel) this.#schedule();
    } else {
      operation.state = STATE.done;
      this.#queue.noteDead();
    }
    operation.channel = undefined;
  }

  /** Removes and returns the queued and in-flight operations that match. Those in flight are cancelled. */
  takeWhere(matches: (operation: Operation) => boolean): Operation[] {
    const moved: Operation[] = [];
    for (const operation of this.#queue.takeAll()) {
      if (matches(operation)) moved.push(operation);
      else this.#queue.push(operation);
    }
    const pipeline = this.#pipeline;
    if (pipeline === undefined) return moved;
    for (const operation of pipeline.inFlight.operations()) {
      // Releasing one operation may have ended the connection, which returns all the others to the dispatcher.
      if (operation.state !== STATE.sent || operation.channel !== this || !matches(operation)) continue;
      pipeline.release(operation, true);
      moved.push(operation);
    }
    if (this.#pipeline !== undefined) this.#schedule();
    return moved;
  }

  hasInFlight(matches: (operation: Operation) => boolean): boolean {
    return (
      this.#pipeline?.inFlight.some((operation) => operation.original === undefined && matches(operation)) === true
    );
  }

  /** Sends the matching operations again, on `via`. Their attempts here stay in flight. */
  copyWhere(matches: (operation: Operation) => boolean, why: string, via: Channel): void {
    for (const operation of this.#current?.splitAttempts(matches) ?? []) this.#host.sendCopy(operation, this, why, via);
  }

  /** Opens a connection to take over from the current one, unless the backoff forbids it. */
  replace(): void {
    if (this.#state === 'ready' && !this.#draining && this.options.local === undefined) this.#replacer.dial();
  }

  /** Whether operations are in flight and no result has arrived within the hedge delay. */
  isQuiet(nowMs: number): boolean {
    return (this.#pipeline?.inFlight.rows ?? 0) > 0 && nowMs - this.#lastResultMs >= this.#rtt.hedgeDelayMs;
  }

  /**
   * If a stale read has exceeded the hedge delay, marks the node as unresponsive. From then on, removes and returns the
   * stale reads that `canHedge` accepts.
   */
  takeHedgeable(nowMs: number, canHedge: (operation: Operation) => boolean): Operation[] {
    const sentMs = nowMs - this.#rtt.hedgeDelayMs;
    const isLate = ({ mayBeStale, attemptMs }: Operation) => mayBeStale && attemptMs <= sentMs;
    if (!this.#isUnresponsive && !this.hasInFlight(isLate)) return [];
    this.#isUnresponsive = true;
    return this.takeWhere((operation) => operation.mayBeStale && canHedge(operation));
  }

  /** Removes and returns the operations that have not been sent. */
  takeQueued(): Operation[] {
    return this.#queue.takeAll();
  }

  stats(): ChannelStats {
    return {
      address: this.address,
      passesOn: this.isProxy,
      state: this.#state,
      queued: this.#queue.size,
      inFlight: this.#pipeline?.inFlight.rows ?? 0,
      reconnects: Math.max(0, this.#connects - 1),
      lastError: this.#lastError === undefined ? undefined : errorText(this.#lastError),
    };
  }

  /** Ends the connection as if it were lost, if it is ready. */
  reconnect(reason: Error): void {
    this.#replacer.close(reason);
    if (this.#state === 'ready') this.#down(reason);
  }

  /** Closes the channel permanently. The dispatcher must settle queued and in-flight operations. */
  close(): void {
    this.#state = 'closed';
    this.#timer?.cancel();
    this.#graceTimer?.cancel();
    this.#replacer.close(new Error('The channel was closed'));
    this.#current?.close();
    this.#pipeline = undefined;
    this.#current = undefined;
  }

  // ReplacerHost.

  now(): number {
    return this.#host.now();
  }

  succeeded(operation: Operation, result: unknown, nowMs: number): void {
    if (operation.kind === OPERATION_KIND.get) this.#rtt.observe(nowMs - operation.attemptMs);
    if (operation.queuedMs === 0) this.responseTime.observe(nowMs - operation.attemptMs, nowMs);
    this.health.observe(nowMs - operation.attemptMs);
    if (this.#isOnCurrent(operation)) this.health.answered(operation.mayBeStale);
    this.#host.succeeded(operation, result, nowMs);
  }

  failed(operation: Operation, failure: AttemptFailure): void {
    // The stream's token was dropped. The operation was not applied, and the next connection may have another token.
    const isDropped = failure.code === 'UNAUTHENTICATED';
    if (this.#isOnCurrent(operation)) {
      if (isDropped) this.#drain();
      if (!REFUSALS.has(failure.code)) this.health.answered(operation.mayBeStale);
      else this.health.refused();
    }
    this.#host.failed(operation, this, isDropped ? { ...failure, code: 'UNAVAILABLE' } : failure);
  }

  framesSent(rows: number): void {
    this.#host.framesSent(rows);
  }

  shed(operation: Operation): void {
    this.#host.refuse(operation, TOO_LATE);
  }

  onView(view: ViewMessage): void {
    this.#listener.onView(this, view);
  }

  takeOver(next: PipelineConnection): void {
    const old = this.#current!;
    const unanswered = old.splitAttempts(() => true);
    this.#replacer.retire(old);
    next.owner = this.#owner;
    this.#current = next;
    this.#draining = false;
    this.#nodeId = '';
    // The copies set `needsQuorum` again. Otherwise a client that only reads stale would never stop replacing.
    this.health.isAvoided = this.health.needsQuorum = false;
    this.#use(next);
    for (const operation of unanswered)
      this.#host.sendCopy(operation, this, 'No response; the connection was replaced');
    this.#listener.onReplaced(this);
  }

  lost(attempt: Operation, error: Error): void {
    this.#host.lost(attempt, this, errorText(error), false);
  }

  #isOnCurrent({ original, channel }: Operation): boolean {
    return original === undefined || channel === this.#current;
  }

  #connect(): void {
    this.#state = 'connecting';
    this.#draining = false;
    try {
      this.#current = new PipelineConnection(this, this.#owner, this.#failures + this.#replacer.dials);
    } catch (error) {
      nextTick(() => this.#down(error as Error));
    }
  }

  #use(connection: PipelineConnection): void {
    const { pipeline, handshakeMs, lacksQuorum } = connection;
    this.#connects++;
    this.#state = 'ready';
    this.#isUnresponsive = false;
    this.#isReceiving = false;
    this.#pipeline = pipeline;
    this.health.attach(connection, handshakeMs);
    this.health.lacksQuorum = lacksQuorum;
    this.distance = new Distance(this.clock, connection);
    this.#schedule();
    this.#listener.onReady(this);
    if (!this.isProxy && !this.#listener.isAdvertised(this.address)) void this.#identify();
  }

  #drain(): void {
    this.#draining = true;
    this.health.attach(undefined);
    this.#pipeline?.drain();
  }

  async #identify(): Promise<void> {
    const current = this.#current;
    const nodeId = await current?.connection.fetchNodeId();
    if (nodeId === undefined || current !== this.#current) return;
    this.#nodeId = nodeId;
    this.#listener.onIdentified(this);
  }

  #down(error: Error, refused = false): void {
    if (this.#state === 'closed') return;
    const wasReady = this.#state === 'ready';
    this.#failedAttempts = wasReady ? 0 : this.#failedAttempts + 1;
    if (wasReady) this.#lostAtMs = this.now() - this.health.silentMs;
    const sent = this.#current?.close() ?? [];
    this.#replacer.cancel();
    this.#pipeline = undefined;
    this.#current = undefined;
    this.health.attach(undefined);
    this.#lastError = error;
    this.#nodeId = '';
    this.#state = 'waiting';
    this.#reconnectLater(wasReady);
    for (const operation of sent) this.#host.lost(operation, this, errorText(error), refused);
    this.#listener.onDown(this);
  }

  #reconnectLater(wasReady: boolean): void {
    const { reconnectDelayMinMs, reconnectDelayMaxMs, credentials, random, local } = this.#host.options;
    // Reconnect immediately after a working connection. One that never delivered a result counts as a failure.
    const atOnce = wasReady && this.#failures === 0;
    this.#failures++;
    let delayMs = atOnce ? 0 : backoffMs(this.#failures, reconnectDelayMinMs, reconnectDelayMaxMs, random);
    // TLS handshakes are expensive for a node, so clients that lost their connections together spread them out.
    if (atOnce && credentials.tls !== false) delayMs = random() * reconnectDelayMinMs;
    this.#timer = this.clock.setTimer(delayMs, () => this.#connect(), local && UNREF);
  }

  #schedule(): void {
    if (this.#scheduled || this.#pipeline === undefined) return;
    this.#scheduled = true;
    // A nextTick scheduled from a microtask runs after all microtasks, so it batches every caller that one response has
    // woken.
    if (this.#pipeline.inFlight.rows === 0 || !this.#host.isBatching) nextTick(this.#flushFirst);
    else this.clock.nextTurn(this.#flushScheduled);
  }

  readonly #flushFirst = (): void => {
    this.#host.startBatching();
    this.#flushScheduled();
  };

  readonly #flushScheduled = (): void => {
    this.#scheduled = false;
    this.#flush();
  };

  #flush(): void {
    if (!this.#draining) this.#pipeline?.flush(this.#queue);
  }
}

/** Whether a channel failed because its node is incompatible or belongs to another cluster. */
export const isMismatch = (error: Error | undefined): error is NoriError =>
  error instanceof NoriError && error.code === 'CLUSTER_MISMATCH';
