// Strings as keys and values, for the methods that treat a table as a map.
import { Buffer } from 'node:buffer';
import { isBytes } from 'nori-io';
import { checkBytes, SSTableError } from './errors.js';

/** A string stands for its UTF-8. */
export type BytesOrText = Uint8Array | string;

/** @throws SSTableError `SSTABLE_INVALID_OPTION` */
export function toBytes(what: 'key' | 'value', given: BytesOrText): Uint8Array {
  if (typeof given === 'string') return Buffer.from(given);
  if (!isBytes(given)) {
    throw new SSTableError('SSTABLE_INVALID_OPTION', `A ${what} must be a string or a Uint8Array, not ${typeof given}`);
  }
  checkBytes(what, given);
  return given;
}

export const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
