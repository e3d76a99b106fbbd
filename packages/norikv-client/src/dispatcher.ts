import type { Meter } from 'nori-observe';
import { clearTimeout, monotonic, now, setImmediate, setTimeout } from 'nori-observe/time';
import type { ClusterView as ViewMessage } from 'norikv-protocol';
import { AbortRegistry } from './common/abort-registry.js';
import { errorText, NoriError, type NoriErrorCode, type NoriErrorDetails, withoutStack } from './common/errors.js';
import { isDefinitive, RetryBudget, retryDelayMs } from './common/retry.js';
import type { ClientStats } from './common/types.js';
import { WriteIdentity } from './common/write-identity.js';
import { Deadlines } from './deadlines.js';
import { LatencyHistogram } from './latency.js';
import { ANY_SHARD, type AttemptFailure, type Operation, STATE } from './operation.js';
import type { ResolvedOptions } from './options.js';
import { ClusterMap } from './routing/cluster-map.js';
import { HedgedReads, type HedgeHost } from './routing/hedged-reads.js';
import { Routes } from './routing/routes.js';
import { type Channel, type ChannelHost, isMismatch } from './transport/channel.js';

/** Failed attempts per endpoint after which `connect` gives up, once `connectRetryMs` has passed. */
const CONNECT_FAILURES_MAX = 3;
/** The minimum retry delay while the retry budget is exhausted. */
const EXHAUSTED_DELAY_MS = 1_000;

const NO_TIME_LEFT = '(no time left to retry)';

/** How long a deposed leader has to return `NOT_LEADER` before its operations fail over. */
const FAILOVER_DELAY_MS = 100;

/** The error to report for an operation. */
type ReportedError = Pick<AttemptFailure, 'code' | 'message'>;

/**
 * Drives every operation of a client from submission to its result.
 *
 * 1. Admit. {@link submit} enforces the pending limits, gives a write its sequence number and starts the deadline.
 * 2. Route. {@link Routes} picks the channel to the leader of the key's Raft group, or a proxy connection if the leader
 *    is unreachable. {@link HedgedReads} may send a stale read to another replica.
 * 3. Batch. The {@link Channel} queues the operation. Its pipeline encodes the queue into frames on one gRPC stream and
 *    matches results to operations by ID.
 * 4. Retry. After a retryable error or a lost connection the operation returns to step 2, following
 *    {@link retryDelayMs}. When a view shows a new leader, operations still in flight to the old one are resent.
 * 5. Settle. A result, a permanent error, the deadline, an abort or `close` ends the operation.
 *
 * Invariants:
 *
 * - An operation settles exactly once and by its deadline, whether it is queued, in flight or backing off.
 * - An admitted operation is on the deadline wheel until it settles, and is held by at most one channel.
 * - Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once. The floor passes
 *   the sequence only when the write has settled and will never be sent again.
 * - A write that may have been applied fails with `OUTCOME_UNKNOWN`, unless a node returns its definitive outcome.
 * - Once a successor of the cluster has sent a view, nothing is sent to the former cluster.
 * - A refused token or an invalid certificate fails queued operations only if no other node can take them. Channels
 *   keep reconnecting, so the client recovers when the token, the CA file or the certificate is replaced.
 */
export class Dispatcher implements ChannelHost {
  readonly options: ResolvedOptions;
  readonly identity = new WriteIdentity();
  readonly map: ClusterMap;
  readonly #routes: Routes;
  readonly #deadlines = new Deadlines<Operation>(
    () => this.now(),
    (operation) => this.#due(operation),
  );
  readonly #aborts = new AbortRegistry<Operation>((operation, reason) => this.#abort(operation, reason));
  /** Abort callbacks of scans and watches. */
  readonly #abortListeners = new AbortRegistry<() => void>((listener) => listener());
  readonly #hedgedReads = new HedgedReads(this.#hedgeHost());
  readonly #budget: RetryBudget;
  readonly #latency = new LatencyHistogram();
  readonly #metrics: ReturnType<typeof bindMetrics>;
  readonly #originMs = monotonic();
  /** The wall-clock time of `#originMs`. */
  readonly #originEpochMs = now();
  /** Called when a channel becomes ready or goes down, and when the client closes. */
  readonly #watchers = new Set<() => void>();
  readonly #closeListeners = new Set<() => void>();
  #closed = false;
  #isBatching = false;
  /** The timer of the next failover check. */
  #failoverTimer: NodeJS.Timeout | undefined;
  #pending = 0;
  #pendingBytes = 0;
  #succeeded = 0;
  #failures = new Map<string, number>();
  #retries = 0;
  #frames = 0;
  #rows = 0;

  constructor(options: ResolvedOptions) {
    this.options = options;
    this.map = new ClusterMap(options.clusterId);
    this.#routes = new Routes(this, this.map, options.endpoints);
    this.#budget = new RetryBudget(options.retryBudget);
    this.#metrics = bindMetrics(options.meter);
  }

  get closed(): boolean {
    return this.#closed;
  }

  now(): number {
    return monotonic() - this.#originMs;
  }

  get isBatching(): boolean {
    return this.#isBatching;
  }

  startBatching(): void {
    if (this.#isBatching) return;
    this.#isBatching = true;
    setImmediate(this.#endOfIteration);
  }

  readonly #endOfIteration = (): void => {
    this.#isBatching = false;
  };

  /** Connects to the endpoints. Resolves when one of them has sent a view. */
  start(): Promise<void> {
    this.#routes.openEndpoints();
    return new Promise((resolve, reject) => {
      const deadline = setTimeout(() => check(true), this.options.timeoutMs);
      const check = (late: boolean): void => {
        const channels = [...this.#routes.channels];
        const ready = channels.some((channel) => channel.state === 'ready');
        const mismatch = channels.map((channel) => channel.lastError).find(isMismatch);
        const error = mismatch ?? this.credentialError;
        if (!ready && error === undefined && !late) {
          if (this.now() < this.options.connectRetryMs) return;
          if (channels.some((channel) => channel.failures < CONNECT_FAILURES_MAX)) return;
        }
        clearTimeout(deadline);
        this.#watchers.delete(watcher);
        if (error !== undefined) reject(error);
        else if (ready) resolve();
        else reject(this.#unreachable(channels));
      };
      const watcher = () => check(false);
      this.#watchers.add(watcher);
    });
  }

  #unreachable(channels: readonly Channel[]): NoriError {
    const attempts = channels.map(({ address, lastError }) => ({
      node: '',
      address,
      shard: -1,
      epoch: 0,
      startedMs: this.#originEpochMs,
      durationMs: Math.round(this.now()),
      code: 'UNAVAILABLE' as const,
      message: lastError === undefined ? 'No response yet' : errorText(lastError),
    }));
    const message =
      `No endpoint is reachable (${this.#reasons()}). Check that endpoints use the client port, 7447 by default. ` +
      'To wait longer for nodes that are starting, set timeoutMs.';
    return new NoriError('UNAVAILABLE', message, { attempts });
  }

  #reasons(): string {
    return [...this.#routes.channels]
      .map(
        ({ address, lastError }) => `${address}: ${lastError === undefined ? 'no response yet' : errorText(lastError)}`,
      )
      .join('; ');
  }

  /** Defined while a token or certificate keeps the client from every node. */
  get credentialError(): NoriError | undefined {
    return this.#routes.credentialError;
  }

  /** The limit of pending operations is reached. */
  get isFull(): boolean {
    return this.#pending >= this.options.pendingOperationsMax;
  }

  /**
   * Rejects an operation because a pending limit is reached. Callers check {@link Dispatcher.isFull} before they build
   * an operation: an overloaded client rejects more than it sends, so rejecting must be cheap.
   */
  async rejectOverload(): Promise<never> {
    const { pendingOperationsMax, pendingBytesMax } = this.options;
    const message =
      `Client queue full: ${this.#pending} operations of ${this.#pendingBytes} bytes are pending; ` +
      `the limits are ${pendingOperationsMax} (pendingOperationsMax) and ${pendingBytesMax} (pendingBytesMax)`;
    this.#countFailure('RESOURCE_EXHAUSTED');
    // Reject only after the caller has the promise. Node tracks rejections that have no handler yet, which is slow.
    await undefined;
    throw withoutStack('RESOURCE_EXHAUSTED', message);
  }

  /** Admits an operation. Its promise settles by the deadline. */
  submit(operation: Operation, timeoutMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    if (this.#closed) {
      operation.reject(new NoriError('CLIENT_CLOSED', 'The client is closed'));
      return operation.promise;
    }
    if (signal?.aborted) {
      const cause = signal.reason;
      operation.reject(new NoriError('CANCELLED', 'The operation was cancelled before it was sent', {}, { cause }));
      return operation.promise;
    }
    if (this.isFull || this.#pendingBytes + operation.bytes > this.options.pendingBytesMax)
      return this.rejectOverload();
    this.#pending++;
    this.#pendingBytes += operation.bytes;
    operation.startedMs = this.now();
    operation.deadlineMs = operation.dueMs = Math.floor(operation.startedMs) + timeoutMs;
    if (operation.write) operation.sequence = this.identity.next();
    if (operation.mayBeStale) this.#hedgedReads.begin();
    if (signal !== undefined) {
      operation.signal = signal;
      this.#aborts.add(signal, operation);
    }
    this.#deadlines.add(operation);
    this.#dispatch(operation);
    return operation.promise;
  }

  /** Cancels a submitted operation as its signal would, unless it has settled. */
  cancel(operation: Operation, reason: unknown): void {
    if (operation.state !== STATE.done) this.#abort(operation, reason);
  }

  stats(): ClientStats {
    let failed = 0;
    for (const count of this.#failures.values()) failed += count;
    return {
      succeeded: this.#succeeded,
      failed,
      failures: Object.fromEntries(this.#failures),
      retries: this.#retries,
      framesSent: this.#frames,
      rowsSent: this.#rows,
      pending: this.#pending,
      pendingBytes: this.#pendingBytes,
      latency: this.#latency.summary(),
      channels: this.#routes.all().map((channel) => channel.stats()),
    };
  }

  /** Calls `listener` when the client closes. Returns a function that unsubscribes. */
  onClose(listener: () => void): () => void {
    this.#closeListeners.add(listener);
    return () => this.#closeListeners.delete(listener);
  }

  /** Calls `listener` when a channel becomes ready or goes down. Returns a function that unsubscribes. */
  onChannelChange(listener: () => void): () => void {
    this.#watchers.add(listener);
    return () => this.#watchers.delete(listener);
  }

  /** Calls `listener` when `signal` is aborted. Returns a function that unsubscribes. */
  onAbort(signal: AbortSignal, listener: () => void): () => void {
    this.#abortListeners.add(signal, listener);
    return () => this.#abortListeners.remove(signal, listener);
  }

  /** Rejects all pending operations, then closes all connections. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const operation of this.#deadlines.entries()) {
      this.#fail(operation, 'CLIENT_CLOSED', 'The client was closed', {}, undefined);
    }
    this.#deadlines.clear();
    clearTimeout(this.#failoverTimer);
    this.#hedgedReads.close();
    this.#routes.close();
    for (const listener of [...this.#closeListeners]) listener();
    this.#notifyWatchers();
  }

  // ChannelHost.

  onView(channel: Channel, view: ViewMessage): void {
    const formerId = this.map.view?.clusterId;
    if (!this.map.adopt(view, channel.address)) return;
    if (formerId !== undefined && formerId !== this.map.view!.clusterId) this.#leaveFormerCluster(formerId);
    this.#routes.prune();
    this.#reroute();
    this.#scheduleFailover();
  }

  /**
   * Called for the first view of a successor, when all ready connections still lead to the former cluster. A write that
   * the former cluster may have applied is not resent: the backup may contain its effect without its outcome.
   */
  #leaveFormerCluster(formerId: string): void {
    const message = `Cluster ${formerId} was replaced by the restored cluster ${this.map.view!.clusterId}`;
    this.#routes.misrouted.clear();
    for (const channel of this.#routes.all()) channel.reconnect(new Error(message));
    for (const operation of this.#deadlines.entries()) {
      if (operation.ambiguous) this.#fail(operation, 'UNAVAILABLE', message, {}, undefined);
    }
  }

  onReady({ isProxy }: Channel): void {
    // Behind a load balancer, the new connection may reach a different node than the previous one.
    if (!isProxy) this.#routes.misrouted.clear();
    this.#routes.prune();
    this.#reroute();
    this.#scheduleFailover();
    this.#notifyWatchers();
  }

  isAdvertised(address: string): boolean {
    return this.map.has(address);
  }

  onIdentified(): void {
    this.#reroute();
  }

  onSlowConnect(): void {
    this.#reroute();
  }

  onDown(channel: Channel): void {
    if (isMismatch(channel.lastError)) {
      for (const operation of channel.takeQueued()) {
        operation.channel = undefined;
        operation.state = STATE.fresh;
        this.#dispatch(operation);
      }
    }
    if (!this.#routes.isConnected || this.#routes.isUnreachable(channel)) {
      this.#routes.openEndpoints();
    }
    if (channel.credentialError !== undefined && !this.#routes.isConnected) this.#failIfLockedOut();
    this.#reroute();
    this.#notifyWatchers();
  }

  /** Tries the remaining nodes. Once none is left, fails the queued operations with the credential error. */
  #failIfLockedOut(): void {
    this.#routes.openAdvertised();
    const error = this.credentialError;
    if (error === undefined) return;
    for (const operation of this.#routes.all().flatMap((channel) => channel.takeQueued())) {
      operation.channel = undefined;
      this.#fail(operation, error.code, error.message, {}, error.cause);
    }
  }

  succeeded(operation: Operation, result: unknown, nowMs: number): void {
    operation.channel = undefined;
    this.#finish(operation);
    this.#succeeded++;
    this.#budget.earn();
    const durationMs = nowMs - operation.startedMs;
    this.#latency.observe(durationMs);
    this.#metrics.duration.observe(durationMs / 1000);
    this.#metrics.succeeded.inc();
    operation.resolve(result);
  }

  failed(operation: Operation, failure: AttemptFailure): void {
    const attempted = operation.channel?.address ?? '';
    const address = this.#routes.advertisedAddress(attempted);
    operation.channel = undefined;
    operation.state = STATE.fresh;
    this.#recordAttempt(operation, attempted, failure.code, failure.message);
    // The write is in the log and may still commit. Only a retry with the same sequence reveals the outcome.
    if (failure.code === 'COMMIT_TIMEOUT') operation.ambiguous = operation.write;
    if (failure.code === 'QUORUM_UNAVAILABLE') {
      this.map.revertSuccessor(operation.shard, address);
      this.#routes.connectToAnother();
    }
    const leaderAddress = this.#noteNotLeader(operation.shard, address, failure);
    const error = failure.code === 'NOT_LEADER' ? this.#routes.credentialErrorAt(operation.shard) : undefined;
    if (error !== undefined) {
      this.#fail(operation, error.code, error.message, {}, error.cause);
      return;
    }
    const reported = failure.code === 'NOT_LEADER' ? this.#unreachableLeader(operation) : undefined;
    this.#retry(operation, { ...failure, leaderAddress }, true, reported);
  }

  /**
   * Returns the reason if the leader is known but unreachable. It is more useful than the `NOT_LEADER` that other nodes
   * return, so a connection failure is also recorded as an attempt.
   */
  #unreachableLeader(operation: Operation): ReportedError | undefined {
    const { shard } = operation;
    const address = this.map.leaderOf(shard);
    if (address === undefined || this.#routes.channelToLeader(shard) !== undefined) return undefined;
    if (this.#routes.misrouted.get(shard) === address) {
      const message = `The leader advertises ${address}, but another node responds there; check rpc-advertise`;
      return { code: 'UNAVAILABLE', message };
    }
    const { lastError, hasConnected } = this.#routes.open(address);
    const reason = lastError === undefined ? 'no response yet' : errorText(lastError);
    const node = this.map.nodeAt(address) || '(unknown node)';
    const message = hasConnected
      ? `Leader ${node} is no longer reachable at ${address} (${reason})`
      : `Leader ${node} is unreachable at its advertised address ${address} (${reason}); check rpc-advertise`;
    this.#recordAttempt(operation, address, 'UNAVAILABLE', message);
    return { code: 'UNAVAILABLE', message };
  }

  /** Applies a `NOT_LEADER` hint. Returns the address to retry immediately, or an empty string. */
  #noteNotLeader(shard: number, from: string, failure: AttemptFailure): string {
    if (failure.code !== 'NOT_LEADER') return '';
    const { leaderAddress, leaderTerm } = failure;
    if (leaderAddress !== '' && leaderAddress !== from) this.map.hint(shard, from, leaderAddress, leaderTerm);
    else if (leaderAddress !== '') this.#routes.misrouted.set(shard, leaderAddress);
    const leader = this.map.leaderOf(shard);
    if (leader === undefined) return '';
    if (this.#routes.misrouted.get(shard) === leader) return this.#routes.proxy()?.address ?? '';
    return leader !== from && this.#routes.channelTo(leader) !== undefined ? leader : '';
  }

  lost(operation: Operation, message: string, refused: boolean): void {
    const address = operation.channel?.address ?? '';
    operation.channel = undefined;
    operation.state = STATE.fresh;
    if (operation.write) operation.ambiguous = true;
    const text = refused ? message : `The connection was lost: ${message}`;
    this.#recordAttempt(operation, address, 'UNAVAILABLE', text);
    const failure = {
      code: 'UNAVAILABLE',
      message: text,
      current: undefined,
      leaderAddress: '',
      leaderTerm: 0,
      retryAfterMs: 0,
    } as const;
    // A lost connection does not use the retry budget, because reconnecting has its own backoff. A rejected stream
    // does, or it would be retried endlessly over working connections.
    this.#retry(operation, failure, refused);
  }

  framesSent(rows: number): void {
    this.#frames++;
    this.#rows += rows;
  }

  // Routing.

  #dispatch(operation: Operation): void {
    const leader = this.#routes.route(operation.shard);
    const channel = operation.mayBeStale ? this.#hedgedReads.route(operation, leader) : leader;
    if (channel.state !== 'ready' && isMismatch(channel.lastError)) {
      this.#fail(operation, 'CLUSTER_MISMATCH', channel.lastError.message, {}, channel.lastError);
      return;
    }
    channel.enqueue(operation);
  }

  /** Reroutes the operations queued on disconnected channels, if any channel is ready. */
  #reroute(): void {
    const channels = this.#routes.all();
    if (this.#closed || !channels.some(({ state }) => state === 'ready')) return;
    for (const channel of channels) {
      if (channel.state === 'ready') continue;
      // An operation that any node can serve does not wait out the grace period.
      const waiting = channel.isInGracePeriod
        ? channel.takeWhere(({ shard }) => shard === ANY_SHARD)
        : channel.takeQueued();
      for (const operation of waiting) this.#dispatch(operation);
    }
  }

  #scheduleFailover(): void {
    if (this.#failoverTimer !== undefined || this.#closed) return;
    this.#failoverTimer = setTimeout(() => {
      this.#failoverTimer = undefined;
      this.#failOver();
    }, FAILOVER_DELAY_MS);
    this.#failoverTimer.unref();
  }

  /**
   * Resends to the new leader the operations that are pending at a deposed one. The old leader may be paused or
   * partitioned, and a ping would detect that much later. This is safe because reads have no effect and writes keep
   * their sequence. Operations on proxy connections stay there: the forwarding node follows the leader itself.
   */
  #failOver(): void {
    if (this.#closed) return;
    const sentBeforeMs = this.now() - FAILOVER_DELAY_MS / 2;
    for (const channel of [...this.#routes.channels]) {
      const moved = channel.takeWhere((operation) => {
        if (operation.state === STATE.sent && operation.attemptMs > sentBeforeMs) return false;
        const leader = this.map.leaderOf(operation.shard);
        return (
          leader !== this.#routes.advertisedAddress(channel.address) &&
          this.#routes.channelToLeader(operation.shard)?.state === 'ready'
        );
      });
      for (const operation of moved) {
        this.#resend(operation, channel.address, 'No response, and the leader has changed');
      }
    }
    if (!this.#routes.needsProxy && !this.#routes.closeIdleProxies()) this.#scheduleFailover();
  }

  #hedgeHost(): HedgeHost {
    return {
      now: () => this.now(),
      channels: () => this.#routes.channels,
      channelAt: (address) => this.#routes.get(address),
      replicasOf: (shard) => this.map.replicasOf(shard),
      takeRetry: () => this.#budget.take(),
      resend: (operation, { address }) =>
        this.#resend(operation, address, 'No response yet; hedged to another replica'),
    };
  }

  #resend(operation: Operation, address: string, why: string): void {
    const wasSent = operation.state === STATE.sent;
    operation.channel = undefined;
    operation.state = STATE.fresh;
    if (wasSent) {
      if (operation.write) operation.ambiguous = true;
      this.#recordAttempt(operation, address, 'UNAVAILABLE', why);
      this.#retries++;
      this.#metrics.retries.inc();
    }
    this.#dispatch(operation);
  }

  #notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }

  // Retries and completion.

  #recordAttempt(operation: Operation, address: string, code: NoriErrorCode, message: string): void {
    operation.failures++;
    operation.record({
      node: this.map.nodeAt(this.#routes.advertisedAddress(address)),
      address,
      shard: operation.shard,
      epoch: this.map.epoch,
      startedMs: Math.round(this.#originEpochMs + operation.attemptMs),
      durationMs: Math.max(0, Math.round(this.now() - operation.attemptMs)),
      code,
      message,
    });
  }

  /** @param reported the error for the caller if there is no retry */
  #retry(operation: Operation, failure: AttemptFailure, counted: boolean, reported: ReportedError = failure): void {
    let delayMs = retryDelayMs(failure, operation.failures, Math.random);
    const details = {
      ...(failure.current === undefined ? {} : { current: failure.current }),
      ...(failure.retryAfterMs === 0 ? {} : { retryAfterMs: failure.retryAfterMs }),
    };
    if (delayMs === undefined || this.#closed) {
      this.#fail(operation, reported.code, reported.message, details, undefined);
      return;
    }
    if (counted && delayMs > 0 && !this.#budget.take()) delayMs = Math.max(delayMs, EXHAUSTED_DELAY_MS);
    const wakeMs = Math.ceil(this.now() + delayMs);
    if (wakeMs >= operation.deadlineMs) {
      const message = `${reported.message} ${NO_TIME_LEFT}`;
      this.#fail(operation, reported.code, message, details, undefined);
      return;
    }
    this.#retries++;
    this.#metrics.retries.inc();
    if (delayMs === 0) {
      this.#dispatch(operation);
      return;
    }
    operation.state = STATE.parked;
    this.#deadlines.remove(operation);
    operation.dueMs = wakeMs;
    this.#deadlines.add(operation);
  }

  #due(operation: Operation): void {
    if (this.now() < operation.deadlineMs) {
      operation.dueMs = operation.deadlineMs;
      this.#deadlines.add(operation);
      this.#dispatch(operation);
      return;
    }
    const last = operation.attempts?.at(-1);
    if (operation.state === STATE.parked && last !== undefined) {
      this.#fail(operation, last.code, `${last.message} ${NO_TIME_LEFT}`, {}, undefined);
      return;
    }
    const error = operation.state === STATE.queued ? this.credentialError : undefined;
    if (error !== undefined) {
      this.#fail(operation, error.code, error.message, {}, error.cause);
      return;
    }
    const timeoutMs = operation.deadlineMs - Math.floor(operation.startedMs);
    const where = this.#describeState(operation);
    this.#fail(operation, 'DEADLINE_EXCEEDED', `Timed out after ${timeoutMs} ms: ${where}`, {}, undefined, false);
  }

  #abort(operation: Operation, reason: unknown): void {
    operation.signal = undefined;
    const where = this.#describeState(operation);
    this.#fail(operation, 'CANCELLED', `The operation was cancelled: ${where}`, {}, reason);
  }

  #describeState(operation: Operation): string {
    const channel = operation.channel === undefined ? undefined : this.#routes.get(operation.channel.address);
    const last = operation.attempts?.at(-1);
    const before =
      last === undefined ? '' : `; previous attempt: ${last.code} from ${last.address || 'no node'}: ${last.message}`;
    if (operation.state === STATE.sent) return `sent to ${channel?.address}, no response${before}`;
    if (operation.state === STATE.parked) return `waiting to retry${before}`;
    if (channel === undefined || channel.state === 'ready') return `waiting to be sent${before}`;
    const error = channel.lastError === undefined ? '' : ` (${errorText(channel.lastError)})`;
    return `not connected to ${channel.address}${error}${before}`;
  }

  /** Fails an operation in any state. A write that may have been applied gets `OUTCOME_UNKNOWN`. */
  #fail(
    operation: Operation,
    code: NoriErrorCode,
    message: string,
    details: Partial<NoriErrorDetails>,
    cause: unknown,
    cancel = true,
  ): void {
    // Releasing another operation may have ended the connection and already failed this one.
    if (operation.state === STATE.done) return;
    const { channel } = operation;
    const sent = operation.state === STATE.sent;
    if (channel !== undefined) {
      if (sent || operation.attempts === undefined) {
        const lastError = this.#routes.get(channel.address)?.lastError;
        const text = sent ? 'No response' : lastError === undefined ? 'Not sent' : `Not sent: ${errorText(lastError)}`;
        if (!sent) operation.attemptMs = operation.startedMs;
        this.#recordAttempt(operation, channel.address, code, text);
      }
      channel.release(operation, cancel);
    }
    this.#finish(operation);
    const unknown = operation.write && (sent || operation.ambiguous) && !isDefinitive(code);
    const finalCode = unknown ? 'OUTCOME_UNKNOWN' : code;
    this.#countFailure(finalCode);
    const text = unknown ? `The write may or may not have been applied. ${code}: ${message}` : message;
    const all = { attempts: operation.attempts ?? [], ...details };
    operation.reject(withoutStack(finalCode, text, all, cause === undefined ? {} : { cause }));
  }

  #finish(operation: Operation): void {
    operation.state = STATE.done;
    this.#deadlines.remove(operation);
    if (operation.mayBeStale) this.#hedgedReads.end();
    if (operation.signal !== undefined) this.#aborts.remove(operation.signal, operation);
    if (operation.sequence > 0) this.identity.resolve(operation.sequence);
    this.#pending--;
    this.#pendingBytes -= operation.bytes;
  }

  #countFailure(code: NoriErrorCode): void {
    this.#failures.set(code, (this.#failures.get(code) ?? 0) + 1);
    this.#metrics.failed(code).inc();
  }
}

const bindMetrics = (meter: Meter) => {
  const operations = (status: string) =>
    meter.counter(
      'norikv_client_operations_total',
      { status },
      { help: 'Completed operations by status: ok or an error code.' },
    );
  return {
    succeeded: operations('ok'),
    failed: operations,
    retries: meter.counter(
      'norikv_client_retries_total',
      {},
      { help: 'Retries of operations, including hedged reads.' },
    ),
    duration: meter.histogram(
      'norikv_client_operation_duration_seconds',
      {},
      { help: 'Latency of successful operations, including queueing and retries.' },
    ),
  };
};
