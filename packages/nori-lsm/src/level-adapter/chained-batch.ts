import { AbstractChainedBatch } from 'abstract-level';
import type { BatchOperation } from '../base/write-types.js';
import { ownBytes, type Stored } from './encoding.js';
import { checkDelete, writeRefusal } from './guarded-level.js';
import { deletionOf, putOf } from './plain-batch.js';

/** Writes operations atomically. */
type Write<Options> = (operations: readonly BatchOperation[], options: Options) => Promise<void>;

/**
 * A chained batch that copies its arguments immediately, as classic-level does. Callers reuse one Buffer for many keys.
 */
export class LevelChainedBatch<TDatabase, K, V, Options extends object> extends AbstractChainedBatch<TDatabase, K, V> {
  readonly #checkOptions: (options: object) => void;
  readonly #writeAll: Write<Options>;
  #operations: BatchOperation[] = [];

  constructor(db: TDatabase, checkOptions: (options: object) => void, write: Write<Options>) {
    super(db);
    this.#checkOptions = checkOptions;
    this.#writeAll = write;
  }

  /** @internal */
  _put(key: Stored, value: Stored, options: { readonly ttlMs?: number }): void {
    this.#checkOptions(options);
    this.#operations.push(putOf(ownBytes(key), ownBytes(value), options.ttlMs));
  }

  /** @internal */
  _del(key: Stored, options: object): void {
    this.#checkOptions(options);
    checkDelete(options);
    this.#operations.push(deletionOf(ownBytes(key)));
  }

  /** @internal */
  _clear(): void {
    this.#operations = [];
  }

  /** @internal */
  _write(options: Options): Promise<void> {
    this.#checkOptions(options);
    return writeRefusal(options) ?? this.#writeAll(this.#operations, options);
  }
}
