// Compares scan indexes with their tables, offline. An invalid scan index is not damage, and repair ignores it.
import type { FileSystem } from 'nori-io';
import { KeyFile, SSTableReader } from 'nori-sstable';
import { keyDirectorySeq, scanIndexName } from '../base/table-meta.js';
import { KeyDirectory } from '../table/key-directory.js';
import type { Examination } from './examine.js';

export interface ScanIndexFindings {
  /** Number of scan indexes that belong to intact tables. */
  readonly keyFiles: number;
  /** The names of those that are corrupt, stale or unreadable, and of corrupt key directories. */
  readonly invalidKeyFiles: readonly string[];
}

export const examineScanIndexes = async (
  fs: FileSystem,
  dir: string,
  found: Examination,
): Promise<ScanIndexFindings> => {
  const names = new Set(found.names);
  const tables = found.tables.filter(({ number, state }) => state === 'sound' && names.has(scanIndexName(number)));
  const invalidKeyFiles: string[] = [];
  for (const { number, file } of tables) {
    const table = await SSTableReader.open({ fs, path: `${dir}/${file}` });
    let keyFile: KeyFile | undefined;
    try {
      keyFile = await KeyFile.open({ fs, path: `${dir}/${scanIndexName(number)}`, table });
      for await (const _ of keyFile.verify());
    } catch {
      invalidKeyFiles.push(scanIndexName(number));
    } finally {
      await keyFile?.close();
      await table.close();
    }
  }
  for (const name of found.names.filter((each) => keyDirectorySeq(each) !== undefined)) {
    if ((await KeyDirectory.read(fs, `${dir}/${name}`)) === undefined) invalidKeyFiles.push(name);
  }
  return { keyFiles: tables.length, invalidKeyFiles };
};
