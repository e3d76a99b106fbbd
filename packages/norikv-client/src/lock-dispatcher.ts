import { noopMeter } from 'nori-observe';
import type { KeyHasher, TxnFields, TxnResultFields } from 'norikv-protocol';
import type { LockTransport } from './common/lock-session.js';
import type { OperationOptions } from './common/types.js';
import { Dispatcher } from './dispatcher.js';
import { Operation, STATE, UNKNOWN_SHARD } from './operation.js';
import { DEFAULT_LIMITS } from './options.js';
import { txnRow } from './requests.js';

/**
 * Sends renewals and polls through a second dispatcher, which has its own connections, client ID and limits. It opens
 * on first use, so a client whose locks are brief and uncontended never has one.
 */
export class LockDispatcher implements LockTransport {
  readonly pollMsMax = 2_000;
  readonly pollsMax = 512;
  readonly keyPollsMax = 64;
  readonly watchesMax = 256;
  readonly #shared: Dispatcher;
  readonly #hasher: KeyHasher;
  /** Pending operations that `#shared` sends. */
  readonly #guests = new Set<Operation>();
  #own: Dispatcher | undefined;
  /** Pending operations to which a node should respond at once. */
  #urgent = 0;
  #isClosed = false;

  /** @param shared the dispatcher of the application's operations */
  constructor(shared: Dispatcher, hasher: KeyHasher) {
    this.#shared = shared;
    this.#hasher = hasher;
  }

  prepare(): void {
    const { options, link, lazyStart } = this.#shared;
    if (this.#own !== undefined || this.#isClosed || lazyStart !== undefined) return;
    // The configured endpoints may have left the cluster by now.
    const connected = [...link.routes.channels].filter(({ isUsable }) => isUsable).map(({ address }) => address);
    this.#own = new Dispatcher({
      ...options,
      ...DEFAULT_LIMITS,
      endpoints: [...new Set([...connected, ...options.endpoints])],
      clusterId: link.clusterId,
      meter: noopMeter,
      renewsLocks: true,
      expectedSilenceMs: () => (this.#urgent === 0 ? this.pollMsMax : 0),
    });
    this.#own.link.routes.openEndpoints();
  }

  async send(
    { checks, writes, lock }: TxnFields,
    request: Uint8Array,
    { timeoutMs, signal }: OperationOptions,
  ): Promise<TxnResultFields> {
    const { options, map, isFull } = this.#shared;
    const { key } = checks[0]!;
    const isWrite = writes.length > 0;
    const isFirstClaim = lock?.ticket === 0 && !lock.leave;
    const operation = new Operation(txnRow(key, request, isWrite));
    operation.shard = map.shardCount === 0 ? UNKNOWN_SHARD : this.#hasher.shardOf(key, map.shardCount);
    operation.queuedMs = lock?.waitMs ?? 0;
    operation.traceparent = options.traceparent();
    const dispatcher = isFirstClaim && !isFull ? this.#shared : this.#isolated();
    const urgent = isFirstClaim || lock?.waitMs ? 0 : 1;
    this.#urgent += urgent;
    if (dispatcher === this.#shared) this.#guests.add(operation);
    try {
      return (await dispatcher.submit(operation, timeoutMs ?? options.timeoutMs, signal)) as TxnResultFields;
    } finally {
      this.#urgent -= urgent;
      this.#guests.delete(operation);
    }
  }

  closeShared(): void {
    this.#shared.close(new Set([...this.#guests].filter(({ state }) => state === STATE.sent)));
  }

  close(): void {
    this.#isClosed = true;
    this.#shared.close();
    this.#own?.close();
  }

  /** The application's connections are better than none, as when a node refuses new ones. */
  #isolated(): Dispatcher {
    this.prepare();
    if (this.#own === undefined) return this.#shared;
    const { routes } = this.#own.link;
    const isRefused = !routes.isConnected && routes.all().every(({ failures }) => failures > 0);
    return isRefused && this.#shared.link.routes.isConnected ? this.#shared : this.#own;
  }
}
