// Strings as keys and values, for the methods that treat a table as a map.
import { Buffer } from 'node:buffer';
import { isBytes } from 'nori-io';
import { checkBytes, SSTableError } from './errors.js';

/** A string stands for its UTF-8. */
export type BytesOrText = Uint8Array | string;

/** @throws SSTableError `SSTABLE_INVALID_OPTION` */
export function toBytes(what: 'key' | 'value', given: BytesOrText): Uint8Array {
  if (typeof given === 'string') {
    if (!/\p{Surrogate}/u.test(given)) return Buffer.from(given);
    const message = `A ${what} contains a lone surrogate, which UTF-8 cannot encode. Call toWellFormed(), or pass bytes`;
    throw new SSTableError('SSTABLE_INVALID_OPTION', message);
  }
  if (!isBytes(given)) {
    throw new SSTableError('SSTABLE_INVALID_OPTION', `A ${what} must be a string or a Uint8Array, not ${typeof given}`);
  }
  checkBytes(what, given);
  return given;
}

export const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
