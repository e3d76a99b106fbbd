import { checkSignal, checkTimeout } from './checks.js';
import { NoriError } from './errors.js';
import type { OperationOptions } from './types.js';

/** What this class needs of the `ClientScope` that owns it. */
interface Scope {
  readonly clock: { now(): number; after(delayMs: number, callback: () => void): () => void };
  readonly timeoutMs: number;
  join(what: string, signal: AbortSignal | undefined, stop: (error: NoriError) => void): () => void;
}

/** A watch that waits for its starting position, or a write that waits for the watches before it. */
type Waiter = { readonly fail: (error: NoriError) => void } | { readonly send: () => void };

/**
 * Makes a client's writes wait for the watches that it has just opened.
 *
 * `watch` returns at once, but its starting position takes a round trip. A write that overtook that request would never
 * arrive, so a program that subscribes, submits a job and awaits the result would hang. Any write may cause a watched
 * change, so all of them wait. Watches and writes form one queue:
 *
 * 1. A watch leaves the queue when it has its position, or has failed.
 * 2. A write is sent when no watch is ahead of it. Writes keep their order.
 * 3. After half of its timeout, a write fails the watches ahead of it. A watch needs the leaders of all its Raft groups,
 *    and an outage of one group must not fail the writes of the others.
 */
export class WatchStarts {
  readonly #scope: Scope;
  /** In the order of the calls. The first is always a watch. */
  readonly #queue = new Set<Waiter>();

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  /** Whether a write must go through {@link hold}. */
  get isPending(): boolean {
    return this.#queue.size > 0;
  }

  /** @param fail ends the watch, which settles `started` */
  add(started: Promise<unknown>, fail: (error: NoriError) => void): void {
    const watch = { fail };
    const remove = (): void => this.#remove(watch);
    this.#queue.add(watch);
    started.then(remove, remove);
  }

  /** Calls `send` with the rest of the timeout, once the earlier watches have started. */
  async hold<Result>(
    { timeoutMs = this.#scope.timeoutMs, signal }: OperationOptions,
    send: (timeoutMs: number) => Promise<Result>,
  ): Promise<Result> {
    const { clock } = this.#scope;
    const wholeMs = checkTimeout(timeoutMs);
    const deadlineMs = clock.now() + wholeMs;
    return new Promise((resolve, reject) => {
      const end = (): void => {
        this.#queue.delete(write);
        leave();
        stopTimer();
      };
      const write = {
        send: (): void => {
          end();
          resolve((async () => send(Math.min(wholeMs, Math.max(1, Math.ceil(deadlineMs - clock.now())))))());
        },
      };
      const leave = this.#scope.join('write', checkSignal(signal), (error) => {
        end();
        reject(error);
      });
      const stopTimer = clock.after(wholeMs / 2, () => this.#failAheadOf(write));
      this.#queue.add(write);
    });
  }

  #failAheadOf(write: Waiter): void {
    const message =
      'The watch had not started when a later write of this client could wait no longer, so it might have missed ' +
      'that write. Check norikv status, and watch again with initial: true';
    for (const waiter of this.#queue) {
      if (waiter === write) return;
      if ('fail' in waiter) waiter.fail(new NoriError('DEADLINE_EXCEEDED', message));
    }
  }

  #remove(watch: Waiter): void {
    this.#queue.delete(watch);
    for (const waiter of this.#queue) {
      if ('fail' in waiter) return;
      waiter.send();
    }
  }
}
