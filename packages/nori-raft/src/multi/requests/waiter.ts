// Calls that wait for their outcome: with a deadline, an AbortSignal, and an end in any case.
import type { RaftError } from '../../errors.js';
import { none } from '../../short-list.js';
import type { ProposalTimeline } from './timelines.js';

/** How long a call may take, and who may end it. */
export interface CallOptions {
  /** Default: `timeoutMs` of MultiRaft. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** Signals of a polyfill know no reason. */
const reasonOf = (signal: AbortSignal): unknown =>
  signal.reason ?? new DOMException('This operation was aborted', 'AbortError');

/** Whoever waits, and can be told once. */
export interface Waiting<T> {
  readonly deadlineMs: number;
  /** Whether the call has been answered, one way or the other. */
  readonly settled: boolean;
  /** It may happen from now on, whether anybody waits for it or not. */
  sent: boolean;
  /** See {@link ProposalTimeline}. */
  readonly timeline?: ProposalTimeline | undefined;
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** One call that waits for a promise. */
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
   * Makes a promise and hands its waiter to `start`.
   * @param onAbort called when the signal fires before the answer; it must settle the waiter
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

/** A call in a list. */
interface Listed {
  readonly waiter: Waiting<never> | Waiting<unknown>;
}

/** Those that are still waited for at `nowMs`, in their order: the list itself if that is all of it. */
export function unexpired<T extends Listed>(list: readonly T[], nowMs: number): readonly T[] {
  const isInTime = ({ waiter }: T) => !waiter.settled && waiter.deadlineMs > nowMs;
  if (list.every(isInTime)) return list;
  const kept = list.filter(isInTime);
  return kept.length === 0 ? none() : kept;
}

/**
 * Rejects those that are past their deadline. Whoever is told may call again at once: put {@link inTime} in the place of the list
 * before.
 */
export function rejectExpired<T extends Listed>(list: readonly T[], nowMs: number, error: () => RaftError): void {
  for (const { waiter } of list) if (waiter.deadlineMs <= nowMs) (waiter as Waiting<unknown>).reject(error());
}
