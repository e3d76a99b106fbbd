// Samples the expiry times of tables, once per table.

import { closedError } from '../base/errors.js';
import { LEVELS } from '../base/limits.js';
import type { ExpiringTable } from '../base/maintenance-types.js';
import type { BackgroundContext } from '../context/background.js';
import { type ReadStep, sampleEntries } from '../table/entry-sample.js';
import { ExpirySample } from '../table/expiry-sample.js';
import type { Table } from '../table/table.js';

const SAMPLES_MAX = 64;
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
  const step: ReadStep = async (read) => {
    await new Promise<void>((resolve) => background.clock.nextTurn(resolve));
    if (background.isStopping || !table.isHeld) throw closedError();
    return read(undefined);
  };
  // Reads and compactions report a corruption. Without a sample, the picker uses the table's properties.
  const entries = await sampleEntries(table, Math.min(SAMPLES_MAX, table.meta.entries), step).catch(() => []);
  const { mappedKeys } = background.versions.manifest.state;
  return new ExpirySample(
    entries.map(({ key, expiresAtMs }) => {
      const isPlain = key.length >= 2 && !(mappedKeys && key[0] === 0xff);
      return { prefix: isPlain ? (key[0]! << 8) | key[1]! : NO_PREFIX, expiresAtMs };
    }),
  );
};
