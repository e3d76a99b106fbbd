import type { Lsm } from 'nori-lsm';
import type { PinnedStorage } from '../../ports/pinned-storage.js';
import { LsmScanCursor } from './lsm-scan-cursor.js';
import { decodeStored, GROUP_BYTES, prefixOf, readFailure } from './stored-entry.js';
import type { ValueMeter } from './value-meter.js';

/** {@link PinnedStorage} on a snapshot of nori-lsm. */
export const pinLsm = (lsm: Lsm, sizes: ValueMeter): PinnedStorage => {
  const snapshot = lsm.snapshot();
  return {
    read: async (group, key) => {
      const storedKey = new Uint8Array(GROUP_BYTES + key.length);
      storedKey.set(prefixOf(group));
      storedKey.set(key, GROUP_BYTES);
      try {
        const read = lsm.readEntry(storedKey, { snapshot });
        const found = await (read instanceof Promise ? read.then(sizes.found) : sizes.found(read));
        return found && decodeStored(found.value, found.expiresAtMs);
      } catch (error) {
        throw readFailure(error);
      }
    },
    scanCursor: (groups, range, expiredToMs) => new LsmScanCursor(lsm, groups, range, { snapshot, expiredToMs }),
    retainedBytes: (fromMs, toMs) => lsm.retainedBytes(snapshot, fromMs, toMs),
    isOutdated: () => lsm.lastSeq > snapshot.seq,
    close: () => snapshot.close(),
  };
};
