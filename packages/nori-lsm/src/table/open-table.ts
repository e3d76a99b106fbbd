// Opens a table file, and distinguishes a damaged or missing file from a failure that may pass.
import { isDeviceError, SSTableReader, type SSTableReaderOptions } from 'nori-sstable';
import { codeOf, LsmError, RESTORE_FILE, toLsmError, withRemedy } from '../base/errors.js';
import { isDescribedBy, type TableMeta } from '../base/table-meta.js';

/**
 * Returns the reader, or an `LSM_MISSING_TABLE` or `LSM_CORRUPT_TABLE` error. With `tolerateDamage`, a second device
 * error counts as corruption.
 * @throws LsmError for any other failure
 */
export const openTable = async (options: SSTableReaderOptions, meta: TableMeta): Promise<SSTableReader | LsmError> => {
  const { path, tolerateDamage } = options;
  let reader: SSTableReader;
  try {
    reader = await SSTableReader.open(options).catch((thrown: unknown) =>
      tolerateDamage && isDeviceError(thrown) ? SSTableReader.open(options) : Promise.reject(thrown),
    );
  } catch (cause) {
    if (codeOf(cause) === 'IO_NOT_FOUND') {
      return new LsmError('LSM_MISSING_TABLE', withRemedy(`${path} is missing.`, RESTORE_FILE), { file: path, cause });
    }
    const error = toLsmError(cause, `Cannot open ${path}`);
    if (error.code === 'LSM_CORRUPT_TABLE') return error;
    if (tolerateDamage && isDeviceError(cause)) {
      return new LsmError('LSM_CORRUPT_TABLE', error, { file: path, cause });
    }
    throw error;
  }
  if (isDescribedBy(reader.properties, meta)) return reader;
  await reader.close();
  return wrongTableError(path);
};

export const wrongTableError = (file: string): LsmError =>
  new LsmError('LSM_CORRUPT_TABLE', withRemedy(`${file} is not the table that the manifest describes.`, RESTORE_FILE), {
    file,
    offset: 0,
  });
