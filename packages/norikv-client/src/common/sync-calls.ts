import type { ClientScope } from './client-scope.js';
import { NoriError } from './errors.js';

type Settle = (error?: NoriError) => void;

/**
 * The pending `sync` calls of a live map. A watch that was reopened before a call may lack that caller's write. So a
 * call waits for the next reopening, which it shares with all that arrive until then. One runs at a time, so that a
 * steady flow of calls cannot keep each from finishing.
 */
export class SyncCalls {
  readonly #scope: ClientScope;
  #waiting = new Set<Settle>();
  /** The calls of the reopening that is not synced yet. */
  #started: Set<Settle> | undefined;
  #error: NoriError | undefined;

  constructor(scope: ClientScope) {
    this.#scope = scope;
  }

  add(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const calls = this.#waiting;
    return new Promise((resolve, reject) => {
      if (this.#error !== undefined) throw this.#error;
      const settle: Settle = (error) => {
        calls.delete(settle);
        leave();
        stopTimer();
        if (error === undefined) resolve();
        else reject(error);
      };
      const leave = this.#scope.join('sync', signal, settle);
      const stopTimer = this.#scope.clock.after(timeoutMs, () =>
        settle(new NoriError('DEADLINE_EXCEEDED', `The live map did not sync in ${timeoutMs} ms. Check norikv status`)),
      );
      calls.add(settle);
    });
  }

  /** Returns whether the map must reopen its watch now. */
  start(): boolean {
    if (this.#started !== undefined || this.#waiting.size === 0) return false;
    this.#started = this.#waiting;
    this.#waiting = new Set();
    return true;
  }

  resolveStarted(): void {
    for (const settle of this.#started ?? []) settle();
    this.#started = undefined;
  }

  /** Fails the pending calls and all later ones. */
  end(error: NoriError): void {
    this.#error ??= error;
    for (const settle of [...(this.#started ?? []), ...this.#waiting]) settle(error);
  }
}
