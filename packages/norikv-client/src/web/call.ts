// One operation, from the call until its caller is told: attempts, one endpoint after the other, until one succeeds or the time is up.
//
// Time is what either clock has advanced since the call: the monotonic one may stand still while a page or its machine sleeps, and a write that is
// repeated afterwards must say how old it is.
import { LIMITS } from 'norikv-protocol';
import { toConsistency } from '../checks.js';
import {
  type Attempt,
  errorText,
  keepAttempt,
  NoriError,
  type NoriErrorCode,
  type NoriErrorDetails,
} from '../errors.js';
import { isDefinitive, retryDelayMs } from '../retry.js';
import { WriteIdentity } from '../write-identity.js';
import { type Failure, noAnswer, readAnswer } from './answer.js';
import { type Endpoint, Endpoints } from './endpoints.js';
import { getRequest, type Identity } from './messages.js';
import type { ResolvedOptions } from './options.js';
import { Turns } from './turns.js';

/** What a client knows of its calls. */
export type PendingCall = Pick<Call<unknown>, 'fail' | 'isAbandoned' | 'letGo'>;

/** What all calls of a client share. */
export class CallContext {
  readonly options: ResolvedOptions;
  readonly endpoints: Endpoints;
  /** In the order in which they were made. */
  readonly pending = new Set<PendingCall>();
  #identity: WriteIdentity | undefined;

  constructor(options: ResolvedOptions) {
    this.options = options;
    this.endpoints = new Endpoints(options.endpoints);
  }

  /** Adds a call. The oldest one may be long overdue: edge functions stop all that belongs to a request that was cancelled. */
  add(call: PendingCall): void {
    const [oldest] = this.pending;
    if (oldest?.isAbandoned) oldest.letGo();
    this.pending.add(call);
  }

  /** Made with the first write: edge functions may not ask for random bytes while they are loaded. */
  get identity(): WriteIdentity {
    this.#identity ??= new WriteIdentity();
    return this.#identity;
  }
}

/** What is asked for. */
export interface Question<Answer> {
  readonly method: 'Get' | 'Put' | 'Delete' | 'Scan';
  /** The message of a read. */
  readonly read?: Uint8Array<ArrayBuffer>;
  /** The message of a write. */
  readonly write?: (identity: Identity) => Uint8Array<ArrayBuffer>;
  readonly decode: (answer: Uint8Array) => Answer;
}

/** Asks for nothing that matters: any answer will do. */
const HARMLESS = getRequest(new Uint8Array(LIMITS.keyBytesMin), toConsistency('stale'), 0);
/** After so long at most, a page that has slept finds out. */
const CHECK_INTERVAL_MS = 1_000;
/** A timer this late means that the program stood still: an answer may be there, and is read first. */
const LATE_MS = 100;
const ABANDONED_AFTER_MS = 10_000;
/** Whether this attempt of a write has certainly changed nothing. With `COMMIT_TIMEOUT` only a retry with the same sequence can tell. */
const isNotApplied = ({ code, isFromNode, isRefusal, mayBeForwarded }: Failure): boolean =>
  isFromNode === true ? code !== 'COMMIT_TIMEOUT' : isRefusal === true && mayBeForwarded !== true;

const NO_TIME_LEFT = '(no time is left for another attempt)';

/** Milliseconds since it was made, sleep included. */
const stopwatch = (): (() => number) => {
  const [monotonicMs, wallMs] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallMs);
};

/** Settles its promise by its deadline, whatever happens. */
export class Call<Answer> {
  readonly promise: Promise<Answer>;
  #resolve!: (answer: Answer) => void;
  #reject!: (error: NoriError) => void;
  readonly #context: CallContext;
  readonly #question: Question<Answer>;
  readonly #timeoutMs: number;
  readonly #patienceMs: number;
  readonly #elapsedMs = stopwatch();
  readonly #turns = Turns.shared();
  readonly #attempts: Attempt[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #request: { readonly aborter: AbortController; readonly untilMs: number } | undefined;
  #isOver = false;
  #wasLate = false;
  /** 0: the write was never sent. */
  #sequence = 0;
  #firstSentMs = 0;
  /** The write may have been carried out. */
  #isInDoubt = false;

  /** @param timeoutMs if the caller gave one */
  constructor(context: CallContext, question: Question<Answer>, timeoutMs: number | undefined) {
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.#context = context;
    this.#question = question;
    this.#timeoutMs = timeoutMs ?? context.options.timeoutMs;
    this.#patienceMs = timeoutMs ?? context.options.patienceMs;
    context.add(this);
    this.#watch();
    void this.#run();
  }

  /** Ends it, unless it is over. A write that may have been carried out gets `OUTCOME_UNKNOWN`. */
  fail(code: NoriErrorCode, message: string, details: Partial<NoriErrorDetails> = {}, cause?: unknown): void {
    if (this.#isOver) return;
    const isUnknown = this.#isInDoubt && !isDefinitive(code);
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

  /** Its timer should have ended it long ago. */
  get isAbandoned(): boolean {
    return this.#elapsedMs() > this.#timeoutMs + ABANDONED_AFTER_MS;
  }

  /** Nothing will be sent for it any more. */
  letGo(): void {
    if (!this.#context.pending.delete(this)) return;
    if (this.#sequence > 0) this.#context.identity.resolve(this.#sequence);
  }

  #end(): void {
    this.#isOver = true;
    this.letGo();
    clearTimeout(this.#timer);
    this.#request?.aborter.abort();
  }

  #timeOut(): void {
    const last = this.#attempts.at(-1);
    const before = last === undefined ? '' : `; before that ${last.code}: ${last.message}`;
    this.fail('DEADLINE_EXCEEDED', `Timed out after ${this.#timeoutMs} ms${before}`);
  }

  /** Ends what has taken too long, and looks again later. */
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
    const { endpoints } = this.#context;
    for (let failures = 1; ; failures++) {
      const endpoint = endpoints.current;
      const startedMs = this.#elapsedMs();
      await this.#turns.begin();
      const answer = await this.#attempt(endpoint, failures).finally(() => this.#turns.end());
      if (this.#isOver) return;
      if (answer instanceof Uint8Array) {
        this.#succeed(answer);
        return;
      }
      const durationMs = Math.round(this.#elapsedMs() - startedMs);
      const { code, message } = answer;
      const about = { node: '', address: endpoint.url, shard: -1, epoch: 0 };
      keepAttempt(this.#attempts, { ...about, startedMs: Date.now() - durationMs, durationMs, code, message });
      const delayMs = this.#delayMs(answer, endpoint, failures);
      const { current, retryAfterMs } = answer;
      const details = { ...(current && { current }), ...(retryAfterMs && { retryAfterMs }) };
      if (delayMs === undefined) {
        this.fail(code, message, details);
        return;
      }
      // No delay: another endpoint has not been asked yet.
      const limitMs = endpoints.hasAnswered || delayMs === 0 ? this.#timeoutMs : this.#patienceMs;
      if (this.#elapsedMs() + delayMs >= limitMs) {
        this.fail(code, `${message} ${NO_TIME_LEFT}`, details);
        return;
      }
      if (delayMs > 0) await new Promise((resolve) => setTimeout(resolve, delayMs));
      if (this.#isOver) return;
    }
  }

  #succeed(answer: Uint8Array): void {
    let decoded: Answer;
    try {
      decoded = this.#question.decode(answer);
    } catch (error) {
      this.fail('INTERNAL', errorText(error), {}, error);
      return;
    }
    this.#end();
    this.#resolve(decoded);
  }

  /** How long to wait before the next attempt; undefined: there is none. */
  #delayMs(failure: Failure, endpoint: Endpoint, failures: number): number | undefined {
    const { endpoints } = this.#context;
    const { retryAfterMs = 0 } = failure;
    // What had not enough time there may have it elsewhere, and who leads a key is for nodes to find out.
    const code = ['DEADLINE_EXCEEDED', 'NOT_LEADER'].includes(failure.code) ? 'UNAVAILABLE' : failure.code;
    const rounds = Math.ceil(failures / endpoints.count);
    const delayMs = retryDelayMs({ code, retryAfterMs, leaderAddress: '' }, rounds, Math.random);
    // It may be cut off from the others.
    if (code === 'QUORUM_UNAVAILABLE') endpoints.leave(endpoint);
    if (delayMs === undefined || code === 'RESOURCE_EXHAUSTED') return delayMs;
    endpoints.leave(endpoint);
    if (failures % endpoints.count !== 0) return 0;
    return failure.isRefusal ? undefined : delayMs;
  }

  async #attempt(endpoint: Endpoint, failures: number): Promise<Uint8Array | Failure> {
    const { method, read, write } = this.#question;
    if (write === undefined) return this.#ask(endpoint, method, () => read!, failures);
    // When a request fails, a browser does not say whether it was sent: it was not if this page may not ask the node at all, or nobody is there.
    // So where nothing has been answered yet, or not lately, something harmless is asked first.
    if (!endpoint.isReached) {
      const answer = await this.#ask(endpoint, 'Get', () => HARMLESS, failures);
      if (!(answer instanceof Uint8Array) || this.#isOver) return answer;
    }
    const wasInDoubt = this.#isInDoubt;
    const answer = await this.#ask(endpoint, method, () => write(this.#identify()), failures);
    if (!(answer instanceof Uint8Array) && isNotApplied(answer)) this.#isInDoubt = wasInDoubt;
    return answer;
  }

  /** Who sends the write, for this attempt. From now on it may be carried out. */
  #identify(): Identity {
    const { identity } = this.#context;
    const nowMs = this.#elapsedMs();
    const isRepeated = this.#sequence > 0;
    if (!isRepeated) {
      this.#sequence = identity.next();
      this.#firstSentMs = nowMs;
    }
    this.#isInDoubt = true;
    const ageMs = isRepeated ? Math.max(1, Math.ceil(nowMs - this.#firstSentMs)) : 0;
    return { clientId: identity.clientId, sequence: this.#sequence, floor: identity.floor, ageMs };
  }

  /** Sends one request. An endpoint that does not answer leaves time for those not asked yet. */
  async #ask(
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
      if (this.#isOver) return { code: 'DEADLINE_EXCEEDED', message: 'Not sent' };
      const leftMs = (this.#timeoutMs - nowMs) / Math.max(1, endpoints.count - failures + 1);
      this.#request = { aborter, untilMs: nowMs + leftMs };
      const response = await options.fetch(`${endpoint.url}/norikv.v1.Kv/${method}`, {
        method: 'POST',
        headers: { 'content-type': 'application/proto', 'connect-timeout-ms': String(Math.max(1, Math.ceil(leftMs))) },
        body: message(),
        signal: aborter.signal,
      });
      const answer = await readAnswer(endpoint.url, response);
      endpoints.reached(endpoint);
      return answer;
    } catch (error) {
      const failure = noAnswer(endpoint.url, aborter.signal.aborted ? 'it took too long' : error, endpoint.isReached);
      // Whoever ends a call says nothing of the endpoint.
      if (!this.#isOver) endpoint.isReached = false;
      return failure;
    } finally {
      this.#request = undefined;
    }
  }
}
