// Opens a table's file. A damaged encryption header is corruption of the table.
import { type File, type FileSystem, IoError } from 'nori-io';
import { SSTableError } from '../errors.js';

export function openTableFile(fs: FileSystem, path: string): Promise<File> {
  const opening = fs.open(path, 'read');
  return fs.encryption === undefined ? opening : opening.catch(rethrow);
}

export function openTableFileSync(fs: FileSystem, path: string): File {
  try {
    return fs.openSync(path, 'read');
  } catch (error) {
    return rethrow(error);
  }
}

function rethrow(cause: unknown): never {
  if (!(cause instanceof IoError) || cause.code !== 'IO_CORRUPT') throw cause;
  const details = { file: cause.path, offset: 0, remedy: 'Restore the table from a backup', cause };
  throw new SSTableError('SSTABLE_NOT_A_TABLE', 'The encryption header is damaged', details);
}
