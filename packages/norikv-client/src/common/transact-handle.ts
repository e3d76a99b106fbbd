import {
  type CallShape,
  checkCall,
  NO_OPTIONS,
  TX_DELETE,
  TX_INCREMENT,
  TX_PUT,
  TX_READS,
  TX_TOUCH,
} from './call-options.js';
import { checkFlag } from './checks.js';
import { invalidArgument } from './errors.js';
import { IncrementResult } from './increment-result.js';
import type { ScanRange, ScanSource } from './scan-pages.js';
import type { TransactRun } from './transact-run.js';
import type { TxnCheck, TxnWrite } from './txn-types.js';
import type { Bytes, ScanEntry } from './types.js';
import { encodeJson } from './values.js';
import { type Found, ignore, type ViewHost, ViewReader } from './view-reader.js';

/** The `tx` of a `transact` function. It validates and copies the arguments, and passes them to its run. */
export class TransactHandle extends ViewReader {
  readonly #host: ViewHost;
  readonly #run: TransactRun;

  constructor(host: ViewHost, run: TransactRun) {
    super(host, TX_READS);
    this.#host = host;
    this.#run = run;
  }

  put(key: Bytes, value: Bytes, options: object = NO_OPTIONS, extra?: never): void {
    this.#write({ type: 'put', key, value }, options, TX_PUT, extra);
  }

  putJson(key: Bytes, value: unknown, options?: object, extra?: never): void {
    this.put(key, encodeJson(key, value), options, extra);
  }

  delete(key: Bytes, options: object = NO_OPTIONS, extra?: never): void {
    this.#write({ type: 'delete', key }, options, TX_DELETE, extra);
  }

  increment(key: Bytes, options: object = NO_OPTIONS, extra?: never): unknown {
    this.#write({ type: 'increment', key }, options, TX_INCREMENT, extra);
    return (this.#run.incrementResult ??= new IncrementResult(this.#run)).value;
  }

  /** The commit fails unless the key exists. So code that tests the result, as it would the client's, gets true. */
  touch(key: Bytes, options: object, extra?: never): true {
    this.#write({ type: 'touch', key }, options, TX_TOUCH, extra);
    return true;
  }

  check(...checks: TxnCheck[]): void {
    this.#run.checkUsable('write');
    if (checks.length === 0) throw invalidArgument('tx.check takes a condition, as in tx.check(lock.check)');
    for (const check of this.#host.convert({ checks }).checks) this.#run.buffer.check(check);
  }

  protected override track<Result>(read: Promise<Result>): Promise<Result> {
    return this.#run.track(read);
  }

  protected read(keys: readonly Uint8Array[], options: object): Promise<Found[]> {
    this.#run.checkUsable();
    const withExpiry = checkFlag('withExpiry', (options as { readonly withExpiry?: boolean }).withExpiry);
    return Promise.all(keys.map((key) => (withExpiry ? this.#getWithExpiry(key) : this.#run.get(key))));
  }

  /** A touch keeps the version, so the check of a get could not protect an expiry. The range of a scan does. */
  async #getWithExpiry(key: Uint8Array): Promise<Found> {
    const { value: found } = await this.scan({ gte: key, lte: key, limit: 1, withExpiry: true }).next();
    if (!found) return undefined;
    const { key: _, ...entry } = found as ScanEntry;
    return entry.version.index > 0 ? entry : ({ ...entry, version: undefined } as Found);
  }

  protected source(range: ScanRange): ScanSource {
    const run = this.#run;
    let pages: ScanSource['page'] | undefined;
    return {
      // A page that the function never reaches could still cause a conflict.
      isOnDemand: true,
      // A count that the function has not awaited may still need its later pages.
      page: (token, limit) => run.track((pages ??= run.scan(range))(token, limit)),
      onEntry: () => run.checkUsable(),
      stop: ignore,
      stopWith: () => ignore,
    };
  }

  #write(given: Record<string, unknown>, options: object, shape: CallShape, extra: unknown): void {
    this.#run.checkUsable('write');
    const checked = checkCall(options, shape, extra) as Record<string, unknown>;
    for (const name of shape.names) if (name in checked) given[name] = checked[name];
    this.#run.incrementResult?.refuseAmong(given);
    this.#run.buffer.write(this.#host.convert({ writes: [given as TxnWrite] }).writes[0]!);
  }
}
