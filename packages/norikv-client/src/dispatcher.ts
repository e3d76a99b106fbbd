import type { KeyHasher } from 'norikv-protocol';
import type { ClientClock } from './clock.js';
import { fakeTimerHint } from './clock.js';
import { ClusterLink, type LinkHost } from './cluster-link.js';
import { AbortRegistry } from './common/abort-registry.js';
import { errorText, NoriError, type NoriErrorCode, type NoriErrorDetails, withoutStack } from './common/errors.js';
import {
  isDefinitive,
  isTransient,
  OVERLOAD_MS,
  overloadBackoffMs,
  RetryBudget,
  retryDelayMs,
} from './common/retry.js';
import type { ClientStats } from './common/types.js';
import { failedKey } from './common/values.js';
import { WriteIdentity } from './common/write-identity.js';
import { Deadlines } from './deadlines.js';
import { describeState } from './diagnostics.js';
import { LazyStart } from './lazy-start.js';
import { ALL_SHARDS, ANY_SHARD, type AttemptFailure, type Operation, type ReportedError, STATE } from './operation.js';
import type { ResolvedOptions } from './options.js';
import type { ClusterMap } from './routing/cluster-map.js';
import { HedgedReads } from './routing/hedged-reads.js';
import { Redirects } from './routing/redirects.js';
import type { Routes } from './routing/routes.js';
import { Statistics } from './statistics.js';
import { type Channel, isMismatch } from './transport/channel.js';

/** The minimum retry delay while the retry budget is exhausted. */
const EXHAUSTED_DELAY_MS = 1_000;

/** How often an operation checks whether the other replicas' readiness is known. */
const QUORUM_POLL_MS = 20;

const NO_TIME_LEFT = '(no time left to retry)';

/** How long a refused operation waits for an earlier attempt before it is sent again. */
const EARLIER_ATTEMPT_MS = 2_000;

/** The refusals that an earlier attempt may still overrule. A node may have evicted a sequence that is in flight. */
const TENTATIVE: ReadonlySet<string> = new Set(['QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'OUTCOME_UNKNOWN']);

/** The errors after which an attempt may be applied. */
const AMBIGUOUS: ReadonlySet<string> = new Set(['COMMIT_TIMEOUT', 'OUTCOME_UNKNOWN', 'INTERNAL']);

const detailsOf = ({ current, retryAfterMs, writeIndex }: ReportedError): Partial<NoriErrorDetails> => ({
  writeIndex,
  ...(current && { current }),
  ...(retryAfterMs ? { retryAfterMs } : {}),
});

/** A failure that is retried with plain exponential backoff. */
const TRANSIENT = { code: 'UNAVAILABLE', leaderAddress: '', retryAfterMs: 0 } as const;

/**
 * Drives every operation of a client from submission to its result.
 *
 * Connections break and leaders change, and a caller should notice neither. Retrying a read is harmless, but a write
 * whose response was lost may have been applied, and sending it as a new request could apply it twice. So every write
 * has a sequence number, under which the cluster stores its result. The client also sends its *floor*, the lowest
 * sequence that it still awaits, so that the cluster can drop older results.
 *
 * For example, put 17 goes to n1, which commits it and crashes. The dispatcher sends put 17 again to the new leader,
 * which returns the stored version. If no leader responds before the deadline, the caller gets `OUTCOME_UNKNOWN`.
 *
 * 1. Admit. {@link submit} enforces the pending limits, gives a write its sequence number and starts the deadline.
 * 2. Route. {@link Routes} picks the channel to the leader of the key's Raft group, or a proxy connection if the leader
 *    is unreachable. {@link HedgedReads} may send a stale read to another replica.
 * 3. Batch. The {@link Channel} queues the operation. Its pipeline encodes the queue into frames on one gRPC stream and
 *    matches results to operations by ID.
 * 4. Retry. After a retryable error or a lost connection the operation returns to step 2, following
 *    {@link retryDelayMs} and {@link Redirects}. The {@link ClusterLink} maintains the connections, and has operations
 *    resent if their node is deposed, frozen or stalled. A stalled attempt stays in flight, and its result counts.
 * 5. Settle. A result, a permanent error, the deadline, an abort or `close` ends the operation.
 *
 * Invariants:
 *
 * - An operation settles exactly once and by its deadline, whether it is queued, in flight or backing off.
 * - An admitted operation is on the deadline wheel until it settles, and is held by at most one channel.
 * - Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once. The floor passes
 *   the sequence only when the write has settled and will never be sent again.
 * - A write that may have been applied fails with `OUTCOME_UNKNOWN`, unless a node returns its definitive outcome.
 *   That includes every write with an earlier attempt in flight.
 */
export class Dispatcher implements LinkHost {
  readonly options: ResolvedOptions;
  readonly identity = new WriteIdentity();
  readonly link: ClusterLink;
  readonly map: ClusterMap;
  /** Set until a lazy client has made its first connection. */
  lazyStart: LazyStart | undefined;
  readonly #routes: Routes;
  readonly #redirects: Redirects;
  readonly #clock: ClientClock;
  readonly #deadlines: Deadlines<Operation>;
  readonly #aborts = new AbortRegistry<Operation>((operation, reason) => this.#abort(operation, reason));
  /** Abort callbacks of scans and watches. */
  readonly #abortListeners = new AbortRegistry<() => void>((listener) => listener());
  /** The operations whose backoff a new leader ends, each with the term of its shard at that time. */
  readonly #awaitingLeader = new Map<Operation, number>();
  readonly #hedgedReads: HedgedReads;
  readonly #budget: RetryBudget;
  readonly #statistics: Statistics;
  readonly #originMs: number;
  /** The wall-clock time of `#originMs`. */
  readonly #originEpochMs: number;
  #closed = false;
  #hasExempt = false;
  #isBatching = false;
  #pending = 0;
  #pendingBytes = 0;

  constructor(options: ResolvedOptions) {
    this.options = options;
    this.#clock = options.clock;
    this.#originMs = options.clock.monotonic();
    this.#originEpochMs = options.clock.now();
    this.#deadlines = new Deadlines<Operation>(
      options.clock,
      () => this.now(),
      (operation) => this.#due(operation),
    );
    this.#budget = new RetryBudget(options.retryBudget);
    this.link = new ClusterLink(this, options, this.#budget);
    this.map = this.link.map;
    this.#routes = this.link.routes;
    this.#redirects = new Redirects(this.#routes, this.map);
    this.#hedgedReads = new HedgedReads(this, this.#routes, this.map, this.#budget);
    this.#statistics = new Statistics(options.meter);
    this.map.onChange(() => this.#retryAtNewLeaders());
  }

  get closed(): boolean {
    return this.#closed;
  }

  now(): number {
    return this.#clock.monotonic() - this.#originMs;
  }

  get isBatching(): boolean {
    return this.#isBatching;
  }

  startBatching(): void {
    if (this.#isBatching) return;
    this.#isBatching = true;
    this.#clock.nextTurn(this.#endOfIteration);
  }

  readonly #endOfIteration = (): void => {
    this.#isBatching = false;
  };

  /** Connects to the endpoints. Resolves when one of them has sent a cluster map. */
  start(): Promise<void> {
    return this.link.start();
  }

  /** Replaces {@link start}: the first operation connects. */
  startLazily(hasher: KeyHasher): void {
    this.lazyStart = new LazyStart(this, hasher, (held) => {
      this.lazyStart = undefined;
      for (const operation of held) this.#dispatch(operation);
    });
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
    this.#statistics.failed('RESOURCE_EXHAUSTED');
    // Reject only after the caller has the promise. Node tracks rejections that have no handler yet, which is slow.
    await undefined;
    throw withoutStack('RESOURCE_EXHAUSTED', message);
  }

  /**
   * Admits an operation. Its promise settles by the deadline.
   *
   * @param routingKey selects the shard if that is still unknown. Default: the operation's key
   */
  submit(
    operation: Operation,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    routingKey?: Uint8Array,
  ): Promise<unknown> {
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
    if (this.lazyStart === undefined) this.#dispatch(operation);
    else this.lazyStart.hold(operation, routingKey ?? operation.key);
    return operation.promise;
  }

  /** Cancels a submitted operation as its signal would, unless it has settled. */
  cancel(operation: Operation, reason: unknown): void {
    if (operation.state !== STATE.done) this.#abort(operation, reason);
  }

  stats(): ClientStats {
    const channels = this.#routes.all().map((channel) => channel.stats());
    return this.#statistics.summary({ pending: this.#pending, pendingBytes: this.#pendingBytes, channels });
  }

  /** Calls `listener` when `signal` is aborted. Returns a function that unsubscribes. */
  onAbort(signal: AbortSignal, listener: () => void): () => void {
    this.#abortListeners.add(signal, listener);
    return () => this.#abortListeners.remove(signal, listener);
  }

  /** Rejects all pending operations, then closes all connections. Those in `exempt` continue until the next call. */
  close(exempt?: ReadonlySet<Operation>): void {
    if (this.#closed && !this.#hasExempt) return;
    this.#hasExempt = exempt !== undefined && exempt.size > 0;
    this.#closed = true;
    for (const operation of this.#deadlines.entries()) {
      if (!exempt?.has(operation)) this.#fail(operation, 'CLIENT_CLOSED', 'The client was closed', {}, undefined);
    }
    if (this.#hasExempt) return;
    this.#deadlines.clear();
    this.#hedgedReads.close();
    this.link.close();
  }

  // LinkHost.

  succeeded(operation: Operation, result: unknown, nowMs: number): void {
    if (operation.original !== undefined) {
      operation = operation.endAttempt();
      operation.channel?.release(operation, true);
    }
    operation.channel = undefined;
    this.#finish(operation);
    this.#budget.earn();
    this.#statistics.succeeded(nowMs - operation.startedMs);
    operation.resolve(result);
  }

  failed(operation: Operation, channel: Channel, failure: AttemptFailure): void {
    this.link.failover.replaceIfLast(channel);
    if (operation.original !== undefined) {
      this.#earlierFailed(operation.endAttempt(), failure);
      return;
    }
    operation.detach();
    this.#recordAttempt(operation, channel.address, failure.code, failure.message);
    // The write is in the log and may still commit. Only a retry with the same sequence reveals the outcome.
    if (failure.code === 'COMMIT_TIMEOUT') operation.ambiguous = operation.write;
    if (failure.code === 'NOT_LEADER') this.#followLeader(operation, channel, failure);
    else if (failure.code === 'QUORUM_UNAVAILABLE' && this.#redirects.noteNoQuorum(operation, channel, this.now())) {
      this.#findQuorum(operation, failure);
    } else this.#retry(operation, this.#delayMs(operation, failure), failure);
  }

  lost(operation: Operation, { address }: Channel, reason: string, refused: boolean): void {
    // Losing another operation may have ended this one.
    if (operation.state === STATE.done) return;
    if (operation.original !== undefined) {
      this.#earlierFailed(operation.endAttempt(), undefined);
      return;
    }
    operation.detach();
    if (operation.write) operation.ambiguous = true;
    const message = refused ? reason : `The connection was lost: ${reason}`;
    this.#recordAttempt(operation, address, 'UNAVAILABLE', message);
    const delayMs = retryDelayMs(TRANSIENT, operation.failures, this.options.random);
    // A lost connection does not use the retry budget, because reconnecting has its own backoff. A rejected stream
    // does, or it would be retried endlessly over working connections.
    this.#retry(operation, delayMs, { code: 'UNAVAILABLE', message }, refused);
  }

  framesSent(rows: number): void {
    this.#statistics.frameSent(rows);
    this.link.failover.watchHealth();
  }

  resend(operation: Operation, { address }: Channel, why: string, via?: Channel): void {
    const wasSent = operation.state === STATE.sent;
    operation.detach();
    if (wasSent) {
      if (operation.write) operation.ambiguous = true;
      this.#recordAttempt(operation, address, 'UNAVAILABLE', why);
      this.#statistics.retried();
    }
    this.#dispatch(operation, via);
  }

  sendCopy(operation: Operation, { address }: Channel, why: string, via?: Channel): void {
    this.#recordAttempt(operation, address, 'UNAVAILABLE', why);
    this.#statistics.retried();
    this.#dispatch(operation, via);
  }

  refuse(operation: Operation, { code, message, cause }: NoriError): void {
    operation.channel = undefined;
    this.#fail(operation, code, message, {}, cause);
  }

  abandonAmbiguous(message: string): void {
    for (const operation of this.#deadlines.entries()) {
      if (operation.ambiguous) this.#fail(operation, 'UNAVAILABLE', message, {}, undefined);
    }
  }

  // Routing and retries.

  #dispatch(operation: Operation, via?: Channel): void {
    let channel = via ?? this.#routes.route(operation.shard);
    // A retry may go to any node.
    if (operation.shard === ALL_SHARDS) operation.shard = ANY_SHARD;
    if (via === undefined && operation.mayBeStale) channel = this.#hedgedReads.route(operation, channel);
    if (channel.state !== 'ready' && isMismatch(channel.lastError)) {
      this.#fail(operation, 'CLUSTER_MISMATCH', channel.lastError.message, {}, channel.lastError);
      return;
    }
    channel.enqueue(operation);
  }

  /** @param failure undefined if the attempt's connection was lost */
  #earlierFailed(operation: Operation, failure: AttemptFailure | undefined): void {
    if (failure === undefined || AMBIGUOUS.has(failure.code)) operation.ambiguous = operation.write;
    else if (isDefinitive(failure.code)) {
      this.#fail(operation, failure.code, failure.message, detailsOf(failure), undefined);
      return;
    }
    const { refusal, earlier } = operation;
    if (refusal !== undefined && earlier === undefined) this.#retry(operation, undefined, refusal);
  }

  #delayMs({ failures, attempts, deadlineMs }: Operation, failure: AttemptFailure): number | undefined {
    const { random } = this.options;
    const delayMs = retryDelayMs(failure, failures, random);
    if (failure.code !== 'RESOURCE_EXHAUSTED' || failure.retryAfterMs < OVERLOAD_MS) return delayMs;
    const refusals = attempts!.filter(({ code }) => code === failure.code).length;
    return Math.max(delayMs!, overloadBackoffMs(refusals, deadlineMs - this.now(), random));
  }

  #followLeader(operation: Operation, channel: Channel, failure: AttemptFailure): void {
    const leaderAddress = this.#redirects.afterNotLeader(operation.shard, channel, failure);
    const error = this.#routes.credentialErrorAt(operation.shard);
    if (error !== undefined) {
      this.refuse(operation, error);
      return;
    }
    const { message, address } = this.#redirects.unreachableLeader(operation.shard) ?? {};
    if (address !== undefined) this.#recordAttempt(operation, address, 'UNAVAILABLE', message!);
    const delayMs = retryDelayMs({ ...failure, leaderAddress }, operation.failures, this.options.random);
    this.#retry(operation, delayMs, message === undefined ? failure : { ...failure, code: 'UNAVAILABLE', message });
  }

  #findQuorum(operation: Operation, failure: AttemptFailure): void {
    const next = this.#redirects.findQuorum(operation, this.now());
    const wakeMs = Math.ceil(this.now()) + QUORUM_POLL_MS;
    const waits = next === 'later' && wakeMs < operation.deadlineMs;
    operation.noQuorum!.undecided = waits ? failure : undefined;
    // The health checks may have ended or begun the avoidance of a node.
    this.link.failover.watchHealth();
    if (waits) this.#park(operation, wakeMs);
    else if (typeof next === 'object') this.#retry(operation, 0, failure, false, next);
    else this.#retry(operation, undefined, failure);
  }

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

  /**
   * @param delayMs undefined if the error is not retryable
   * @param reported the error for the caller if there is no retry
   * @param counted whether a delayed retry uses the retry budget
   * @param via the channel for an immediate retry, instead of the usual route
   */
  #retry(
    operation: Operation,
    delayMs: number | undefined,
    reported: ReportedError,
    counted = true,
    via?: Channel,
  ): void {
    const details = detailsOf(reported);
    if (delayMs === undefined && !this.#closed) {
      if (TENTATIVE.has(reported.code) && this.#awaitEarlier(operation, reported)) return;
      const mayBeApplied = operation.ambiguous || (operation.write && operation.earlier !== undefined);
      // Only a retry reveals the outcome. It asks every node again, because any of them may regain a quorum.
      if (mayBeApplied && isTransient(reported.code)) {
        operation.noQuorum = undefined;
        delayMs = retryDelayMs(TRANSIENT, operation.failures, this.options.random);
      }
    }
    if (delayMs === undefined || this.#closed) {
      this.#fail(operation, reported.code, reported.message, details, undefined);
      return;
    }
    if (counted && delayMs > 0 && !this.#budget.take()) delayMs = Math.max(delayMs, EXHAUSTED_DELAY_MS);
    const wakeMs = Math.ceil(this.now() + delayMs);
    if (wakeMs >= operation.deadlineMs) {
      if (this.#awaitEarlier(operation, reported)) return;
      const message = `${reported.message} ${NO_TIME_LEFT}`;
      this.#fail(operation, reported.code, message, details, undefined);
      return;
    }
    this.#statistics.retried();
    if (delayMs === 0) {
      this.#dispatch(operation, via);
      return;
    }
    this.#park(operation, wakeMs);
    if (reported.code !== 'RESOURCE_EXHAUSTED') this.#awaitingLeader.set(operation, this.map.termOf(operation.shard));
  }

  /** Parks a refused operation if an earlier attempt is in flight. Returns whether it did. */
  #awaitEarlier(operation: Operation, refusal: ReportedError): boolean {
    if (operation.earlier === undefined) return false;
    if (refusal.code === 'OUTCOME_UNKNOWN') operation.ambiguous = operation.write;
    operation.refusal = refusal;
    operation.noQuorum = undefined;
    this.#park(operation, Math.min(operation.deadlineMs, Math.ceil(this.now()) + EARLIER_ATTEMPT_MS));
    return true;
  }

  /** An operation is woken once for each election, so this needs no retry budget. */
  #retryAtNewLeaders(): void {
    for (const [operation, term] of this.#awaitingLeader) {
      if (this.map.termOf(operation.shard) <= term) continue;
      this.#awaitingLeader.delete(operation);
      this.#park(operation, Math.min(operation.dueMs, Math.ceil(this.now()) + 1));
    }
  }

  #park(operation: Operation, wakeMs: number): void {
    operation.state = STATE.parked;
    this.#deadlines.remove(operation);
    operation.dueMs = wakeMs;
    this.#deadlines.add(operation);
  }

  // Completion.

  #due(operation: Operation): void {
    this.#awaitingLeader.delete(operation);
    if (this.now() < operation.deadlineMs) {
      operation.dueMs = operation.deadlineMs;
      this.#deadlines.add(operation);
      operation.refusal = undefined;
      const undecided = operation.noQuorum?.undecided;
      if (undecided === undefined) this.#dispatch(operation);
      else this.#findQuorum(operation, undecided);
      return;
    }
    const last = operation.attempts?.at(-1);
    if (operation.state === STATE.parked && last !== undefined) {
      this.#fail(operation, last.code, `${last.message} ${NO_TIME_LEFT}`, {}, undefined);
      return;
    }
    const error = operation.state === STATE.queued ? this.link.blockingError : this.lazyStart?.error;
    if (error !== undefined) {
      this.#fail(operation, error.code, error.message, {}, error.cause);
      return;
    }
    const timeoutMs = operation.deadlineMs - Math.floor(operation.startedMs);
    const where = describeState(operation, this.#routes);
    this.#fail(
      operation,
      'DEADLINE_EXCEEDED',
      `Timed out after ${timeoutMs} ms: ${where}${fakeTimerHint()}`,
      {},
      undefined,
      {
        cancel: false,
      },
    );
  }

  #abort(operation: Operation, reason: unknown): void {
    operation.signal = undefined;
    const where = describeState(operation, this.#routes);
    this.#fail(operation, 'CANCELLED', `The operation was cancelled: ${where}`, {}, reason);
  }

  /** Fails an operation in any state. A write that may have been applied gets `OUTCOME_UNKNOWN`. */
  #fail(
    operation: Operation,
    code: NoriErrorCode,
    message: string,
    details: Partial<NoriErrorDetails>,
    cause: unknown,
    { cancel = true }: { readonly cancel?: boolean } = {},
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
    const mayBeApplied = sent || operation.ambiguous || operation.earlier !== undefined;
    this.#finish(operation);
    const unknown = operation.write && mayBeApplied && !isDefinitive(code);
    const finalCode = unknown ? 'OUTCOME_UNKNOWN' : code;
    this.#statistics.failed(finalCode);
    const text = unknown ? `The write may or may not have been applied. ${code}: ${message}` : message;
    const { keys } = operation;
    const all = { attempts: operation.attempts ?? [], ...details, ...failedKey(keys, details.writeIndex) };
    operation.reject(withoutStack(finalCode, text, all, cause === undefined ? {} : { cause }));
  }

  #finish(operation: Operation): void {
    if (operation.state === STATE.parked) this.#awaitingLeader.delete(operation);
    this.lazyStart?.release(operation);
    operation.state = STATE.done;
    this.#deadlines.remove(operation);
    while (operation.earlier !== undefined) {
      const attempt = operation.earlier[0]!;
      attempt.endAttempt();
      attempt.channel!.release(attempt, true);
    }
    if (operation.mayBeStale) this.#hedgedReads.end();
    if (operation.signal !== undefined) this.#aborts.remove(operation.signal, operation);
    if (operation.sequence > 0) this.identity.resolve(operation.sequence);
    this.#pending--;
    this.#pendingBytes -= operation.bytes;
  }
}
