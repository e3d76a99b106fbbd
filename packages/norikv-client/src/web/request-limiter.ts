const REQUESTS_MAX = 64;

/**
 * A FIFO semaphore for concurrent requests. Browsers fail some requests when thousands are started at once, and other
 * runtimes open a connection for each.
 *
 * Only calls made in the same synchronous run share a limiter. In Cloudflare Workers one client serves many incoming
 * requests, and one request can neither resume another's work nor continue after it is cancelled.
 */
export class RequestLimiter {
  static #latest: RequestLimiter | undefined;

  /** Returns the limiter of the current synchronous run. */
  static shared(): RequestLimiter {
    if (RequestLimiter.#latest === undefined) {
      RequestLimiter.#latest = new RequestLimiter();
      queueMicrotask(() => {
        RequestLimiter.#latest = undefined;
      });
    }
    return RequestLimiter.#latest;
  }

  readonly #waiting: (() => void)[] = [];
  #free = REQUESTS_MAX;

  /** Resolves when a request may start. Call {@link release} when it has finished. */
  async acquire(): Promise<void> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free++;
    else next();
  }
}
