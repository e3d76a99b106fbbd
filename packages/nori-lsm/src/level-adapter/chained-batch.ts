import { AbstractChainedBatch } from 'abstract-level';
import type { BatchOperation } from '../base/write-types.js';
import { ownBytes, type Stored } from './encoding.js';
import { checkWrite, writeRefusal } from './guarded-level.js';
import { deletionOf, putOf } from './plain-batch.js';

/** Writes operations atomically. */
type Write<Options> = (operations: readonly BatchOperation[], options: Options) => Promise<void>;

/**
 * A chained batch that copies its arguments immediately, as classic-level does. Callers reuse one Buffer for many keys.
 */
export class LevelChainedBatch<TDatabase, K, V, Options extends object> extends AbstractChainedBatch<TDatabase, K, V> {
  readonly #writeAll: Write<Options>;
  #operations: BatchOperation[] = [];

  constructor(db: TDatabase, write: Write<Options>) {
    super(db);
    this.#writeAll = write;
  }

  /** @internal */
  _put(key: Stored, value: Stored, options: { readonly ttlMs?: number }): void {
    checkWrite(options);
    this.#operations.push(putOf(ownBytes(key), ownBytes(value), options.ttlMs));
  }

  /** @internal */
  _del(key: Stored, options: object): void {
    checkWrite(options);
    this.#operations.push(deletionOf(ownBytes(key)));
  }

  /** @internal */
  _clear(): void {
    this.#operations = [];
  }

  /** @internal */
  _write(options: Options): Promise<void> {
    checkWrite(options);
    return writeRefusal(options) ?? this.#writeAll(this.#operations, options);
  }
}
