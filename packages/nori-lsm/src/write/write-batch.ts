import { checkBytes } from '../base/bytes.js';
import { WRITE_BATCH } from '../base/call-shapes.js';
import { LsmError } from '../base/errors.js';
import { checkEntrySize, clampRange, KIND_PUT, KIND_RANGE_TOMBSTONE, KIND_TOMBSTONE } from '../base/limits.js';
import { checkOptions } from '../base/option-check.js';

const NO_VALUE = new Uint8Array(0);
/** Strings, which other methods accept, would be stored as zeros. */
const BYTES = 'a Uint8Array';
/**
 * `clear` keeps columns up to this length. Otherwise V8 would allocate four new arrays of 150 bytes for the next use.
 */
const KEPT_MAX = 64;

/**
 * A reusable atomic batch of puts, deletes and range deletes for `Lsm.apply`. The last operation on a key wins.
 *
 * The batch stores references in columns, so adding an operation allocates nothing. Do not modify keys or values until
 * the batch has been applied.
 */
export class WriteBatch {
  /** The columns, for the engine and for tests. Only the first `count` rows are valid. */
  readonly keys: Uint8Array[] = [];
  readonly values: Uint8Array[] = [];
  readonly kinds: number[] = [];
  readonly expiries: number[] = [];
  #count = 0;
  #bytes = 0;

  /** Number of operations. */
  get count(): number {
    return this.#count;
  }

  /** Sum of the lengths of its keys and values. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds a put. `expiresAtMs` is absolute (0: never).
   * @throws LsmError `LSM_KEY_TOO_LARGE`, `LSM_VALUE_TOO_LARGE`, `LSM_INVALID_ARGUMENT`
   */
  put(key: Uint8Array, value: Uint8Array, expiresAtMs?: number): this;
  put(key: Uint8Array, value: Uint8Array, expiresAtMs = 0, extra?: unknown): this {
    if (extra !== undefined) checkOptions(extra, WRITE_BATCH);
    checkBytes(key, 'A key of a WriteBatch', BYTES);
    checkBytes(value, 'A value of a WriteBatch', BYTES);
    checkEntrySize(key.length, value.length);
    if (!(expiresAtMs >= 0 && expiresAtMs <= Number.MAX_SAFE_INTEGER && Number.isInteger(expiresAtMs))) {
      throw new LsmError(
        'LSM_INVALID_ARGUMENT',
        `An expiry must be a whole number of milliseconds, got ${expiresAtMs}.`,
      );
    }
    this.#push(key, value, KIND_PUT, expiresAtMs);
    return this;
  }

  /** Adds a delete of `key`, which need not exist. */
  delete(key: Uint8Array): this;
  delete(key: Uint8Array, extra?: unknown): this {
    if (extra !== undefined) checkOptions(extra, WRITE_BATCH);
    checkBytes(key, 'A key of a WriteBatch', BYTES);
    checkEntrySize(key.length, 0);
    this.#push(key, NO_VALUE, KIND_TOMBSTONE, 0);
    return this;
  }

  /** Adds a delete of [`start`, `end`). An empty `end` means no upper bound. An empty range adds nothing. */
  deleteRange(start: Uint8Array, end: Uint8Array): this;
  deleteRange(start: Uint8Array, end: Uint8Array, extra?: unknown): this {
    checkOptions(extra, WRITE_BATCH);
    checkBytes(start, 'The start of a range', BYTES);
    checkBytes(end, 'The end of a range', BYTES);
    const fitting = clampRange(start, end);
    if (fitting !== undefined) this.#push(...fitting, KIND_RANGE_TOMBSTONE, 0);
    return this;
  }

  /** Empties the batch for reuse. */
  clear(): void {
    if (this.#count <= KEPT_MAX) {
      for (let i = 0; i < this.#count; i++) this.keys[i] = this.values[i] = NO_VALUE;
    } else {
      this.keys.length = this.values.length = this.kinds.length = this.expiries.length = 0;
    }
    this.#count = 0;
    this.#bytes = 0;
  }

  #push(key: Uint8Array, value: Uint8Array, kind: number, expiresAtMs: number): void {
    const row = this.#count++;
    this.keys[row] = key;
    this.values[row] = value;
    this.kinds[row] = kind;
    this.expiries[row] = expiresAtMs;
    this.#bytes += key.length + value.length;
  }
}
