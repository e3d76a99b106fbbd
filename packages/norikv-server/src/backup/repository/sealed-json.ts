// JSON documents that carry their own checksum, and strict readers for their fields. All readers throw a RangeError.
import { sha256 } from '../../adapters/process/sha256.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import { DamageError } from './layout.js';

/** The newest format of manifests. Only those of encrypted backups have it, so older releases still read the others. */
export const REPOSITORY_FORMAT = 2;

export type Fields = Readonly<Record<string, unknown>>;

const headOf = (checksum: string): string => `{"sha256":"${checksum}",`;
const HEAD_BYTES = headOf('').length + 64;

/** The document's first field is the SHA-256 of all bytes after that field. */
export const seal = (fields: Fields): Uint8Array => {
  const body = Buffer.from(`${JSON.stringify({ format: 1, ...fields }).slice(1)}\n`);
  return Buffer.concat([Buffer.from(headOf(sha256(body))), body]);
};

/**
 * Checks and decodes a document that {@link seal} wrote.
 * @throws BackupError `BACKUP_CORRUPT`, `REPOSITORY_NEWER_FORMAT`
 */
export const unseal = <T>(
  store: ObjectStore,
  name: string,
  bytes: Uint8Array | undefined,
  decode: (fields: Fields) => T,
  formatMax = REPOSITORY_FORMAT,
): T => {
  if (bytes === undefined) throw new DamageError(store, name, 'is missing');
  if (textOf(bytes.subarray(0, HEAD_BYTES)) !== headOf(sha256(bytes.subarray(HEAD_BYTES)))) {
    throw new DamageError(store, name, 'does not match its checksum');
  }
  try {
    const fields = asFields(parseJson(bytes));
    refuseNewerFormat(store, name, asCount(fields.format, 1), formatMax);
    return decode(fields);
  } catch (error) {
    throw error instanceof RangeError ? new DamageError(store, name, `is malformed (${error.message})`) : error;
  }
};

export const refuseNewerFormat = (store: ObjectStore, name: string, format: number, formatMax: number): void => {
  if (format <= formatMax) return;
  throw new BackupError(
    'REPOSITORY_NEWER_FORMAT',
    `${name} in ${store.location} has format ${format}, and this version reads up to format ${formatMax}. ` +
      'Nothing was changed. Use a newer version of norikv.',
  );
};

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();

/** Undefined if the bytes are not JSON. */
export const parseJson = (bytes: Uint8Array): unknown => {
  try {
    return JSON.parse(textOf(bytes));
  } catch {
    return undefined;
  }
};

export const asFields = (value: unknown): Fields => {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields;
  throw new RangeError('expected an object');
};

export const asList = (value: unknown): readonly unknown[] => {
  if (Array.isArray(value)) return value;
  throw new RangeError('expected an array');
};

export const asCount = (value: unknown, min = 0, max = Number.MAX_SAFE_INTEGER): number => {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
  throw new RangeError(`expected an integer from ${min} to ${max}`);
};

export const asText = (value: unknown, pattern: RegExp): string => {
  if (typeof value === 'string' && pattern.test(value)) return value;
  throw new RangeError(`expected a string that matches ${pattern}`);
};

export const asClusterId = (value: unknown): string => asText(value, /^[0-9a-f]{1,64}$/);

export const optional = <T>(value: unknown, read: (value: unknown) => T): T | undefined =>
  value === undefined ? undefined : read(value);
