import { LIMITS } from 'norikv-protocol';
import { checkCall, type RangeShapes } from './call-options.js';
import { checkInteger, checkSignal, checkTimeout } from './checks.js';
import type { Clock } from './client-scope.js';
import { invalidArgument } from './errors.js';
import { checkBounds, checkPrefix } from './range-checks.js';
import type { RowBuilders } from './rows.js';
import { iterateScan, toResult } from './scan-iterator.js';
import { readToEnd, type ScanRange, type ScanSource, scanRange } from './scan-pages.js';
import type { AnyFormat, Bytes, CountOptions, KeyScanOptions, Page, Paged, ScanKey } from './types.js';
import { decodeKeyed, toFormat } from './values.js';

/** A cursor may come from anyone. The node decodes it. */
const toCursor = (cursor: unknown): Uint8Array => {
  if (typeof cursor === 'string' && cursor.length <= LIMITS.cursorBytesMax) return new TextEncoder().encode(cursor);
  throw invalidArgument('The cursor is not from a page with this prefix and direction. Omit it for the first page');
};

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
    const page = range.keysOnly ? LIMITS.scanLimitMax : LIMITS.scanLimitDefault;
    const limits = { clock: this.#clock, total, page, signal: options.signal, format: toFormat(options.as) };
    return iterateScan(this.#open(range, options), range, limits);
  }

  async page(options: Paged<AnyScanOptions>, extra: unknown): Promise<Page<ScanKey<Bytes>>> {
    const range = { ...this.#range('page', options, extra), cursor: toCursor(options.cursor ?? '') };
    const limit = checkInteger('limit', options.limit ?? LIMITS.pageLimitDefault, 1, LIMITS.scanLimitMax);
    const format = toFormat(options.as);
    const { timeoutMs, signal, snapshot = false } = options;
    const entries: ScanKey<Bytes>[] = [];
    const source = this.#open(range, { timeoutMs, snapshot });
    const { cursor, previous, backward } = await readToEnd(source, limit, signal, (page) => {
      for (const entry of page.entries) entries.push(decodeKeyed(toResult(entry, range.keysOnly), format));
    });
    return { entries: backward ? entries.reverse() : entries, cursor, previous };
  }

  async count(options: CountOptions, extra: unknown): Promise<number> {
    const range = { ...this.#range('count', options, extra), countOnly: true };
    let total = 0;
    await readToEnd(this.#open(range, options), 0, options.signal, ({ count = 0, isRestart }) => {
      total = (isRestart ? 0 : total) + count;
    });
    return total;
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
}
