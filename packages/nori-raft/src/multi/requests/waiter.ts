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

/** A pending request that settles a promise. */
export class Waiter<T> implements Waiting<T> {
  readonly deadlineMs: number;
  settled = false;
  sent = false;
  readonly #resolve: (value: T) => void;
  readonly #reject: (error: unknown) => void;
  #signal: AbortSignal | undefined;
  #onAbort: (() => void) | undefined;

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
      this.#signal = signal;
      this.#onAbort = () => onAbort(this, reasonOf(signal));
      signal.addEventListener('abort', this.#onAbort, { once: true });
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

  #settle(): boolean {
    if (this.settled) return false;
    this.settled = true;
    if (this.#signal !== undefined) this.#signal.removeEventListener('abort', this.#onAbort!);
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
