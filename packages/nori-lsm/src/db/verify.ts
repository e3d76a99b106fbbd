// Online verification: checks every block of every table, and the order of the tables in each level.
import { compareKeys } from '../base/bytes.js';
import { LsmError, toLsmError } from '../base/errors.js';
import { LEVELS } from '../base/limits.js';
import type { VerifyReport } from '../base/maintenance-types.js';
import { tableName } from '../base/table-meta.js';
import type { DamageTracker } from '../context/damage-tracker.js';
import type { Version } from '../manifest/version.js';
import { verifyScanIndex } from '../table/verify-scan-index.js';

/**
 * Verifies the tables of a version, which it retains meanwhile, and records their damage. Discards invalid scan
 * indexes.
 * @throws the signal's reason, if it is aborted
 */
export const verifyTree = async (
  version: Version,
  damage: DamageTracker,
  signal: AbortSignal,
): Promise<VerifyReport> => {
  version.retain();
  const problems: LsmError[] = [];
  let tables = 0;
  let entries = 0;
  let bytes = 0;
  try {
    for (let level = 0; level < LEVELS; level++) {
      let before: Uint8Array | undefined;
      for (const table of version.tablesIn(level)) {
        const file = tableName(table.meta.number);
        tables++;
        try {
          const found = await table.reader.verify({ signal });
          entries += found.entries;
          bytes += found.bytes;
        } catch (error) {
          signal.throwIfAborted();
          const problem = toLsmError(error, `Table ${file}`);
          problems.push(problem);
          await damage.verifyFailed(table, problem);
          signal.throwIfAborted();
        }
        for await (const _ of verifyScanIndex(table)) signal.throwIfAborted();
        if (level > 0 && before !== undefined && compareKeys(before, table.smallestKey) >= 0) {
          const what = `Table ${file} overlaps its neighbour in level ${level}.`;
          problems.push(new LsmError('LSM_CORRUPT_MANIFEST', what, { file, offset: 0 }));
        }
        before = table.largestKey;
      }
    }
  } finally {
    version.release();
  }
  return { tables, entries, bytes, problems };
};
