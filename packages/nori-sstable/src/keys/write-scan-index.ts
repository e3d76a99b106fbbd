// Scan indexes are written without a sync: a reader detects an incomplete one, and it can be built again.

import type { FileSystem } from 'nori-io';
import { checkOptions } from '../check-options.js';
import { checkLocation } from '../errors.js';
import { deriveScanIndex } from './derive.js';
import { performSync } from './read-steps.js';
import type { KeyFileOptions } from './scan-index.js';

/**
 * Builds the scan index of an existing table with synchronous I/O. Yields the size of each read, so that the caller can
 * pause or stop. The last step creates the file, which must not exist, and returns its size.
 * @throws SSTableError `SSTABLE_CORRUPT_*` for the table; IoError, which may leave an incomplete file
 */
export function* buildKeyFile(options: KeyFileOptions): Generator<number, number, void> {
  checkOptions('buildKeyFile', options, ['fs', 'path', 'table']);
  checkLocation(options);
  const bytes = yield* performSync(deriveScanIndex(options.table.file));
  writeScanIndexSync(options.fs, options.path, bytes);
  return bytes.length;
}

export function writeScanIndexSync(fs: FileSystem, path: string, bytes: Uint8Array): void {
  const file = fs.openSync(path, 'create');
  try {
    file.writeSync(bytes, 0);
  } finally {
    file.closeSync();
  }
}

export async function writeScanIndex(fs: FileSystem, path: string, bytes: Uint8Array): Promise<void> {
  const file = await fs.open(path, 'create');
  try {
    await file.write([bytes], 0);
  } finally {
    await file.close();
  }
}
