import type { TxnFields, TxnResultFields } from 'norikv-protocol';
import type { LockTransport } from '../common/lock-session.js';
import type { OperationOptions } from '../common/types.js';
import { CallContext } from './call-context.js';
import { PENDING_BYTES_DEFAULT, PENDING_OPERATIONS_DEFAULT, pageUrl } from './options.js';

/** How long after a lock's request those of the application still have a low priority. */
const PRIORITY_MS = 5_000;

type Send = (
  key: Uint8Array,
  request: Uint8Array,
  isWrite: boolean,
  options: OperationOptions,
  context: CallContext,
) => Promise<TxnResultFields>;

/**
 * Sends the requests of locks with their own client ID and limits.
 *
 * Browsers and Cloudflare Workers have six connections, and none can be reserved. So locks keep few requests open, and
 * in a page they overtake the application's requests in the browser's queue.
 */
export class LockCalls implements LockTransport {
  /** Well below the time after which a request counts as stalled. */
  readonly pollMsMax = 1_000;
  readonly pollsMax = 2;
  readonly keyPollsMax = 2;
  readonly watchesMax: number;
  readonly #context: CallContext;
  readonly #shared: CallContext;
  readonly #send: Send;
  readonly #requests = new WeakSet<Uint8Array>();
  readonly #isPage = pageUrl() !== undefined;

  /** @param shared the context of the application's calls */
  constructor(shared: CallContext, send: Send) {
    const limits = { pendingOperationsMax: PENDING_OPERATIONS_DEFAULT, pendingBytesMax: PENDING_BYTES_DEFAULT };
    this.watchesMax = this.#isPage ? 0 : 1;
    this.#context = new CallContext({ ...shared.options, ...limits }, shared);
    this.#shared = shared;
    this.#send = send;
  }

  send({ checks, writes, lock }: TxnFields, request: Uint8Array, options: OperationOptions): Promise<TxnResultFields> {
    if (this.#isPage) this.#shared.lowPriorityUntilMs = performance.now() + PRIORITY_MS;
    // An application may start any number of first claims at once.
    const context = lock?.ticket === 0 && !lock.leave ? this.#shared : this.#context;
    this.#requests.add(request);
    return this.#send(checks[0]!.key, request, writes.length > 0, options, context);
  }

  closeShared(): void {
    this.#shared.close(this.#requests);
  }

  close(): void {
    this.#shared.close();
    this.#context.close();
  }
}
