import { compareKeys } from '../compare.js';
import { copyProperties } from '../format/properties-block.js';
import type { TableEntry, TableProperties } from '../types.js';
import { TableCursor } from './table-cursor.js';
import type { TableFile } from './table-file.js';

/** One item of a table dump, discriminated by `type`. Items are in file order, and keys and values are copies. */
export type TableDumpItem =
  | {
      readonly type: 'block';
      readonly number: number;
      /** Where its contents begin in the file, and their size. */
      readonly offset: number;
      readonly size: number;
      readonly separatorKey: Uint8Array;
      readonly separatorSeq: number;
    }
  | ({ readonly type: 'entry'; readonly block: number } & TableEntry)
  | {
      /** A partition of a two-level index. It precedes the blocks that it indexes. */
      readonly type: 'index-partition';
      readonly number: number;
      readonly offset: number;
      readonly size: number;
    }
  | { readonly type: 'filter'; readonly offset: number; readonly size: number }
  | { readonly type: 'index'; readonly offset: number; readonly size: number }
  | {
      readonly type: 'properties';
      readonly offset: number;
      readonly size: number;
      readonly properties: TableProperties;
    };

export function* dumpTable(table: TableFile): Generator<TableDumpItem, void, void> {
  const { footer, properties, index } = table.metadata;
  const cursor = new TableCursor(table, { fillCache: false });
  cursor.first();
  let number = 0;
  for (let p = 0; p < table.partCount; p++) {
    const part = table.part(p, false);
    if (footer.hasTwoLevelIndex) {
      yield { type: 'index-partition', number: p, offset: index.offset(p), size: index.size(p) };
    }
    for (let i = 0; i < part.count; i++, number++) {
      const separatorKey = part.separatorKey(i).slice();
      const separatorSeq = part.separatorSeq(i);
      yield { type: 'block', number, offset: part.offset(i), size: part.size(i), separatorKey, separatorSeq };
      for (; cursor.valid && !isAfter(cursor, separatorKey, separatorSeq); cursor.next()) {
        const { seq, kind, expiresAtMs } = cursor;
        const key = cursor.key.slice();
        const value = cursor.value.slice();
        yield { type: 'entry', block: number, key, seq, kind, expiresAtMs, value };
      }
    }
  }
  if (footer.filter) yield { type: 'filter', ...footer.filter };
  yield { type: 'index', ...footer.index };
  yield { type: 'properties', ...footer.properties, properties: copyProperties(properties) };
}

function isAfter(cursor: TableCursor, key: Uint8Array, seq: number): boolean {
  const order = compareKeys(cursor.key, key);
  return order > 0 || (order === 0 && cursor.seq < seq);
}
