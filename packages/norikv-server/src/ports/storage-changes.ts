import type { GroupId } from '../domain/cluster/groups.js';
import type { ScanRange } from '../domain/kv/scan-range.js';
import type { ScanCursor } from './scan-cursor.js';

/** The last put, touch or delete of a key. */
export interface LastWrite {
  /** Its sequence number, which means something only to this storage, and only until it is closed. */
  readonly seq: number;
  /** 0: never, or the write is a delete. */
  readonly expiresAtMs: number;
}

export type LastWriteCursor = LastWrite &
  Pick<ScanCursor, 'advance' | 'valid' | 'isSuspended' | 'pendingRead' | 'key' | 'groupAt' | 'close'>;

/** Tells which keys were written after some moment. */
export interface StorageChanges {
  /** The sequence number of the last committed write. */
  lastSeq(): number;
  /** Keeps compaction from dropping later deletes, and from renumbering later writes. Returns the release. */
  retain(): () => void;
  /** Undefined: the storage has no trace of the key. @throws NodeError */
  lastWriteOf(group: GroupId, key: Uint8Array): LastWrite | undefined | 'not_cached';
  /** Iterates over the stored keys, expired or not, and over those that were deleted after `seq`. */
  cursor(groups: readonly GroupId[], range: ScanRange, seq: number): LastWriteCursor;
}
