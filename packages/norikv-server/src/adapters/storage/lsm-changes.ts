import type { Lsm } from 'nori-lsm';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { StorageChanges } from '../../ports/storage-changes.js';
import { LsmScanCursor } from './lsm-scan-cursor.js';
import { KEY_BYTES_MAX, readFailure } from './stored-entry.js';

/** {@link StorageChanges} by the sequence numbers of nori-lsm. */
export const lsmChanges = (lsm: Lsm, storedKey: (group: GroupId, key: Uint8Array) => Uint8Array): StorageChanges => ({
  lastSeq: () => lsm.lastSeq,
  retain() {
    const snapshot = lsm.snapshot();
    return () => snapshot.close();
  },
  lastWriteOf(group, key) {
    if (key.length > KEY_BYTES_MAX) return undefined;
    try {
      const write = lsm.getCachedLastWrite(storedKey(group, key));
      return typeof write === 'symbol' ? 'not_cached' : write;
    } catch (error) {
      throw readFailure(error);
    }
  },
  cursor: (groups, range, seq) => new LsmScanCursor(lsm, groups, range, { showDeletedAfter: seq }),
});
