// Helpers for the tables that a repair writes.
import type { FileSystem } from 'nori-io';
import { SSTableWriter, salvageTable, type TableProperties } from 'nori-sstable';
import { metaOf, type TableMeta, tableName } from '../base/table-meta.js';
import type { TableSettings, TaskSettings } from '../base/task.js';
import type { TableFinding } from './examine-tables.js';
import type { LostFolder } from './lost-folder.js';

/** Writes the readable entries of a corrupt table to table `number` in the database, and syncs its data. */
export const rewriteTable = async (
  fs: FileSystem,
  dir: string,
  table: TableFinding,
  number: number,
  lost: LostFolder,
): Promise<TableMeta> => {
  const name = tableName(number);
  const writer = await SSTableWriter.create({
    fs,
    path: `${lost.staging}/${name}`,
    level: table.level ?? 0,
    ...writerSettings(table.properties),
    ...(table.properties === undefined ? {} : { properties: userProperties(table.properties) }),
  });
  let properties: TableProperties;
  try {
    for await (const item of salvageTable(fs, `${dir}/${table.file}`)) {
      if (item.type !== 'block') continue;
      for (const { key, seq, kind, expiresAtMs, value } of item.entries) writer.add(key, seq, kind, expiresAtMs, value);
      if (writer.needsDrain) await writer.drain();
    }
    properties = await writer.finish();
  } catch (error) {
    await writer.abandon().catch(() => {});
    throw error;
  }
  await lost.finishTable(name);
  return metaOf(number, properties);
};

/** Infers the settings that a table was written with. */
export const writerSettings = (properties: TableProperties | undefined) => {
  if (properties === undefined) return { blockBytes: 4096, bloomBitsPerKey: 10 };
  const { blockBytes, bloomBitsPerKey, compression } = properties;
  return { blockBytes: blockBytes || 4096, bloomBitsPerKey, compression };
};

/** Properties other than those that the format defines. */
const userProperties = ({ extra }: TableProperties): [string, Uint8Array][] =>
  [...extra].filter(([name]) => !name.startsWith('nori.'));

export const taskSettings = (dir: string, tables: TableSettings): TaskSettings => ({
  dir,
  tables,
  hasMappedKeys: true,
  snapshots: [],
  // The owner may use its own clock for expiry, so drop no expired entries.
  horizon: 0,
  // Range tombstones stay in the manifest, and the database applies them later.
  ranges: [],
  rangesSeq: 0,
  cancel: new Int32Array(new SharedArrayBuffer(4)),
});
