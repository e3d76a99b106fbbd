// Opens a table file, and distinguishes a damaged or missing file from a failure that may pass.
import { type DeferredTable, isDeviceError, SSTableReader, type SSTableReaderOptions } from 'nori-sstable';
import { codeOf, LsmError, RESTORE_FILE, toLsmError, withRemedy } from '../base/errors.js';
import { isDescribedBy, type TableMeta } from '../base/table-meta.js';

/**
 * Returns the reader, or an `LSM_MISSING_TABLE` or `LSM_CORRUPT_TABLE` error. With `tolerateDamage`, a second device
 * error counts as corruption.
 * @throws LsmError for any other failure
 */
export const openTable = (options: SSTableReaderOptions, meta: TableMeta): Promise<SSTableReader | LsmError> =>
  openChecked(options, meta, () =>
    SSTableReader.open(options).catch((thrown: unknown) =>
      options.tolerateDamage && isDeviceError(thrown) ? SSTableReader.open(options) : Promise.reject(thrown),
    ),
  );

/** Like {@link openTable}, but a large table's index and filter are read at its first use. */
export const openDeferredTable = (
  options: Omit<SSTableReaderOptions, 'tolerateDamage'>,
  meta: TableMeta,
): Promise<SSTableReader | DeferredTable | LsmError> =>
  openChecked(options, meta, () => SSTableReader.openDeferred(options));

const openChecked = async <Opened extends SSTableReader | DeferredTable>(
  { path, tolerateDamage }: SSTableReaderOptions,
  meta: TableMeta,
  open: () => Promise<Opened>,
): Promise<Opened | LsmError> => {
  let reader: Opened;
  try {
    reader = await open();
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
