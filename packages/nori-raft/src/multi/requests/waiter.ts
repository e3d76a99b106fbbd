// Pending requests, each with a deadline and an optional AbortSignal.
import type { RaftError } from '../../errors.js';
import { none } from '../../short-list.js';
import type { ProposalTimeline } from './timelines.js';

/** Timeout and cancellation of a request. */
export interface CallOptions {
  /** Default: `timeoutMs` of MultiRaft. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** Polyfilled signals have no `reason`. */
const reasonOf = (signal: AbortSignal): unknown =>
  signal.reason ?? new DOMException('This operation was aborted', 'AbortError');

/** A pending request, which is settled once. */
export interface Waiting<T> {
  readonly deadlineMs: number;
  readonly settled: boolean;
  /** The proposal was appended, so it may be applied even if the caller stops waiting. */
  sent: boolean;
  /** See {@link ProposalTimeline}. */
  readonly timeline?: ProposalTimeline | undefined;
  resolve(value: T): void;
  reject(error: unknown): void;
}

/**
 * The pending requests of one signal. They share a listener, because adding one takes time for each that the signal
 * already has.
 */
class SignalWaiters {
  static readonly #bySignal = new WeakMap<AbortSignal, SignalWaiters>();
  readonly #signal: AbortSignal;
  readonly #waiters = new Set<{ abort(reason: unknown): void }>();

  private constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  static of(signal: AbortSignal): SignalWaiters {
    let waiters = SignalWaiters.#bySignal.get(signal);
    if (waiters === undefined) SignalWaiters.#bySignal.set(signal, (waiters = new SignalWaiters(signal)));
    return waiters;
  }

  add(waiter: { abort(reason: unknown): void }): void {
    if (this.#waiters.size === 0) this.#signal.addEventListener('abort', this.#onAbort, { once: true });
    this.#waiters.add(waiter);
  }

  delete(waiter: { abort(reason: unknown): void }): void {
    this.#waiters.delete(waiter);
    if (this.#waiters.size === 0) this.#signal.removeEventListener('abort', this.#onAbort);
  }

  readonly #onAbort = (): void => {
    for (const waiter of this.#waiters) waiter.abort(reasonOf(this.#signal));
  };
}

/** A pending request that settles a promise. */
export class Waiter<T> implements Waiting<T> {
  readonly deadlineMs: number;
  settled = false;
  sent = false;
  readonly #resolve: (value: T) => void;
  readonly #reject: (error: unknown) => void;
  #sharing: SignalWaiters | undefined;
  #onAbort: ((waiter: Waiter<T>, reason: unknown) => void) | undefined;

  private constructor(
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
    deadlineMs: number,
    signal: AbortSignal | undefined,
    onAbort: (waiter: Waiter<T>, reason: unknown) => void,
  ) {
    this.#resolve = resolve;
    this.#reject = reject;
    this.deadlineMs = deadlineMs;
    if (signal !== undefined) {
      this.#onAbort = onAbort;
      this.#sharing = SignalWaiters.of(signal);
      this.#sharing.add(this);
    }
  }

  /**
   * Creates a promise and passes its waiter to `start`.
   * @param onAbort called if the signal fires first; it must settle the waiter
   */
  static promise<T>(
    deadlineMs: number,
    signal: AbortSignal | undefined,
    onAbort: (waiter: Waiter<T>, reason: unknown) => void,
    start: (waiter: Waiter<T>) => void,
  ): Promise<T> {
    if (signal?.aborted === true) return Promise.reject(reasonOf(signal));
    return new Promise((resolve, reject) => start(new Waiter(resolve, reject, deadlineMs, signal, onAbort)));
  }

  resolve(value: T): void {
    if (this.#settle()) this.#resolve(value);
  }

  reject(error: unknown): void {
    if (this.#settle()) this.#reject(error);
  }

  /** Called when the signal fires. */
  abort(reason: unknown): void {
    this.#onAbort!(this, reason);
  }

  #settle(): boolean {
    if (this.settled) return false;
    this.settled = true;
    this.#sharing?.delete(this);
    return true;
  }
}

interface Listed {
  readonly waiter: Waiting<never> | Waiting<unknown>;
}

/** The requests that are still pending at `nowMs`, in order. Returns `list` itself if all are. */
export function unexpired<T extends Listed>(list: readonly T[], nowMs: number): readonly T[] {
  const isInTime = ({ waiter }: T) => !waiter.settled && waiter.deadlineMs > nowMs;
  if (list.every(isInTime)) return list;
  const kept = list.filter(isInTime);
  return kept.length === 0 ? none() : kept;
}

/**
 * Rejects the requests that are past their deadline. A callback may add a request synchronously, so replace the list by
 * {@link unexpired} first.
 */
export function rejectExpired<T extends Listed>(list: readonly T[], nowMs: number, error: () => RaftError): void {
  for (const { waiter } of list) if (waiter.deadlineMs <= nowMs) (waiter as Waiting<unknown>).reject(error());
}
