// Adapts callbacks to an async iterator. A slow consumer skips to the latest value.

/** Yields the latest value, each at most once. Throws the reason of `signal` when it aborts. */
export class LatestValue<T> {
  #value: { readonly it: T } | undefined;
  #wake: (() => void) | undefined;

  set(value: T): void {
    this.#value = { it: value };
    this.#wake?.();
  }

  async *values(signal: AbortSignal): AsyncGenerator<T> {
    const wake = () => this.#wake?.();
    signal.addEventListener('abort', wake);
    try {
      while (true) {
        const value = this.#value;
        if (value !== undefined) {
          this.#value = undefined;
          yield value.it;
        } else if (signal.aborted) throw signal.reason;
        else await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    } finally {
      signal.removeEventListener('abort', wake);
    }
  }
}
