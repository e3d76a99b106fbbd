import type { GroupId } from '../domain/cluster/groups.js';
import type { ScanRange } from '../domain/kv/scan-range.js';
import type { ScanCursor } from './scan-cursor.js';
import type { StoredValue } from './stored-value.js';

/**
 * The keys of all local groups at one moment, also after a group has been replaced or dropped. Reads include expired
 * keys, which compaction keeps only under `ReplicaSnapshots.pinExpiry`.
 */
export interface PinnedStorage {
  /** @throws NodeError `CORRUPTION` */
  read(group: GroupId, key: Uint8Array): Promise<StoredValue | undefined>;
  /** As `Storage.scanCursor`. The cursor outlives the pin. */
  scanCursor(groups: readonly GroupId[], range: ScanRange, expiredToMs?: readonly number[]): ScanCursor;
  /** Estimates the table bytes that have been overwritten or deleted since the pin, or expired between these times. */
  retainedBytes(fromMs: number, toMs: number): number;
  /** Whether anything has been written since. */
  isOutdated(): boolean;
  close(): void;
}
