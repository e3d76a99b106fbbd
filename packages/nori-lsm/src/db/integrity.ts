// The public side of corruption handling: the damage report of a keyspace, and the scrub.
import { compareKeys } from '../base/bytes.js';
import { type BoundedRange, intersect } from '../base/coverage.js';
import { closedError, invalid } from '../base/errors.js';
import type { KeyCodec } from '../base/key-codec.js';
import { EVERY_KEY } from '../base/key-range.js';
import type { DamagedRange, DamagedTable, ScrubOptions } from '../base/maintenance-types.js';
import { tableName } from '../base/table-meta.js';
import type { BackgroundContext } from '../context/background.js';
import type { StoredDamage } from '../context/damage-tracker.js';
import type { Table } from '../table/table.js';
import { verifyScanIndex } from '../table/verify-scan-index.js';

/** See `KeyedStore.damage`. */
export const damageIn = (report: readonly StoredDamage[], keys: KeyCodec): DamagedTable[] => {
  const keyspace = keys.toStoredRange(EVERY_KEY);
  const decode = ({ lower, upper }: BoundedRange): DamagedRange => {
    const gte = keys.toKey(lower, lower.length);
    // An index separator can be shorter than the keyspace's prefix, or than the escape sequence of the byte 0xff.
    if (keys.id === 0 && upper.length === 1) return { gte, lt: upper.slice() };
    const lt = keys.toKey(upper, upper.length);
    return compareKeys(keys.toBound(lt), upper) === 0 ? { gte, lt } : { gte };
  };
  return report.flatMap(({ file, error, ranges: stored }) => {
    const own = stored.map((range) => intersect(range, keyspace));
    const ranges = own.filter(({ lower, upper }) => compareKeys(lower, upper) < 0).map(decode);
    return ranges.length === 0 ? [] : [{ file, error, ranges }];
  });
};

/** The scan index is compared in step with the table's scan, so it keeps that pace and reads from the page cache. */
const scrubTable = async (
  { damage }: BackgroundContext,
  table: Table,
  afterRead: (bytes: number) => Promise<void>,
): Promise<void> => {
  const comparison = verifyScanIndex(table);
  let aheadBytes = 0;
  try {
    await damage.scan(table, async (bytes) => {
      await afterRead(bytes);
      for (aheadBytes += bytes; aheadBytes > 0;) aheadBytes -= (await comparison.next()).value ?? aheadBytes;
    });
    for await (const bytes of comparison) await afterRead(bytes);
  } finally {
    await comparison.return();
  }
};

/** See `Lsm.scrub`. */
export const scrubTree = async (background: BackgroundContext, options: ScrubOptions): Promise<void> => {
  const { pace, signal, start = 0, files } = options;
  if (!(typeof start === 'number' && start >= 0 && start < 1)) {
    throw invalid(`start must be a number from 0 to below 1, not ${String(start)}`);
  }
  if (pace !== undefined && typeof pace !== 'function') throw invalid('pace must be a function');
  if (files !== undefined && !Array.isArray(files)) throw invalid('files must be an array of file names');
  // Only metadata is kept, so that a table that is compacted meanwhile leaves both the disk and memory.
  const tables = background.versions.current.levels
    .flat()
    .map(({ meta }) => meta)
    .filter(({ number }) => files?.includes(tableName(number)) ?? true);
  tables.push(...tables.splice(0, Math.floor(start * tables.length)));
  const totalBytes = tables.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  const assertRunning = (): void => {
    signal?.throwIfAborted();
    if (background.isStopping) throw closedError();
  };
  let doneBytes = 0;
  assertRunning();
  for (const { number, fileBytes } of tables) {
    const table = background.versions.tableNumbered(number);
    let readBytes = 0;
    const afterRead = async (bytes: number): Promise<void> => {
      assertRunning();
      readBytes = Math.min(fileBytes, readBytes + bytes);
      await pace?.(bytes, (doneBytes + readBytes) / totalBytes);
      assertRunning();
    };
    if (table !== undefined) await scrubTable(background, table, afterRead);
    assertRunning();
    doneBytes += fileBytes;
  }
};
