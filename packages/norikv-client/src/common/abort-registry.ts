/**
 * Notifies entries when their signal is aborted. It adds one listener per signal, however many operations share it: a
 * listener per operation would trigger Node's leak warning.
 */
export class AbortRegistry<Entry> {
  readonly #onAbort: (entry: Entry, reason: unknown) => void;
  readonly #waiting = new Map<AbortSignal, { readonly entries: Set<Entry>; readonly listener: () => void }>();

  /** @param onAbort called once for each entry of an aborted signal, after the entry has been removed */
  constructor(onAbort: (entry: Entry, reason: unknown) => void) {
    this.#onAbort = onAbort;
  }

  /** Registers an entry. The signal must not be aborted yet. */
  add(signal: AbortSignal, entry: Entry): void {
    const known = this.#waiting.get(signal);
    if (known !== undefined) {
      known.entries.add(entry);
      return;
    }
    const entries = new Set([entry]);
    const listener = () => {
      this.#waiting.delete(signal);
      for (const each of entries) this.#onAbort(each, signal.reason);
    };
    this.#waiting.set(signal, { entries, listener });
    signal.addEventListener('abort', listener, { once: true });
  }

  /** Unregisters an entry. */
  remove(signal: AbortSignal, entry: Entry): void {
    const known = this.#waiting.get(signal);
    if (known === undefined || !known.entries.delete(entry) || known.entries.size > 0) return;
    this.#waiting.delete(signal);
    signal.removeEventListener('abort', known.listener);
  }
}
