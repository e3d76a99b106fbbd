import type { GroupId } from '../domain/cluster/groups.js';
import type { StoredValue } from './stored-value.js';

/**
 * Iterates over one group at a time, in key order, on a snapshot taken when the cursor was opened. It includes
 * expired keys: the caller filters by `expiresAtMs`.
 */
export interface StorageCursor {
  /**
   * Moves to the group's first key at or after `key`, or without a key, to its first key. Until the next seek,
   * iteration stops at `before`, which is excluded.
   */
  seek(group: GroupId, key: Uint8Array | undefined, before?: Uint8Array): void;
  next(): void;
  /** The last move was suspended among deleted keys, or for a disk read. `resume` continues it. */
  readonly isSuspended: boolean;
  /** The disk read to await before `resume`, if the move was suspended for one. Never rejects. */
  readonly pendingRead: Promise<void> | undefined;
  /** @throws NodeError `UNAVAILABLE` if the cursor or the storage has been closed since the move was suspended */
  resume(): void;
  /** False while a move is suspended, and at the end of the group or of the range given to `seek`. */
  readonly valid: boolean;
  /** The current user key. It stays valid, and must not be modified. */
  key(): Uint8Array;
  /** When the current entry expires. 0: never. */
  readonly expiresAtMs: number;
  /** The current value and version. They stay valid. */
  entry(): StoredValue;
  close(): void;
}
