import { AbstractIterator } from 'abstract-level';
import type { Clock } from 'nori-io';
import { compareKeys, toBytes } from '../base/bytes.js';
import type { KeyRange } from '../base/key-range.js';
import type { RangeOptions } from '../base/read-types.js';
import { TimeSlice } from '../base/time-slice.js';
import type { DbCursor } from '../read/db-cursor.js';
import type { DbMergedCursor } from '../read/merged/merged-cursor.js';
import { decode, decodeOwn, type Format, keyOf, type Stored } from './encoding.js';
import { abortError, asLevelSync, levelError, levelErrorOf } from './level-error.js';

/** Bounds, in any format, and the direction. */
export type LevelRange = Pick<RangeOptions, 'gte' | 'gt' | 'lte' | 'lt' | 'reverse'>;

/** Iterator options as abstract-level passes them. */
export interface LevelIteratorOptions extends LevelRange {
  readonly limit: number;
  readonly keys: boolean;
  readonly values: boolean;
  readonly keyEncoding: Format;
  readonly valueEncoding: Format;
  readonly signal?: AbortSignal | undefined;
  readonly snapshot?: object | undefined;
}

/** The iterator takes ownership of the cursor, which is unpositioned. */
export interface LevelIteratorSource {
  /** A `DbCursor` if the iterator returns values. */
  readonly cursor: DbCursor | DbMergedCursor;
  readonly range: KeyRange;
  readonly clock: Clock;
}

/** The part of an abstract-level encoding that is used here. */
interface Decoder<T> {
  decode(stored: Stored): T;
}

/** The symbols under which abstract-level passes an iterator's encodings. Its types do not declare them. */
const { keyEncoding: KEY_ENCODING, valueEncoding: VALUE_ENCODING } = AbstractIterator as unknown as {
  readonly keyEncoding: unique symbol;
  readonly valueEncoding: unique symbol;
};

type Entry = [key: Stored | undefined, value: Stored | undefined];

/**
 * An abstract-level iterator over a cursor. It sees the database as of its creation. Long reads yield to the event loop
 * and check the abort signal every few milliseconds.
 *
 * The inherited `for await` calls `next`, which costs more than fetching the entry. `#walk` bypasses it if there is no
 * limit, signal, explicit snapshot or concurrent read.
 */
export class LevelIterator<TDatabase, K, V> extends AbstractIterator<TDatabase, K, V> {
  readonly #clock: Clock;
  readonly #cursor: DbCursor | DbMergedCursor;
  readonly #range: KeyRange;
  readonly #keyFormat: Format | undefined;
  readonly #valueFormat: Format | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #keyDecoder: Decoder<K> | undefined;
  readonly #valueDecoder: Decoder<V> | undefined;
  /** True if `for await` can take the fast path. */
  readonly #isPlain: boolean;
  /** Entries returned by `#walk`, which abstract-level has not counted. */
  #walked = 0;
  #isReading = false;
  #isClosing = false;
  /** The cursor is not positioned yet. An iterator that seeks first never pays for `first`. */
  #isFresh = true;
  /** The target of the last seek lies outside the range. */
  #isOutside = false;

  constructor(db: TDatabase, { cursor, range, clock }: LevelIteratorSource, options: LevelIteratorOptions) {
    super(db, options as never);
    const { keys, values, keyEncoding, valueEncoding, signal, snapshot } = options;
    this.#cursor = cursor;
    this.#range = range;
    this.#clock = clock;
    this.#keyFormat = keys ? keyEncoding : undefined;
    this.#valueFormat = values ? valueEncoding : undefined;
    this.#signal = signal ?? undefined;
    const encodings = options as unknown as { readonly [name: symbol]: Decoder<never> | undefined };
    this.#keyDecoder = encodings[KEY_ENCODING];
    this.#valueDecoder = encodings[VALUE_ENCODING];
    const hasDecoders = this.#keyDecoder !== undefined && this.#valueDecoder !== undefined;
    this.#isPlain = hasDecoders && this.limit === Infinity && (signal ?? snapshot ?? undefined) === undefined;
  }

  override get count(): number {
    return super.count + this.#walked;
  }

  override [Symbol.asyncIterator](): AsyncGenerator<[K, V], void, unknown> {
    return this.#isPlain ? this.#walk() : super[Symbol.asyncIterator]();
  }

  override close(): Promise<void> {
    this.#isClosing = true;
    return super.close();
  }

  /** @internal */
  _next(): Promise<Entry | undefined> {
    return this.#signal === undefined && this.#isPositioned() ? Promise.resolve(this.#take()) : this.#takeLater();
  }

  /** @internal */
  async _nextv(size: number): Promise<Entry[]> {
    if (this.#signal !== undefined) await this.#checkSignal(this.#signal);
    this.#isReading = true;
    try {
      const entries: Entry[] = [];
      const slice = new TimeSlice(this.#clock);
      while (entries.length < size) {
        if (!this.#isPositioned()) await this.#finishMove(slice);
        const entry = this.#take();
        if (entry === undefined) break;
        entries.push(entry);
        if (slice.isOver()) await this.#pause(slice);
      }
      return entries;
    } finally {
      this.#isReading = false;
    }
  }

  /** @internal */
  _all(): Promise<Entry[]> {
    return this._nextv(this.limit - this.count);
  }

  /** @internal */
  _seek(target: Stored): void {
    const key = toBytes(keyOf(target));
    const { lower, upper } = this.#range;
    this.#isFresh = false;
    this.#isOutside = compareKeys(key, lower) < 0 || (upper !== undefined && compareKeys(key, upper) >= 0);
    if (!this.#isOutside) asLevelSync(() => this.#cursor.seek(key));
  }

  /** @internal */
  async _close(): Promise<void> {
    this.#cursor.close();
  }

  /** The fast path of `for await`. Falls back to `next` for calls that must be rejected or that have to wait. */
  async *#walk(): AsyncGenerator<[K, V], void, unknown> {
    try {
      const slice = new TimeSlice(this.#clock);
      for (;;) {
        const isNext = this.#isClosing || this.#isReading || !this.#isPositioned();
        const entry = isNext ? await this.next() : this.#takeDecoded();
        if (entry === undefined) return;
        yield entry;
        if (slice.isOver()) await slice.next();
      }
    } finally {
      await this.close();
    }
  }

  #takeDecoded(): [K, V] | undefined {
    const entry = this.#take();
    if (entry === undefined) return undefined;
    const [key, value] = entry;
    try {
      // Decode in place. From here on the entry holds the caller's types.
      if (key !== undefined) entry[0] = this.#keyDecoder!.decode(key) as Stored;
      if (value !== undefined) entry[1] = this.#valueDecoder!.decode(value) as Stored;
    } catch (error) {
      throw levelError('LEVEL_DECODE_ERROR', 'Iterator could not decode data', error);
    }
    this.#walked++;
    return entry as [K, V];
  }

  async #takeLater(): Promise<Entry | undefined> {
    if (this.#signal !== undefined) await this.#checkSignal(this.#signal);
    this.#isReading = true;
    try {
      if (!this.#isPositioned()) await this.#finishMove(new TimeSlice(this.#clock));
      return this.#take();
    } finally {
      this.#isReading = false;
    }
  }

  /** True if the cursor has reached its next entry or the end. */
  #isPositioned(): boolean {
    if (this.#isFresh) {
      this.#isFresh = false;
      asLevelSync(() => this.#cursor.first());
    }
    return !this.#cursor.isUnderWay;
  }

  /** Resumes the cursor until its move is complete. It may skip many deleted entries, or wait for the disk. */
  async #finishMove(slice: TimeSlice): Promise<void> {
    while (this.#cursor.isUnderWay) {
      const read = this.#cursor.pendingRead;
      if (read !== undefined) {
        await read;
        if (this.#signal !== undefined) await this.#checkSignal(this.#signal);
      }
      if (slice.isOver()) await this.#pause(slice);
      asLevelSync(() => this.#cursor.resume());
    }
  }

  async #pause(slice: TimeSlice): Promise<void> {
    await slice.next();
    if (this.#signal !== undefined) await this.#checkSignal(this.#signal);
  }

  #take(): Entry | undefined {
    const cursor = this.#cursor;
    try {
      if (this.#isOutside || !cursor.valid) return undefined;
      const keyFormat = this.#keyFormat;
      const valueFormat = this.#valueFormat;
      const entry: Entry = [
        keyFormat === undefined ? undefined : decodeOwn(cursor.key, keyFormat),
        valueFormat === undefined ? undefined : decode((cursor as DbCursor).value, valueFormat),
      ];
      cursor.next();
      return entry;
    } catch (error) {
      throw levelErrorOf(error);
    }
  }

  /** Waits one microtask, so that an abort immediately after the call is noticed. */
  async #checkSignal(signal: AbortSignal): Promise<void> {
    await undefined;
    if (signal.aborted) throw abortError(signal);
  }
}
