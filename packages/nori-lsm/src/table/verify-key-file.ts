import type { Table } from './table.js';

/**
 * Compares a table's key file with the table, and discards it unless they match. Ends early if compaction removes the
 * table.
 * @param pace awaited after each step, with its share of the key file's size. The table's bytes are not counted,
 *   because callers have just read them into the page cache.
 * @throws only what `pace` throws
 */
export const verifyKeyFile = async (table: Table, pace: (bytes: number) => Promise<void> | void): Promise<void> => {
  const { keyFile } = table;
  if (keyFile === undefined || table.isDamaged || !table.isHeld) return;
  const share = keyFile.fileBytes / (keyFile.fileBytes + table.meta.fileBytes);
  let isPacing = false;
  try {
    for await (const bytes of keyFile.verify()) {
      isPacing = true;
      await pace(Math.ceil(share * bytes));
      isPacing = false;
      if (!table.isHeld || table.keyFile !== keyFile) return;
    }
  } catch (error) {
    if (isPacing) throw error;
    table.discardKeyFile(keyFile);
  }
};
