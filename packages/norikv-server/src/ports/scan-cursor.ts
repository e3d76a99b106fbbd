import type { StoredValue } from './stored-value.js';

/**
 * Iterates over a key range of several groups in the order of the user keys, on a snapshot taken when the cursor was
 * opened. It includes expired keys, and reads only the values that the caller keeps.
 *
 * Moves and reads throw `NodeError`: `CORRUPTION`, or `UNAVAILABLE` if the storage has been closed.
 */
export interface ScanCursor {
  /** Moves to the first or the next key, or continues a suspended move. */
  advance(): void;
  /** False before the first move, while a move is suspended, and at the end of the range. */
  readonly valid: boolean;
  /** The last move has used up its steps, or waits for the disk. */
  readonly isSuspended: boolean;
  /** The disk read to await before `advance` or `readKept` continues. Never rejects. */
  readonly pendingRead: Promise<void> | undefined;
  /** While a move is suspended: the last key that it has passed entirely, if any. It skipped no live key. */
  passedKey(): Uint8Array | undefined;
  /** The current user key. It stays valid, and must not be modified. */
  key(): Uint8Array;
  /** The position of the current key's group among those that the cursor was opened with. */
  readonly groupAt: number;
  /** When the current entry expires. 0: never. */
  readonly expiresAtMs: number;
  /** The sequence number of the current entry (see `LastWrite`). */
  readonly seq: number;
  /** Whether the current entry is a delete, which a cursor shows only on request. */
  readonly isDeleted: boolean;
  /** The size of the current value together with its version, which takes a few bytes. */
  readonly storedBytes: number;
  /** Remembers the current value without reading it. Kept values are numbered from 0. */
  keep(): void;
  /** Reads some of the kept values. Returns true once all are read. */
  readKept(): boolean;
  /** A kept value and its version, after `readKept`. They stay valid. */
  kept(at: number): Omit<StoredValue, 'expiresAtMs'>;
  close(): void;
}
