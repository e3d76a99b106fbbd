// Samples the expiry times of tables, once per table.

import { LEVELS } from '../base/limits.js';
import type { ExpiringTable } from '../base/types.js';
import type { BackgroundContext } from '../context/background.js';
import { ExpirySample, type SampledEntry } from '../table/expiry-sample.js';
import type { Table } from '../table/table.js';

const SAMPLES_MAX = 64;
/** Its multiples spread evenly over [0, 1) and do not align with any period in the data. */
const GOLDEN_RATIO = 0.6180339887498949;
/** For keys whose prefix is not their first two stored bytes. No horizon has an entry for it. */
const NO_PREFIX = -1;

/**
 * See `Lsm.sampleExpiries`.
 * @param sampled called if any table was newly sampled
 */
export const sampleExpiries = async (
  background: BackgroundContext,
  hasExpired: (smallestKey: Uint8Array, earliestExpiryMs: number) => boolean,
  sampled: () => void,
): Promise<ExpiringTable[]> => {
  const due: Table[] = [];
  for (let level = 0; level < LEVELS; level++) {
    for (const table of background.versions.current.tablesIn(level)) {
      const { expiring, smallestKey, earliestExpiryMs } = table.meta;
      if (expiring > 0 && hasExpired(smallestKey.slice(), earliestExpiryMs)) due.push(table);
    }
  }
  const unsampled = due.filter((table) => table.expirySample === undefined);
  for (const table of unsampled) table.expirySample = await sampleTable(table, background);
  if (unsampled.length > 0) sampled();
  return due
    .filter((table) => table.isHeld)
    .map(({ meta, expirySample }) => ({
      smallestKey: meta.smallestKey.slice(),
      largestKey: meta.largestKey.slice(),
      fileBytes: meta.fileBytes,
      expiriesMs: [...expirySample!.expiriesMs],
      bytesPerExpiry: meta.fileBytes / expirySample!.size,
    }));
};

/**
 * Reads one block per event loop iteration, and blocks even on a slow disk. The sample is empty if the table is removed
 * meanwhile, or damaged.
 */
const sampleTable = async (table: Table, background: BackgroundContext): Promise<ExpirySample> => {
  const count = Math.min(SAMPLES_MAX, table.meta.entries);
  const entries: SampledEntry[] = [];
  for (let i = 0; i < count; i++) {
    await new Promise<void>((resolve) => background.clock.nextTurn(resolve));
    if (background.isStopping || !table.isHeld) return new ExpirySample([]);
    const fraction = ((i + 1) * GOLDEN_RATIO) % 1;
    try {
      const offset = Math.floor(((i + fraction) / count) * table.dataBytes);
      entries.push(sampleBlock(table, offset, fraction, background.versions.manifest.state.mappedKeys));
    } catch {
      // Reads and compactions report the corruption. Without a sample, the picker uses the table's properties.
      return new ExpirySample([]);
    }
  }
  return new ExpirySample(entries);
};

/** The entry at `fraction` of the bytes of the block at `offset`. */
const sampleBlock = (table: Table, offset: number, fraction: number, hasMappedKeys: boolean): SampledEntry => {
  const cursor = table.openCursor({ fillCache: false, readAheadBytes: 0 });
  const entries: (SampledEntry & { readonly endBytes: number })[] = [];
  let bytes = 0;
  for (cursor.seekOffset(offset); cursor.valid; cursor.next()) {
    const { key, expiresAtMs } = cursor;
    const isPlain = key.length >= 2 && !(hasMappedKeys && key[0] === 0xff);
    bytes += key.length + cursor.valueLength;
    entries.push({ prefix: isPlain ? (key[0]! << 8) | key[1]! : NO_PREFIX, expiresAtMs, endBytes: bytes });
    if (bytes >= table.blockBytes) break;
  }
  return entries.find(({ endBytes }) => endBytes >= fraction * bytes)!;
};
