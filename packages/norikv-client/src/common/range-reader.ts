import { LIMITS } from 'norikv-protocol';
import { checkCall, type RangeShapes } from './call-options.js';
import { checkInteger, checkSignal, checkTimeout } from './checks.js';
import type { Clock } from './client-scope.js';
import { decodeCursor, encodeCursor, rangeFrom } from './page-cursor.js';
import { checkBounds, checkPrefix } from './range-checks.js';
import type { RowBuilders } from './rows.js';
import { iterateScan } from './scan-iterator.js';
import { countKeys, type ScanRange, type ScanSource, scanRange } from './scan-pages.js';
import type { AnyFormat, Bytes, CountOptions, Format, KeyScanOptions, Page, Paged, ScanKey } from './types.js';
import { decodeKeyed, toFormat } from './values.js';

const PAGE_LIMIT_DEFAULT = 100;

export type AnyScanOptions = AnyFormat<KeyScanOptions>;
export type AnyScan = AsyncGenerator<ScanKey<Bytes>, void, undefined>;
type SourceOpener = (range: ScanRange, options: CountOptions) => ScanSource;

/** Implements `scan`, `page` and `count` for clients, snapshots and transactions, which differ in their sources. */
export class RangeReader {
  readonly #rows: RowBuilders;
  readonly #clock: Clock;
  readonly #shapes: RangeShapes;
  readonly #open: SourceOpener;

  constructor(rows: RowBuilders, clock: Clock, shapes: RangeShapes, open: SourceOpener) {
    this.#clock = clock;
    this.#rows = rows;
    this.#shapes = shapes;
    this.#open = open;
  }

  scan(options: AnyScanOptions, extra: unknown): AnyScan {
    const range = this.#range('scan', options, extra);
    const { limit = Number.POSITIVE_INFINITY } = options;
    const total = limit === Number.POSITIVE_INFINITY ? limit : checkInteger('limit', limit, 0, LIMITS.integerMax);
    return this.#iterate(range, options, total, toFormat(options.as));
  }

  async page(options: Paged<AnyScanOptions>, extra: unknown): Promise<Page<ScanKey<Bytes>>> {
    const listing = this.#range('page', options, extra);
    const position = decodeCursor(listing, options.cursor);
    const limit = checkInteger('limit', options.limit ?? PAGE_LIMIT_DEFAULT, 1, LIMITS.scanLimitMax);
    const format = toFormat(options.as);
    const { timeoutMs, signal, snapshot = false } = options;
    const found: ScanKey[] = [];
    // One more entry shows whether this page is the last.
    const entries = this.#iterate(rangeFrom(listing, position), { timeoutMs, signal, snapshot }, limit + 1, undefined);
    for await (const entry of entries) found.push(entry as ScanKey);
    const { isBackward } = position;
    const onward = found.length > limit ? encodeCursor(listing, { isBackward, key: found[limit - 1]!.key }) : undefined;
    const back = position.key && encodeCursor(listing, { isBackward: !isBackward, key: found[0]?.key });
    const kept = found.slice(0, limit).map((entry) => decodeKeyed(entry, format));
    if (isBackward) return { entries: kept.reverse(), cursor: back, previous: onward };
    return { entries: kept, cursor: onward, previous: back };
  }

  async count(options: CountOptions, extra: unknown): Promise<number> {
    const range = { ...this.#range('count', options, extra), countOnly: true };
    return countKeys(this.#open(range, options), options.signal);
  }

  #range(method: keyof RangeShapes, options: AnyScanOptions, extra: unknown): ScanRange {
    const { prefix, timeoutMs, signal } = checkCall(options, this.#shapes[method], extra);
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    checkSignal(signal);
    const range = scanRange(options, this.#rows.toBytes);
    checkPrefix(prefix);
    checkBounds(range);
    return range;
  }

  #iterate(range: ScanRange, options: CountOptions, total: number, format: Format | undefined): AnyScan {
    const page = range.keysOnly ? LIMITS.scanLimitMax : LIMITS.scanLimitDefault;
    return iterateScan(this.#open(range, options), range, {
      clock: this.#clock,
      total,
      page,
      signal: options.signal,
      format,
    });
  }
}
