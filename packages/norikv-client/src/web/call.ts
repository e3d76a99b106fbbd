import { LIMITS } from 'norikv-protocol';
import { toConsistency } from '../common/checks.js';
import {
  type Attempt,
  errorText,
  keepAttempt,
  NoriError,
  type NoriErrorCode,
  type NoriErrorDetails,
} from '../common/errors.js';
import { isDefinitive, retryDelayMs } from '../common/retry.js';
import { WriteIdentity } from '../common/write-identity.js';
import { type Endpoint, Endpoints } from './endpoints.js';
import { getRequest, type Identity } from './messages.js';
import type { ResolvedOptions } from './options.js';
import { RequestLimiter } from './request-limiter.js';
import { type Failure, noResponse, readResponse } from './response.js';

/** The part of a {@link Call} that the client uses. */
export type PendingCall = Pick<Call<unknown>, 'fail' | 'isAbandoned' | 'release'>;

/** State shared by all calls of a client. */
export class CallContext {
  readonly options: ResolvedOptions;
  readonly endpoints: Endpoints;
  /** In creation order. */
  readonly pending = new Set<PendingCall>();
  #identity: WriteIdentity | undefined;

  constructor(options: ResolvedOptions) {
    this.options = options;
    this.endpoints = new Endpoints(options.endpoints);
  }

  /**
   * Adds a call, and releases the oldest if it is long overdue. An edge runtime stops the timers of a cancelled
   * request, and its write would otherwise hold back the floor forever.
   */
  add(call: PendingCall): void {
    const [oldest] = this.pending;
    if (oldest?.isAbandoned) oldest.release();
    this.pending.add(call);
  }

  /** Created on the first write, because edge runtimes forbid random numbers while a module loads. */
  get identity(): WriteIdentity {
    this.#identity ??= new WriteIdentity();
    return this.#identity;
  }
}

/** The RPC that a call performs. */
export interface Rpc<Result> {
  readonly method: 'Get' | 'Put' | 'Delete' | 'Scan';
  /** For a read: the encoded request. */
  readonly read?: Uint8Array<ArrayBuffer>;
  /** For a write: encodes the request of one attempt. */
  readonly write?: (identity: Identity) => Uint8Array<ArrayBuffer>;
  /** For a write: its key. */
  readonly key?: Uint8Array;
  readonly decode: (result: Uint8Array) => Result;
}

/**
 * A read that tests whether an endpoint is reachable. Its key extends the written key, so the same grant covers it, and
 * it is unlikely to have a value.
 */
const probeFor = (key: Uint8Array): Uint8Array<ArrayBuffer> => {
  const longer = new Uint8Array(Math.min(key.length + 1, LIMITS.keyBytesMax));
  longer.set(key);
  return getRequest(longer, toConsistency('stale'), 0);
};
/** The longest timer, so that a page notices a missed deadline soon after it resumes. */
const CHECK_INTERVAL_MS = 1_000;
/** A timer this late means that the page was suspended. A waiting response is then read first. */
const LATE_MS = 100;
const ABANDONED_AFTER_MS = 10_000;
/** Whether this attempt of a write was definitely not applied. After `COMMIT_TIMEOUT` it may still commit. */
const isNotApplied = ({ code, isFromNode, isRefusal, mayBeForwarded, isHandshake }: Failure): boolean =>
  isFromNode === true
    ? code !== 'COMMIT_TIMEOUT'
    : isHandshake === true || (isRefusal === true && mayBeForwarded !== true);

const NO_TIME_LEFT = '(no time left to retry)';

/** Returns a function that gives the milliseconds elapsed since this call, including time spent suspended. */
const stopwatch = (): (() => number) => {
  const [monotonicMs, wallMs] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallMs);
};

/**
 * One operation of the web client, from submission to its result.
 *
 * 1. Route. Use the client's current endpoint. Any node forwards the request to the leader.
 * 2. Probe. Before a write to an endpoint that is not known to be reachable, send a read. A failed `fetch` does not
 *    reveal whether it was sent, so a blocked origin would otherwise look like an unknown outcome.
 * 3. Send one unary request, with a share of the remaining time that leaves some for the untried endpoints. There is no
 *    batching; {@link RequestLimiter} bounds the concurrency.
 * 4. Retry. After a retryable failure, move to the next endpoint, and back off once all have been tried. A refused
 *    token is fetched once more, and the request is retried if it has changed.
 *
 * Invariants:
 *
 * - The promise settles exactly once and by the deadline. Elapsed time is the larger of the monotonic and the wall
 *   clock, because the monotonic clock may stop while the page or machine is suspended.
 * - Every attempt of a write carries the same client ID and sequence, and its age, so it is applied at most once.
 * - A write that may have been applied fails with `OUTCOME_UNKNOWN`, unless a node returns its definitive outcome.
 */
export class Call<Result> {
  readonly promise: Promise<Result>;
  #resolve!: (result: Result) => void;
  #reject!: (error: NoriError) => void;
  readonly #context: CallContext;
  readonly #rpc: Rpc<Result>;
  readonly #timeoutMs: number;
  readonly #connectRetryMs: number;
  readonly #elapsedMs = stopwatch();
  readonly #limiter = RequestLimiter.shared();
  readonly #attempts: Attempt[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #request: { readonly aborter: AbortController; readonly untilMs: number } | undefined;
  #isSettled = false;
  #wasLate = false;
  /** 0 until the write is first sent. */
  #sequence = 0;
  #firstSentMs = 0;
  /** The write may have been applied. */
  #isAmbiguous = false;
  #token: string | undefined;
  #awaitsToken = false;
  /** A node's first `UNAUTHENTICATED` response. */
  #refusal: Failure | undefined;
  /** Consecutive attempts whose TLS handshake failed. */
  #failedHandshakes = 0;

  /** @param timeoutMs the caller's timeout for this operation, if any */
  constructor(context: CallContext, rpc: Rpc<Result>, timeoutMs: number | undefined) {
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#context = context;
    this.#rpc = rpc;
    this.#timeoutMs = timeoutMs ?? context.options.timeoutMs;
    this.#connectRetryMs = timeoutMs ?? context.options.connectRetryMs;
    context.add(this);
    this.#watch();
    void this.#run();
  }

  /** Fails the call unless it has settled. A write that may have been applied gets `OUTCOME_UNKNOWN`. */
  fail(code: NoriErrorCode, message: string, details: Partial<NoriErrorDetails> = {}, cause?: unknown): void {
    if (this.#isSettled) return;
    const isUnknown = this.#isAmbiguous && !isDefinitive(code);
    this.#end();
    this.#reject(
      new NoriError(
        isUnknown ? 'OUTCOME_UNKNOWN' : code,
        isUnknown ? `The write may or may not have been applied. ${code}: ${message}` : message,
        { attempts: this.#attempts, ...details },
        cause === undefined ? {} : { cause },
      ),
    );
  }

  /** The deadline passed long ago, so the call's timer no longer runs. */
  get isAbandoned(): boolean {
    return this.#elapsedMs() > this.#timeoutMs + ABANDONED_AFTER_MS;
  }

  /** Removes the call from the pending set and resolves its sequence. It must not be sent again. */
  release(): void {
    if (!this.#context.pending.delete(this)) return;
    if (this.#sequence > 0) this.#context.identity.resolve(this.#sequence);
  }

  #end(): void {
    this.#isSettled = true;
    this.release();
    clearTimeout(this.#timer);
    this.#request?.aborter.abort();
  }

  #timeOut(): void {
    const last = this.#attempts.at(-1);
    const before = last === undefined ? '' : `; previous attempt: ${last.code}: ${last.message}`;
    const where = this.#awaitsToken ? ': the token function did not return' : '';
    this.fail('DEADLINE_EXCEEDED', `Timed out after ${this.#timeoutMs} ms${where}${before}`);
  }

  /** Enforces the deadlines of the call and of the current attempt, then schedules the next check. */
  #watch(): void {
    const elapsedMs = this.#elapsedMs();
    let dueMs = Math.min(this.#timeoutMs, this.#request?.untilMs ?? this.#timeoutMs);
    if (elapsedMs >= this.#timeoutMs) {
      if (this.#wasLate || elapsedMs < this.#timeoutMs + LATE_MS) {
        this.#timeOut();
        return;
      }
      this.#wasLate = true;
      dueMs = elapsedMs + LATE_MS;
    } else if (elapsedMs >= dueMs) {
      this.#request?.aborter.abort();
      dueMs = this.#timeoutMs;
    }
    const waitMs = Math.ceil(Math.min(dueMs - elapsedMs, CHECK_INTERVAL_MS));
    this.#timer = setTimeout(() => this.#watch(), waitMs);
  }

  async #run(): Promise<void> {
    const { endpoints, options } = this.#context;
    for (let failures = 1, isRefused = false; ; failures++) {
      // Before the limiter, so that a function that hangs holds no slot.
      if (options.token !== undefined && !(await this.#fetchToken(options.token, isRefused))) return;
      const endpoint = endpoints.current;
      const startedMs = this.#elapsedMs();
      await this.#limiter.acquire();
      const result = await this.#attempt(endpoint, failures).finally(() => this.#limiter.release());
      if (this.#isSettled) return;
      if (result instanceof Uint8Array) {
        this.#succeed(result);
        return;
      }
      const durationMs = Math.round(this.#elapsedMs() - startedMs);
      const { code, message } = result;
      const about = { node: '', address: endpoint.url, shard: -1, epoch: 0 };
      keepAttempt(this.#attempts, { ...about, startedMs: Date.now() - durationMs, durationMs, code, message });
      isRefused = code === 'UNAUTHENTICATED' && options.token !== undefined && this.#refusal === undefined;
      if (isRefused) {
        this.#refusal = result;
        continue;
      }
      const delayMs = this.#delayMs(result, endpoint, failures);
      const { current, retryAfterMs } = result;
      const details = { ...(current && { current }), ...(retryAfterMs && { retryAfterMs }) };
      if (delayMs === undefined) {
        this.fail(code, message, details);
        return;
      }
      // A delay of 0 means that another endpoint has not been tried yet.
      const limitMs = endpoints.hasResponded || delayMs === 0 ? this.#timeoutMs : this.#connectRetryMs;
      if (this.#elapsedMs() + delayMs >= limitMs) {
        this.fail(code, `${message} ${NO_TIME_LEFT}`, details);
        return;
      }
      if (delayMs > 0) await new Promise((resolve) => setTimeout(resolve, delayMs));
      if (this.#isSettled) return;
    }
  }

  /**
   * Gets the token for the next attempt. Returns false if the call has settled.
   *
   * @param isRefused a node has just refused the previous token, so only another one is worth sending
   */
  async #fetchToken(source: () => Promise<string>, isRefused: boolean): Promise<boolean> {
    const before = this.#token;
    this.#awaitsToken = true;
    try {
      this.#token = await source();
      if (isRefused && this.#token === before) this.fail('UNAUTHENTICATED', this.#refusal!.message);
    } catch (error) {
      const { code, message, cause } = error as NoriError;
      this.fail(code, message, {}, cause);
    }
    this.#awaitsToken = false;
    return !this.#isSettled;
  }

  #succeed(result: Uint8Array): void {
    let decoded: Result;
    try {
      decoded = this.#rpc.decode(result);
    } catch (error) {
      this.fail('INTERNAL', errorText(error), {}, error);
      return;
    }
    this.#end();
    this.#resolve(decoded);
  }

  /** Returns the delay before the next attempt, or undefined if there is none. */
  #delayMs(failure: Failure, endpoint: Endpoint, failures: number): number | undefined {
    const { endpoints } = this.#context;
    const { retryAfterMs = 0 } = failure;
    this.#failedHandshakes = failure.isHandshake ? this.#failedHandshakes + 1 : 0;
    if (this.#failedHandshakes >= endpoints.count) return undefined;
    // Another endpoint may respond in time, and finding the leader is the nodes' job.
    const code = ['DEADLINE_EXCEEDED', 'NOT_LEADER'].includes(failure.code) ? 'UNAVAILABLE' : failure.code;
    const rounds = Math.ceil(failures / endpoints.count);
    const delayMs = retryDelayMs({ code, retryAfterMs, leaderAddress: '' }, rounds, Math.random);
    // This node may be partitioned from the others.
    if (code === 'QUORUM_UNAVAILABLE') endpoints.failOver(endpoint);
    if (delayMs === undefined || code === 'RESOURCE_EXHAUSTED') return delayMs;
    endpoints.failOver(endpoint);
    if (failures % endpoints.count !== 0) return 0;
    return failure.isRefusal ? undefined : delayMs;
  }

  async #attempt(endpoint: Endpoint, failures: number): Promise<Uint8Array | Failure> {
    const { method, read, write, key } = this.#rpc;
    if (write === undefined) return this.#send(endpoint, method, () => read!, failures);
    if (!endpoint.isReached) {
      const result = await this.#send(endpoint, 'Get', () => probeFor(key!), failures);
      // After a denial the write is still sent, so that the error describes it and not the probe.
      if (!(result instanceof Uint8Array || result.code === 'PERMISSION_DENIED') || this.#isSettled) return result;
    }
    const wasAmbiguous = this.#isAmbiguous;
    const result = await this.#send(endpoint, method, () => write(this.#identify()), failures);
    if (!(result instanceof Uint8Array) && isNotApplied(result)) this.#isAmbiguous = wasAmbiguous;
    return result;
  }

  /** Returns the idempotency key for this attempt. From here on the write may be applied. */
  #identify(): Identity {
    const { identity } = this.#context;
    const nowMs = this.#elapsedMs();
    const isRetry = this.#sequence > 0;
    if (!isRetry) {
      this.#sequence = identity.next();
      this.#firstSentMs = nowMs;
    }
    this.#isAmbiguous = true;
    const ageMs = isRetry ? Math.max(1, Math.ceil(nowMs - this.#firstSentMs)) : 0;
    return { clientId: identity.clientId, sequence: this.#sequence, floor: identity.floor, ageMs };
  }

  /** Sends one request. Its timeout leaves time for the endpoints that have not been tried. */
  async #send(
    endpoint: Endpoint,
    method: string,
    message: () => Uint8Array<ArrayBuffer>,
    failures: number,
  ): Promise<Uint8Array | Failure> {
    const { endpoints, options } = this.#context;
    const aborter = new AbortController();
    try {
      const nowMs = this.#elapsedMs();
      if (nowMs >= this.#timeoutMs) this.#timeOut();
      if (this.#isSettled) return { code: 'DEADLINE_EXCEEDED', message: 'Not sent' };
      const leftMs = (this.#timeoutMs - nowMs) / Math.max(1, endpoints.count - failures + 1);
      this.#request = { aborter, untilMs: nowMs + leftMs };
      const response = await options.fetch(`${endpoint.url}/norikv.v1.Kv/${method}`, {
        method: 'POST',
        headers: {
          'content-type': 'application/proto',
          'connect-timeout-ms': String(Math.max(1, Math.ceil(leftMs))),
          ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
        },
        body: message(),
        signal: aborter.signal,
      });
      const result = await readResponse(endpoint.url, response);
      endpoints.reached(endpoint);
      return result;
    } catch (error) {
      const failure = noResponse(endpoint.url, aborter.signal.aborted ? 'timed out' : error, endpoint.isReached);
      // An abort by the caller does not mean that the endpoint is unreachable.
      if (!this.#isSettled) endpoint.isReached = false;
      return failure;
    } finally {
      this.#request = undefined;
    }
  }
}
