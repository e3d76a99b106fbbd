import type { TxnWriteFields } from 'norikv-protocol';
import { type CallShape, NO_OPTIONS, TX_DELETE, TX_INCREMENT, TX_PUT, TX_READS, TX_TOUCH } from './call-options.js';
import { checkFlag } from './checks.js';
import { invalidArgument } from './errors.js';
import { binaryText } from './key-order.js';
import type { ScanRange, ScanSource } from './scan-pages.js';
import type { TransactRun } from './transact-run.js';
import type { TxnCheck, TxnWrite } from './txn-types.js';
import type { Bytes, ScanEntry } from './types.js';
import { encodeJson, keyText } from './values.js';
import { type Found, ignore, type ViewHost, ViewReader } from './view-reader.js';

type Increment = Extract<TxnWriteFields, { kind: 'increment' }>;

const SAFE_MAX = /* @__PURE__ */ BigInt(Number.MAX_SAFE_INTEGER);

/** The default bounds of a number are not the caller's conditions. */
const boundsOf = ({ min, max }: Increment): (bigint | undefined)[] => [
  min === -SAFE_MAX ? undefined : min,
  max === SAFE_MAX ? undefined : max,
];

/** The first's bounds apply before the second amount is added, so they move by it. */
const sum = (first: Increment, second: Increment): Increment | undefined => {
  const [low, high] = boundsOf(first).map((bound) => (bound === undefined ? bound : bound + second.by));
  const min = low === undefined || (second.min ?? low) > low ? second.min : low;
  const max = high === undefined || (second.max ?? high) < high ? second.max : high;
  const by = first.by + second.by;
  const isValid = [by, min ?? 0n, max ?? 0n].every((each) => BigInt.asIntN(64, each) === each);
  const isEmpty = min !== undefined && max !== undefined && min > max;
  return isValid && !isEmpty ? { ...first, by, min, max } : undefined;
};

/** A commit has one write per key. Returns the one that has the effect of both, if there is one. */
const merge = (first: TxnWriteFields, second: TxnWriteFields): TxnWriteFields | undefined => {
  if (second.kind === 'increment') return first.kind === 'increment' ? sum(first, second) : undefined;
  if (first.kind === 'increment' && boundsOf(first).some((bound) => bound !== undefined)) return undefined;
  if (second.kind === 'touch') {
    if (first.kind === 'put') return { ...first, ttlMs: second.ttlMs, keepTtl: false };
    return first.kind === 'touch' ? second : undefined;
  }
  if (second.kind === 'delete' || !second.keepTtl) return second;
  if (first.kind === 'put') return { ...first, value: second.value };
  if (first.kind === 'increment') return undefined;
  return { ...second, ttlMs: first.kind === 'touch' ? first.ttlMs : 0, keepTtl: false };
};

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

  increment(key: Bytes, options: object = NO_OPTIONS, extra?: never): void {
    this.#write({ type: 'increment', key }, options, TX_INCREMENT, extra);
  }

  touch(key: Bytes, options: object, extra?: never): void {
    this.#write({ type: 'touch', key }, options, TX_TOUCH, extra);
  }

  check(...checks: TxnCheck[]): void {
    this.#run.checkUsable();
    if (checks.length === 0) throw invalidArgument('tx.check takes a condition, as in tx.check(lock.check)');
    this.#run.checks.push(...this.#host.convert({ checks }).checks);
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
    this.#run.checkUsable();
    const checked = this.#host.checkCall(options, shape, extra) as Record<string, unknown>;
    for (const name of shape.names) given[name] = checked[name];
    const write = this.#host.convert({ writes: [given as TxnWrite] }).writes[0]!;
    const id = binaryText(write.key);
    const earlier = this.#run.writes.get(id);
    const merged = earlier === undefined ? write : merge(earlier, write);
    if (merged === undefined) {
      const what = `The ${write.kind} of key ${keyText(write.key)} cannot follow its ${earlier!.kind}`;
      throw invalidArgument(`${what} in one transaction. Read first, and then put the result`);
    }
    // A touch fails if the key is absent, which the write that replaces it would not.
    if (earlier?.kind === 'touch' && merged.kind !== 'touch')
      this.#run.checks.push({ kind: 'present', key: write.key });
    this.#run.writes.set(id, merged);
  }
}
