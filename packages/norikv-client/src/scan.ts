import { Consistency, encodeScanRequest, hashTagOf, OPERATION_KIND } from 'norikv-protocol';
import { checkTimeout } from './common/checks.js';
import type { ScanPage, ScanRange, ScanSource } from './common/scan-pages.js';
import type { Dispatcher } from './dispatcher.js';
import { ALL_SHARDS, ANY_SHARD, Operation, UNKNOWN_SHARD } from './operation.js';

const NO_BYTES = new Uint8Array(0);

/** A key of the only shard that a scan needs. In a view, its bounds can select that too. */
const routingKeyOf = ({ prefix, start, end, view }: ScanRange): Uint8Array | undefined => {
  if (hashTagOf(prefix) !== prefix) return prefix;
  if (view === undefined || !start?.length || end === undefined) return undefined;
  const differsAt = start.findIndex((byte, at) => byte !== end[at]);
  const common = differsAt < 0 ? start : start.subarray(0, differsAt);
  return hashTagOf(common) !== common || (differsAt < 0 && start.length === end.length) ? common : undefined;
};

/** Fetches the pages of one scan. Each page is an operation, batched and retried like a get. */
export class Scanner implements ScanSource {
  readonly #dispatcher: Dispatcher;
  readonly #range: ScanRange;
  readonly #timeoutMs: number;
  readonly #shardOf: (key: Uint8Array) => number;
  readonly #routingKey: Uint8Array | undefined;
  #shard: number;
  /** Taken when the scan is created, because later pages are requested in other contexts. */
  readonly #traceparent: string;
  /** The page that was admitted last. An AbortController per scan would cost as much as decoding a page. */
  #operation: Operation | undefined;
  #stopped: { readonly reason: unknown } | undefined;

  constructor(
    dispatcher: Dispatcher,
    range: ScanRange,
    timeoutMs: number | undefined,
    shardOf: (key: Uint8Array) => number,
    traceparent: string = dispatcher.options.traceparent(),
  ) {
    this.#dispatcher = dispatcher;
    this.#range = range;
    this.#timeoutMs = checkTimeout(timeoutMs ?? dispatcher.options.timeoutMs);
    const untagged = range.consistency === Consistency.STALE_OK ? ANY_SHARD : ALL_SHARDS;
    this.#shardOf = shardOf;
    this.#routingKey = routingKeyOf(range);
    this.#shard = this.#routingKey === undefined ? untagged : UNKNOWN_SHARD;
    this.#traceparent = traceparent;
  }

  stop(reason: unknown): void {
    this.#stopped ??= { reason };
    if (this.#operation !== undefined) this.#dispatcher.cancel(this.#operation, reason);
  }

  stopWith(signal: AbortSignal): () => void {
    if (signal.aborted) this.stop(signal.reason);
    return this.#dispatcher.onAbort(signal, () => this.stop(signal.reason));
  }

  page(token: Uint8Array, limit: number): Promise<ScanPage> {
    const value = encodeScanRequest(this.#range, token, limit);
    const row = { kind: OPERATION_KIND.scan, key: NO_BYTES, value, ttlMs: 0, ifAbsent: false, ifVersion: undefined };
    const operation = new Operation(row);
    if (this.#shard === UNKNOWN_SHARD) this.#shard = this.#shardOf(this.#routingKey!);
    operation.shard = this.#shard;
    operation.traceparent = this.#traceparent;
    const signal = this.#stopped === undefined ? undefined : AbortSignal.abort(this.#stopped.reason);
    const page = this.#dispatcher.submit(operation, this.#timeoutMs, signal, this.#routingKey) as Promise<ScanPage>;
    // An operation that was refused has no deadline, and must not be cancelled.
    this.#operation = operation.deadlineMs > 0 ? operation : undefined;
    return page;
  }
}
