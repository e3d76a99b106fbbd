const SLOTS = 64;
/** A batch takes a slot for so many operations, so that fewer are in flight than a Raft group keeps outcomes for. */
const OPERATIONS_PER_SLOT = 14;

/**
 * A FIFO semaphore for the calls in flight. Browsers fail some requests when thousands are started at once, and other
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

  /** The slots of each call. */
  readonly #running = new Map<object, number>();
  readonly #waiting = new Map<object, { readonly slots: number; readonly start: () => void }>();
  #free = SLOTS;
  readonly #tasks = new Map<string, Promise<unknown>>();

  /** Resolves when the call may send requests, or never if it is released first. */
  acquire(call: object, operations: number): Promise<void> {
    return new Promise((start) => {
      this.#waiting.set(call, { slots: Math.ceil(operations / OPERATIONS_PER_SLOT), start });
      this.#admit();
    });
  }

  /** Frees the call's slots, or its place in the queue. */
  release(call: object): void {
    this.#waiting.delete(call);
    this.#free += this.#running.get(call) ?? 0;
    this.#running.delete(call);
    this.#admit();
  }

  #admit(): void {
    for (const [call, { slots, start }] of this.#waiting) {
      if (slots > this.#free) return;
      this.#waiting.delete(call);
      this.#running.set(call, slots);
      this.#free -= slots;
      start();
    }
  }

  /** Runs `task` unless `isDone`. It first waits for a running task of that name, which may make this one needless. */
  async unless<Result>(isDone: () => boolean, name: string, task: () => Promise<Result>): Promise<Result | undefined> {
    if (!isDone() && this.#tasks.has(name)) await this.#tasks.get(name);
    if (isDone()) return undefined;
    const running = task().finally(() => this.#tasks.delete(name));
    this.#tasks.set(name, running);
    return running;
  }
}
