import type { ClientScope } from './client-scope.js';
import { NoriError } from './errors.js';
import type { WatchBatch } from './watch-types.js';

/** A load that starts more often than this no longer counts as making progress. */
const STARTS_MAX = 3;

/**
 * Fails the first load of a live map when it makes no progress for the client's timeout. A large map may take longer.
 * The watch has its own deadline for the first batch.
 */
export class LoadDeadline {
  readonly #scope: ClientScope;
  readonly #fail: (error: NoriError) => void;
  #stopTimer: (() => void) | undefined;
  #starts = 0;
  #cause = 'its stream was lost or has stalled';

  constructor(scope: ClientScope, fail: (error: NoriError) => void) {
    this.#scope = scope;
    this.#fail = fail;
  }

  record({ changes, reset, unreachableGroups }: WatchBatch): void {
    if (reset) this.#starts++;
    if (unreachableGroups > 0) this.#cause = `no leader is reachable for ${unreachableGroups} of its Raft groups`;
    // The reachable groups may deliver changes for ever.
    const isProgress = this.#starts <= STARTS_MAX && (reset || (changes.length > 0 && unreachableGroups === 0));
    if (!isProgress && this.#stopTimer !== undefined) return;
    this.stop();
    const { clock, timeoutMs } = this.#scope;
    this.#stopTimer = clock.after(timeoutMs, () => {
      const message = `Loading the live map made no progress for ${timeoutMs} ms: ${this.#cause}. Check norikv status`;
      this.#fail(new NoriError('DEADLINE_EXCEEDED', message));
    });
  }

  stop(): void {
    this.#stopTimer?.();
  }
}
