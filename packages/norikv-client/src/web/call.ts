import { errorText, NoriError, type NoriErrorCode, type NoriErrorDetails } from '../common/errors.js';
import { isDefinitive, isTransient, retryDelayMs } from '../common/retry.js';
import { failedKey } from '../common/values.js';
import type { CallContext, PendingCall } from './call-context.js';
import type { Endpoint } from './endpoints.js';
import { Exchange } from './exchange.js';
import { Failover } from './failover.js';
import { Handshake } from './handshake.js';
import type { Identity } from './messages.js';
import { RequestLimiter } from './request-limiter.js';
import { type Failure, isNotApplied } from './response.js';
import { LATE_MS, StallDetector } from './stall-detector.js';

type Body = Uint8Array<ArrayBuffer>;

/** The RPC that a call performs. */
export interface Rpc<Result> {
  readonly method: 'Get' | 'Put' | 'Delete' | 'Scan' | 'Txn' | 'Batch';
  /** The encoded request of a read, the encoder of a batch of reads, or that of one attempt of a write. */
  readonly request: Body | { encode(): Body } | ((identity: Identity) => Body);
  /** For a scan: its prefix or lower bound. */
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  /** See `TxnSender`. */
  readonly queuedMs?: number;
  readonly decode: (result: Uint8Array) => Result;
}

/** The failed row of a batch that a call continues. */
export interface Origin {
  readonly batch: Call<void>;
  readonly at: number;
  readonly failure: Failure;
}

/** The longest timer, so that a page notices a missed deadline soon after it resumes. */
const CHECK_INTERVAL_MS = 1_000;
const ABANDONED_AFTER_MS = 10_000;
/** How long a refused call waits for an earlier attempt before it tries again. */
const EARLIER_ATTEMPT_MS = 1_000;

/** Returns a function that gives the milliseconds elapsed since this call, including time spent suspended. */
const stopwatch = (): (() => number) => {
  const monotonicMs = performance.now();
  const wallMs = Date.now();
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallMs);
};

/**
 * One operation of the web client, from submission to its result.
 *
 * 1. Admit. The context enforces the pending limits, and {@link RequestLimiter} bounds the calls in flight.
 * 2. Route. {@link Failover} chooses an endpoint. Any node forwards the request to the leader.
 * 3. Send one unary request, which may be a batch of operations (batches.ts). {@link Handshake} checks the cluster before and after it.
 * 4. Retry from step 2 after a retryable failure, or when {@link StallDetector} reports the attempt. A stalled attempt
 *    stays in flight, and the first result wins. A refused token is fetched once more before the call gives up.
 *
 * Invariants:
 *
 * - The promise settles exactly once and by the deadline. Elapsed time is the larger of the monotonic and the wall
 *   clock, because the monotonic clock may stop while the page or machine is suspended.
 * - Every attempt of a write carries the same client ID and sequence, and its age, so it is applied at most once.
 * - A write that any attempt may have applied fails with `OUTCOME_UNKNOWN`, unless a node returns its definitive
 *   outcome. It is never sent to a successor cluster.
 */
export class Call<Result> implements PendingCall {
  readonly promise: Promise<Result>;
  bytes: number;
  operations = 1;
  readonly value: Uint8Array | undefined;
  #resolve!: (result: Result) => void;
  #reject!: (error: unknown) => void;
  readonly #context: CallContext;
  readonly #rpc: Rpc<Result>;
  readonly #traceparent: string;
  readonly #timeoutMs: number;
  readonly #connectRetryMs: number;
  readonly #elapsedMs: () => number;
  readonly #limiter: RequestLimiter;
  readonly #failover: Failover;
  /** The attempts in flight. */
  readonly #inFlight = new Map<Exchange, StallDetector>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #backoff: ReturnType<typeof setTimeout> | undefined;
  #isSettled = false;
  #wasLate = false;
  /** 0 until the write is first sent. The rows of a batch have consecutive ones. */
  #sequence = 0;
  /** The rows whose sequences now belong to calls of their own. */
  #continued: Set<number> | undefined;
  #firstSentMs = 0;
  /** The attempts that may have applied the write, and the cluster that they were sent to. */
  #ambiguous = 0;
  #clusterId: string | undefined;
  #token: string | undefined;
  #awaitsToken = false;
  #isInLine = false;
  /** Something other than a node has refused the call, whatever its key. */
  #isEndpointWrong = false;

  /**
   * @param timeoutMs the caller's timeout for this operation, if any
   * @throws NoriError `RESOURCE_EXHAUSTED` if the client's queue is full
   */
  constructor(
    context: CallContext,
    rpc: Rpc<Result>,
    timeoutMs: number | undefined,
    traceparent: string,
    origin?: Origin,
  ) {
    this.bytes = rpc.key.length + (rpc.value?.length ?? 0);
    // A row takes the room that its batch is about to free.
    if (origin === undefined) context.checkRoom(1, this.bytes);
    context.add(this);
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#context = context;
    this.#elapsedMs = origin ? origin.batch.#elapsedMs : stopwatch();
    this.#limiter = origin ? origin.batch.#limiter : context.isUrgent ? new RequestLimiter() : RequestLimiter.shared();
    this.#rpc = rpc;
    this.value = rpc.value;
    this.#traceparent = traceparent;
    this.#failover = new Failover(context.endpoints);
    this.#timeoutMs = timeoutMs ?? context.options.timeoutMs;
    this.#connectRetryMs = timeoutMs ?? context.options.connectRetryMs;
    if (origin !== undefined) this.#continue(origin);
    if (this.#isSettled) return;
    this.#watch();
    void this.#run();
  }

  #continue({ batch, at, failure }: Origin): void {
    if (batch.#sequence > 0) {
      (batch.#continued ??= new Set()).add(at);
      this.#sequence = batch.#sequence + at;
      this.#firstSentMs = batch.#firstSentMs;
      this.#clusterId = batch.#clusterId;
      this.#ambiguous = batch.#ambiguous - Number(isNotApplied(failure));
    }
    const { code, message, current } = failure;
    if (isDefinitive(code))
      this.fail(code, message, { attempts: batch.#failover.attempts, ...(current && { current }) });
  }

  /**
   * Counts a further operation of a batch, before it is sent. Returns false if the call has already settled.
   *
   * @throws NoriError `RESOURCE_EXHAUSTED` if the client's queue is full
   */
  addRow(bytes: number): boolean {
    if (this.#isSettled) return false;
    this.#context.checkRoom(1, bytes);
    this.#context.remove(this);
    this.operations++;
    this.bytes += bytes;
    this.#context.add(this);
    return true;
  }

  /** Fails the call unless it has settled. A write that may have been applied gets `OUTCOME_UNKNOWN`. */
  fail(code: NoriErrorCode, message: string, details: Partial<NoriErrorDetails> = {}, cause?: unknown): void {
    if (this.#isSettled) return;
    // INTERNAL from the only attempt reaches the caller unchanged: that code also means "possibly applied".
    const isUnknown = this.#ambiguous > (code === 'INTERNAL' ? 1 : 0) && !isDefinitive(code);
    const { method, key } = this.#rpc;
    // The sender of a transaction or batch names its keys.
    const hasOneKey = method === 'Get' || method === 'Put' || method === 'Delete';
    const keys = hasOneKey && !this.#isEndpointWrong ? [key] : [];
    this.#end();
    this.#reject(
      new NoriError(
        isUnknown ? 'OUTCOME_UNKNOWN' : code,
        isUnknown ? `The write may or may not have been applied. ${code}: ${message}` : message,
        { attempts: this.#failover.attempts, ...details, ...failedKey(keys, undefined) },
        cause === undefined ? {} : { cause },
      ),
    );
  }

  get isAbandoned(): boolean {
    return this.#elapsedMs() > this.#timeoutMs + ABANDONED_AFTER_MS;
  }

  release(): void {
    if (!this.#context.remove(this)) return;
    for (const exchange of this.#inFlight.keys()) exchange.release();
    for (let at = 0; this.#sequence > 0 && at < this.operations; at++) {
      if (!this.#continued?.has(at)) this.#context.identity.resolve(this.#sequence + at);
    }
  }

  #end(): void {
    this.#isSettled = true;
    this.release();
    this.#limiter.release(this);
    this.#context.turns?.leave(this.promise);
    if (this.#sequence > 0 && this.#rpc.method === 'Txn') this.#context.turns?.onCommit();
    clearTimeout(this.#timer);
    clearTimeout(this.#backoff);
    for (const [exchange, detector] of this.#inFlight) {
      detector.stop();
      exchange.abort();
    }
  }

  /** Fails the call if its deadline has passed, or if it cannot continue after a restore. */
  #failIfOver(isOverdue = this.#elapsedMs() >= this.#timeoutMs): void {
    const { id } = this.#context.cluster;
    if (this.#ambiguous > 0 && this.#clusterId !== undefined && this.#clusterId !== id) {
      this.fail('CLUSTER_MISMATCH', `Cluster ${this.#clusterId} was replaced by ${id}`);
    } else if (isOverdue) {
      const { text, outageCode } = this.#failover;
      const where = this.#awaitsToken ? ': the token function did not return' : '';
      this.fail(
        outageCode ?? 'DEADLINE_EXCEEDED',
        `Timed out after ${this.#timeoutMs} ms${where}${text && `; ${text}`}`,
      );
    }
  }

  /** Enforces the deadline. After a suspend, a response that is waiting is read first. */
  #watch(): void {
    const leftMs = this.#timeoutMs - this.#elapsedMs();
    const isSuspended = leftMs <= -LATE_MS && !this.#wasLate;
    this.#wasLate ||= isSuspended;
    this.#failIfOver(leftMs <= 0 && !isSuspended);
    if (this.#isSettled) return;
    const waitMs = isSuspended ? LATE_MS : Math.ceil(Math.min(leftMs, CHECK_INTERVAL_MS));
    this.#timer = setTimeout(() => this.#watch(), waitMs);
  }

  async #run(): Promise<void> {
    const failover = this.#failover;
    // Before the limiter, so that a function that hangs holds no slot.
    if (!(await this.#fetchToken()) || this.#isSettled) return;
    await this.#limiter.acquire(this, this.operations);
    this.#failIfOver();
    for (let attempt = 1, isTokenRenewed = false; !this.#isSettled; attempt++) {
      const endpoint = failover.next();
      const commits = this.#context.turns?.commits ?? 0;
      const failure = await this.#attempt(endpoint, attempt);
      if (failure === undefined || this.#isSettled) return;
      const mayWait = failure.code === 'QUORUM_UNAVAILABLE' || failure.isUnready;
      const delayMs =
        failover.delayMs(endpoint, failure, this.#timeoutMs - this.#elapsedMs(), this.#rpc.queuedMs) ??
        (mayWait && this.#attemptAt(endpoint) !== undefined ? EARLIER_ATTEMPT_MS : undefined) ??
        this.#ambiguousDelayMs(failure, attempt);
      if (delayMs === undefined) {
        const refused = this.#token;
        const mayRenew: boolean = !isTokenRenewed && failover.conclude(failure).code === 'UNAUTHENTICATED';
        isTokenRenewed = true;
        if (!mayRenew || !(await this.#fetchToken()) || this.#token === refused) this.#giveUp(failure, '');
        continue;
      }
      if (this.#rpc.queuedMs && failure.code === 'RESOURCE_EXHAUSTED') await this.#awaitTurn(delayMs, commits);
      else if (delayMs > 0) {
        const limitMs = this.#context.endpoints.hasResponded ? this.#timeoutMs : this.#connectRetryMs;
        const isTooLate = this.#elapsedMs() + delayMs >= limitMs && this.#inFlight.size === 0;
        if (isTooLate) return this.#giveUp(failure, ' (no time left to retry)');
        await this.#sleep(delayMs);
      }
      await this.#fetchToken();
    }
  }

  /** Only a retry reveals the outcome of a write that may have been applied, so it outlasts a node's refusals. */
  #ambiguousDelayMs(failure: Failure, attempt: number): number | undefined {
    const isRefusedByNode =
      failure.isFromNode || failure.isUnready || this.#failover.outageCode === 'QUORUM_UNAVAILABLE';
    if (this.#ambiguous === 0 || !isRefusedByNode || !isTransient(this.#failover.conclude(failure).code))
      return undefined;
    return retryDelayMs({ code: 'UNAVAILABLE', retryAfterMs: 0, leaderAddress: '' }, attempt, Math.random);
  }

  /** The earliest attempt that is in flight at an endpoint. */
  #attemptAt(endpoint: Endpoint): Exchange | undefined {
    return [...this.#inFlight.keys()].find((exchange) => exchange.endpoint === endpoint);
  }

  #sleep(delayMs: number): Promise<unknown> {
    return new Promise((resolve) => (this.#backoff = setTimeout(resolve, delayMs)));
  }

  /** The node has not admitted the transaction yet. Only the deadline ends this wait with an error. */
  async #awaitTurn(delayMs: number, commits: number): Promise<void> {
    const { turns } = this.#context;
    const ahead = this.#isInLine ? undefined : turns?.join(this.#rpc.key, this.promise);
    this.#isInLine = true;
    await (ahead ?? Promise.race([this.#sleep(delayMs), ...(turns ? [turns.afterCommit(commits, this.promise)] : [])]));
    clearTimeout(this.#backoff);
  }

  /** Gets the token for the next attempt. Returns false if the call has settled. */
  async #fetchToken(): Promise<boolean> {
    this.#awaitsToken = this.#context.options.token !== undefined;
    try {
      this.#token = await this.#context.options.token?.();
    } catch (error) {
      const { code, message, cause } = error as NoriError;
      this.fail(code, message, {}, cause);
    }
    this.#awaitsToken = false;
    return !this.#isSettled;
  }

  #giveUp(last: Failure, note: string): void {
    const { code, message, current, retryAfterMs, writeIndex, interrupt } = this.#failover.conclude(last);
    if (interrupt === undefined || this.#ambiguous > 0) {
      this.#isEndpointWrong = last.isRefusal === true;
      this.fail(code, message + note, {
        ...(current && { current }),
        ...(retryAfterMs && { retryAfterMs }),
        writeIndex,
      });
      return;
    }
    this.#end();
    this.#reject(interrupt);
  }

  /** Resolves when the attempt has failed or stalled, and with undefined if the call has settled. */
  #attempt(endpoint: Endpoint, attempt: number): Promise<Failure | undefined> {
    const failover = this.#failover;
    const startedMs = this.#elapsedMs();
    const timeLeftMs = (): number => this.#timeoutMs - this.#elapsedMs();
    const exchange = new Exchange(this.#context, endpoint, { token: this.#token, bytes: this.bytes, timeLeftMs });
    return new Promise((resolve) => {
      const report = (failure: Failure): void => {
        failover.record(endpoint, failure, this.#elapsedMs() - startedMs);
        resolve(failure);
      };
      const detector = new StallDetector(exchange, failover.stalls, failover.untried, report, this.#rpc.queuedMs);
      this.#inFlight.set(exchange, detector);
      void this.#send(exchange, new Handshake(exchange, this.#limiter)).then((result) => {
        const isAborted = exchange.isAborted;
        // A copy has overtaken an attempt at the same endpoint, whose watches may be on the same node as that.
        if (attempt > 1 && result instanceof Uint8Array && this.#attemptAt(endpoint) !== exchange) {
          for (const stream of endpoint.watches) stream.leaveFrozen();
        }
        detector.stop();
        exchange.abort();
        this.#inFlight.delete(exchange);
        if (result === undefined || isAborted) resolve(undefined);
        else if (result instanceof Uint8Array) this.#succeed(endpoint, result);
        else {
          report(result);
          // The result may be the late response to a stalled attempt, which the loop no longer waits for.
          const endsWait = result.code === 'QUORUM_UNAVAILABLE' && this.#inFlight.size === 0 && failover.isHopeless;
          if ((endsWait && this.#ambiguous === 0) || isDefinitive(result.code)) this.#giveUp(result, '');
        }
      });
    });
  }

  /** Returns undefined if the call has settled instead. */
  async #send(exchange: Exchange, handshake: Handshake): Promise<Uint8Array | Failure | undefined> {
    const { method, request, key } = this.#rpc;
    const isWrite = typeof request === 'function';
    const unready = this.#failover.needsReadyNode ? await exchange.checkReady() : undefined;
    const refusal = unready ?? (await handshake.prepare(key, isWrite || method === 'Txn'));
    this.#failIfOver();
    if (this.#isSettled || exchange.isAborted) return undefined;
    if (refusal !== undefined) return refusal;
    const body = isWrite ? request(this.#identify()) : 'encode' in request ? request.encode() : request;
    const sentMs = performance.now();
    const reply = await exchange.kv(exchange.endpoint, method, body, this.#traceparent);
    if (isWrite && isNotApplied(reply.result)) this.#ambiguous--;
    if ((reply.result as Failure).code === 'QUORUM_UNAVAILABLE')
      exchange.discardConnections(performance.now() - sentMs);
    return handshake.verify(reply);
  }

  /** Returns the idempotency key for this attempt. From here on the write may be applied. */
  #identify(): Identity {
    const { identity, cluster } = this.#context;
    const nowMs = this.#elapsedMs();
    const isRetry = this.#sequence > 0;
    if (!isRetry) {
      this.#sequence = identity.next();
      for (let at = 1; at < this.operations; at++) identity.next();
      this.#firstSentMs = nowMs;
    }
    this.#ambiguous++;
    this.#clusterId = cluster.id;
    const ageMs = isRetry ? Math.max(1, Math.ceil(nowMs - this.#firstSentMs)) : 0;
    return { clientId: identity.clientId, sequence: this.#sequence, floor: identity.floor, ageMs };
  }

  #succeed(endpoint: Endpoint, result: Uint8Array): void {
    endpoint.isAvoided = false;
    this.#context.copies.earn();
    try {
      this.#resolve(this.#rpc.decode(result));
      this.#end();
    } catch (error) {
      this.fail(this.#ambiguous > 0 ? 'OUTCOME_UNKNOWN' : 'INTERNAL', errorText(error), {}, error);
    }
  }
}
