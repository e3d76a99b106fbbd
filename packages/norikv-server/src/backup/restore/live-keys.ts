import { prefixEnd } from '../../core/scan/scan-range.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { StorageCursor } from '../../ports/storage-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';

/** Iterates in ascending order over the keys of a group that have not expired by `timeMs`. Its reads block. */
export class LiveKeys {
  readonly #cursor: StorageCursor;
  readonly #timeMs: number;
  /** Moves the cursor. The first move is a seek. */
  #move: () => void;

  constructor(cursor: StorageCursor, group: GroupId, timeMs: number, prefix: Uint8Array = new Uint8Array(0)) {
    this.#cursor = cursor;
    this.#timeMs = timeMs;
    this.#move = () => {
      this.#move = () => cursor.next();
      cursor.seek(group, prefix, prefixEnd(prefix));
    };
  }

  /** Moves to the first key, and later to the next one. False: there is none. */
  next(): boolean {
    const cursor = this.#cursor;
    do {
      this.#move();
      while (cursor.isSuspended) cursor.resume();
    } while (cursor.valid && cursor.expiresAtMs !== 0 && cursor.expiresAtMs <= this.#timeMs);
    return cursor.valid;
  }

  key(): Uint8Array {
    return this.#cursor.key();
  }

  entry(): StoredValue {
    return this.#cursor.entry();
  }

  close(): void {
    this.#cursor.close();
  }
}
