import { type FileSystem, isBytes, isTaken } from 'nori-io';

/** Every code an {@link SSTableError} can have. */
export const SSTABLE_ERROR_CODES = [
  'SSTABLE_CORRUPT_BLOCK',
  'SSTABLE_CORRUPT_FOOTER',
  'SSTABLE_CORRUPT_INDEX',
  'SSTABLE_CORRUPT_FILTER',
  'SSTABLE_CORRUPT_PROPERTIES',
  'SSTABLE_NOT_A_TABLE',
  'SSTABLE_UNSUPPORTED_VERSION',
  'SSTABLE_UNSUPPORTED_COMPRESSION',
  'SSTABLE_OUT_OF_ORDER',
  'SSTABLE_LIMIT_EXCEEDED',
  'SSTABLE_INVALID_OPTION',
  'SSTABLE_CLOSED',
  'SSTABLE_INVALID_KEY_FILE',
] as const;

/** The README explains each code and its remedy. */
export type SSTableErrorCode = (typeof SSTABLE_ERROR_CODES)[number];

/** An error from nori-sstable. File system failures are thrown unchanged as nori-io's `IoError`. */
export class SSTableError extends Error {
  override readonly name = 'SSTableError';
  readonly code: SSTableErrorCode;
  /** Path of the table. */
  readonly file: string | undefined;
  /** File offset of the corrupt part. */
  readonly offset: number | undefined;
  /** The message without `remedy`. */
  declare readonly diagnosis: string;
  /** What the message advises for a damaged table. Undefined for other errors. */
  declare readonly remedy: string | undefined;

  constructor(
    code: SSTableErrorCode,
    what: string,
    details: {
      readonly file?: string;
      readonly offset?: number;
      readonly remedy?: string;
      readonly cause?: unknown;
    } = {},
  ) {
    const place =
      details.file === undefined
        ? ''
        : ` (file ${details.file}${details.offset === undefined ? '' : `, offset ${details.offset}`})`;
    const { remedy, cause } = details;
    super((remedy === undefined ? what : `${what}. ${remedy}`) + place, cause === undefined ? undefined : { cause });
    // Not enumerable, like `message`, so that loggers do not repeat the text.
    Object.defineProperties(this, { diagnosis: { value: what + place }, remedy: { value: remedy } });
    this.code = code;
    this.file = details.file;
    this.offset = details.offset;
  }
}

/** The error for a damaged part of a table. @param part its name, with an article */
export function damagedPart(
  code: SSTableErrorCode,
  part: string,
  problem: string,
  file: string,
  offset: number,
): SSTableError {
  return new SSTableError(code, `${part} is damaged: ${problem}`, {
    file,
    offset,
    remedy: 'Restore the table from a backup',
  });
}

/** Checks `fs` and `path`. */
export function checkLocation(options: { readonly fs: FileSystem; readonly path: string }): void {
  if (typeof options?.fs?.open !== 'function') {
    throw new SSTableError('SSTABLE_INVALID_OPTION', 'fs must be a file system, such as nodeFileSystem of nori-io');
  }
  if (typeof options.path === 'string' && options.path !== '') return;
  throw new SSTableError('SSTABLE_INVALID_OPTION', "path must be the path of a file, as in { path: 'names.sst' }");
}

/** Rejects strings and detached arrays, which would otherwise match nothing or corrupt the table. */
export function checkBytes(what: 'key' | 'value', bytes: Uint8Array): void {
  if (isBytes(bytes)) {
    if (bytes.length > 0 || !isTaken(bytes)) return;
    const message = `The buffer of a ${what} is detached: it was transferred to a stream or thread. Transfer a copy`;
    throw new SSTableError('SSTABLE_INVALID_OPTION', message);
  }
  throw new SSTableError('SSTABLE_INVALID_OPTION', `A ${what} must be a Uint8Array, not ${typeof bytes}`);
}
