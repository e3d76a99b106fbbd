import { AbortRegistry } from './abort-registry.js';
import { NoriError } from './errors.js';
import { FunctionGuard } from './function-guard.js';
import { WatchStarts } from './watch-starts.js';

/** Lets locks hold back the wall clock of a node in this process, which the client shares (docs/rules.md, 17). */
export interface TimeHolds {
  /** Keeps the clock from passing `atMs`, until the returned function is called. */
  add(atMs: number): () => void;
  /** How far the clock is behind the system's. */
  lagMs(): number;
}

/** The clocks, timers and randomness of a runtime. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number;
  /** Unix milliseconds. */
  wallNow(): number;
  /** Starts a timer that keeps the process alive unless `unref` is set, and returns a function that stops it. */
  after(delayMs: number, callback: () => void, options?: { readonly unref: boolean }): () => void;
  /** Returns a number in [0, 1), for jitter. */
  readonly random: () => number;
  readonly timeHolds?: TimeHolds | undefined;
}

/** What outlives a call: a watch, a wait or a lock. It ends when its signal is aborted or the client closes. */
type Stop = (error: NoriError) => void;

export const cancelled = (what: string, cause: unknown): NoriError =>
  new NoriError('CANCELLED', `The ${what} was cancelled`, {}, { cause });

/** The lifetime of a client, and what its watches, locks and live maps need from the runtime. */
export class ClientScope {
  readonly clock: Clock;
  /** The client's default deadline. */
  readonly timeoutMs: number;
  /** Reports a problem that fails no call. */
  readonly warn: (message: string) => void;
  readonly guard = new FunctionGuard();
  readonly watchStarts: WatchStarts = new WatchStarts(this);
  /** The key or range on which a `transact` call has last conflicted. */
  latestConflict: { readonly contended: Uint8Array | undefined; readonly atMs: number } | undefined;
  readonly #members = new Set<Stop>();
  readonly #aborts = new AbortRegistry<(reason: unknown) => void>((abort, reason) => abort(reason));
  readonly #cleanups = new Set<Promise<void>>();
  #isClosed = false;

  constructor(clock: Clock, timeoutMs: number, warn: (message: string) => void) {
    this.clock = clock;
    this.timeoutMs = timeoutMs;
    this.warn = warn;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Calls `stop` with `CANCELLED` when the signal is aborted, and with `CLIENT_CLOSED` when the client closes. Returns
   * a function that unsubscribes.
   *
   * @param what the subject of the error message
   * @throws NoriError one of these, if it has already happened
   */
  join(what: string, signal: AbortSignal | undefined, stop: Stop): () => void {
    if (this.#isClosed) throw new NoriError('CLIENT_CLOSED', 'The client is closed');
    if (signal?.aborted) throw cancelled(what, signal.reason);
    const abort = (reason: unknown): void => stop(cancelled(what, reason));
    this.#members.add(stop);
    if (signal !== undefined) this.#aborts.add(signal, abort);
    return () => {
      this.#members.delete(stop);
      if (signal !== undefined) this.#aborts.remove(signal, abort);
    };
  }

  /** Keeps the client's connections open for a brief request that frees something on the nodes. */
  finishBeforeClose(cleanup: Promise<void>): Promise<void> {
    this.#cleanups.add(cleanup);
    return cleanup.finally(() => this.#cleanups.delete(cleanup));
  }

  /** Resolves when those requests have ended. Undefined if there are none. */
  get cleanups(): Promise<unknown> | undefined {
    return this.#cleanups.size > 0 ? Promise.all(this.#cleanups) : undefined;
  }

  close(): void {
    this.#isClosed = true;
    const error = new NoriError('CLIENT_CLOSED', 'The client was closed');
    for (const stop of this.#members) stop(error);
  }
}
