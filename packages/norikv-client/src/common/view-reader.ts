// What snapshots and callback transactions share: both read through a view. clients/views.md has the protocol.
import { LIMITS, type TxnFields, type TxnReadFields, type TxnResultFields } from 'norikv-protocol';
import { checkCall, NO_OPTIONS, type ViewShapes } from './call-options.js';
import type { ClientScope } from './client-scope.js';
import { invalidArgument, NoriError } from './errors.js';
import { type AnyScan, type AnyScanOptions, RangeReader } from './range-reader.js';
import type { RowBuilders } from './rows.js';
import type { ScanRange, ScanSource } from './scan-pages.js';
import type { Txn } from './txn-types.js';
import type {
  AnyFormat,
  Bytes,
  CountOptions,
  Format,
  GetResult,
  OperationOptions,
  Paged,
  ResultBytes,
} from './types.js';
import { decodeValue, toEntry, toFormat } from './values.js';

/** A client, as one snapshot or `transact` call sees it. All requests join the trace of that call. */
export interface ViewHost {
  readonly scope: ClientScope;
  readonly rows: RowBuilders;
  convert(txn: Txn): TxnFields;
  send(fields: TxnFields, options: OperationOptions): Promise<TxnResultFields>;
  scanSource(range: ScanRange, timeoutMs: number | undefined): ScanSource;
}

type Read = TxnReadFields | undefined;

export const EMPTY_TXN: TxnFields = { checks: [], reads: [], writes: [] };

export const ignore = (): void => {};

/** The view that a request has opened. */
export const openedView = (response: TxnResultFields): Uint8Array => {
  if (response.ok && response.view !== undefined) return response.view;
  throw new NoriError('INTERNAL', 'The node has opened no view');
};

export const entriesOf = (reads: readonly Read[]): (GetResult | undefined)[] =>
  reads.map((read) => read && toEntry(read.value as ResultBytes, read.version, read.expiresAtMs));

/** Reads any number of keys. A node returns the results that fit. If all did, the next request asks for twice as many. */
export const readInParts = async (
  keys: readonly Uint8Array[],
  send: (keys: readonly Uint8Array[], isLast: boolean) => Promise<TxnResultFields>,
): Promise<Read[]> => {
  const found: Read[] = [];
  for (let size: number = LIMITS.txnOperationsMax; found.length < keys.length;) {
    const part = keys.slice(found.length, found.length + size);
    const response = await send(part, found.length + size >= keys.length);
    const count = response.ok ? response.reads.length : 0;
    if (!response.ok || count === 0 || count > part.length)
      throw new NoriError('INTERNAL', 'A node did not return the results of the first keys');
    found.push(...response.reads);
    size = count < size ? count : Math.min(2 * size, LIMITS.txnOperationsMax);
  }
  return found;
};

export type Found<Value = Uint8Array> = { readonly value: Value } | undefined;
type Options = AnyFormat<OperationOptions>;

/** The public read methods. view-types.ts has their precise types. */
export abstract class ViewReader {
  readonly #host: ViewHost;
  readonly #shapes: ViewShapes;
  readonly #ranges: RangeReader;

  constructor(host: ViewHost, shapes: ViewShapes) {
    this.#host = host;
    this.#shapes = shapes;
    this.#ranges = new RangeReader(host.rows, host.scope.clock, shapes, (range, options) =>
      this.source(range, options),
    );
  }

  protected abstract read(keys: readonly Uint8Array[], options: OperationOptions): Promise<Found[]>;
  protected abstract source(range: ScanRange, options: OperationOptions): ScanSource;

  /** Sees each promise before the application does. */
  protected track<Result>(read: Promise<Result>): Promise<Result> {
    return read;
  }

  get(key: Bytes, options: Options = NO_OPTIONS, extra?: never): Promise<Found<unknown>> {
    return this.track(this.#get([key], options, extra).then(([found]) => found));
  }

  getString(key: Bytes, options: Options = NO_OPTIONS, extra?: never): Promise<unknown> {
    return this.track(this.#get([key], options, extra, 'text').then(([found]) => found?.value));
  }

  getJson(key: Bytes, options: Options = NO_OPTIONS, extra?: never): Promise<unknown> {
    return this.track(this.#get([key], options, extra, 'json').then(([found]) => found?.value));
  }

  getMany(keys: readonly Bytes[], options: Options = NO_OPTIONS, extra?: never): Promise<Found<unknown>[]> {
    return this.track(this.#get(keys, options, extra));
  }

  scan(options: AnyScanOptions = NO_OPTIONS, extra?: never): AnyScan {
    return this.#ranges.scan(options, extra);
  }

  page(options: Paged<AnyScanOptions> = NO_OPTIONS, extra?: never): Promise<unknown> {
    return this.track(this.#ranges.page(options, extra));
  }

  count(options: CountOptions = NO_OPTIONS, extra?: never): Promise<number> {
    return this.track(this.#ranges.count(options, extra));
  }

  async #get(given: readonly Bytes[], options: Options, extra: unknown, fixed?: Format): Promise<Found<unknown>[]> {
    if (!Array.isArray(given)) throw invalidArgument('getMany takes an array of keys');
    const checked = checkCall(options, this.#shapes.get, extra);
    const format = fixed ?? toFormat(checked.as);
    const keys = Array.from(given, this.#host.rows.toKey);
    const entries = await this.read(keys, checked);
    return entries.map((entry, at) => entry && { ...entry, value: decodeValue(keys[at]!, entry.value, format) });
  }
}
