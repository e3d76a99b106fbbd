import type { Table } from './table.js';

/**
 * Compares a table's scan index with the table, and discards it unless they match. Yields the size of each read of
 * either file. Ends early if compaction removes the table, and never throws.
 */
export async function* verifyScanIndex(table: Table): AsyncGenerator<number, void, void> {
  const { keyFile } = table;
  if (keyFile === undefined || table.isDamaged || !table.isHeld) return;
  try {
    for await (const bytes of keyFile.verify()) {
      yield bytes;
      if (!table.isHeld || table.isDamaged || table.keyFile !== keyFile) return;
    }
  } catch {
    table.discardScanIndex(keyFile);
  }
}
