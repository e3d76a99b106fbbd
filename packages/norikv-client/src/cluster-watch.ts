import { NoriError } from './common/errors.js';
import type { ClusterView } from './common/types.js';
import type { Dispatcher } from './dispatcher.js';

/**
 * Yields the current cluster map and each newer one. A slow consumer skips intermediate maps, never the newest. It
 * ends when the client closes, and throws `CANCELLED` when the signal is aborted. It also throws when a token or
 * certificate keeps the client from every node.
 *
 * This is not a generator, because a generator's `return()` waits for a pending `next()`, which may never resolve.
 */
export class ClusterWatch implements AsyncIterableIterator<ClusterView, void, undefined> {
  readonly #dispatcher: Dispatcher;
  readonly #signal: AbortSignal | undefined;
  readonly #unsubscribe: (() => void)[];
  #revision = -1;
  #ended = false;
  #wake: (() => void) | undefined;

  constructor(dispatcher: Dispatcher, signal: AbortSignal | undefined) {
    this.#dispatcher = dispatcher;
    this.#signal = signal;
    const onEvent = () => this.#awaken();
    this.#unsubscribe = [dispatcher.map.onChange(onEvent), dispatcher.link.onChange(onEvent)];
    if (signal !== undefined) this.#unsubscribe.push(dispatcher.onAbort(signal, onEvent));
  }

  async next(): Promise<IteratorResult<ClusterView, void>> {
    this.#dispatcher.lazyStart?.begin();
    while (!this.#ended && !this.#dispatcher.closed) {
      if (this.#signal?.aborted) {
        this.#end();
        throw new NoriError('CANCELLED', 'The watch was cancelled', {}, { cause: this.#signal.reason });
      }
      const { view, revision } = this.#dispatcher.map;
      if (view !== undefined && revision > this.#revision) {
        this.#revision = revision;
        return { done: false, value: view };
      }
      const error = this.#dispatcher.link.routes.credentialError;
      if (error !== undefined) {
        this.#end();
        throw error;
      }
      await new Promise<void>((resolve) => {
        const before = this.#wake;
        this.#wake = () => {
          before?.();
          resolve();
        };
      });
    }
    this.#end();
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorResult<ClusterView, void>> {
    this.#end();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#awaken();
  }

  /** Wakes all pending `next()` calls. */
  #awaken(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}
