import type { ScanSignal } from '../../ports/kv.js';
import type { Cancellable } from './operation-slots.js';

/** Cancels one page of a scan. An `AbortController` costs as much as a get, and most pages never get a listener. */
export class ScanCancellation implements ScanSignal, Cancellable {
  aborted = false;
  #listeners: Set<() => void> | undefined;

  addEventListener(_type: 'abort', listener: () => void): void {
    (this.#listeners ??= new Set()).add(listener);
  }

  removeEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners?.delete(listener);
  }

  cancel(): void {
    if (this.aborted) return;
    this.aborted = true;
    for (const listener of this.#listeners ?? []) listener();
  }
}
