// Formats keys as the JSON Lines of `norikv export`.
import { bytesField } from '../../adapters/http/bytes-field.js';
import type { ScanEntry } from '../../domain/kv/read.js';

/** Ends an export of a snapshot that has failed. It is not a valid row, so no release imports the file. */
export const INCOMPLETE_LINE = '{"incompleteExport":true}\n';

const CHUNK_CHARS = 64 * 1024;
/** JSON allows these unescaped, but terminals act on them, and editors drop them or break the line. */
const FRAGILE = /[\u007f-\u009f\u2028\u2029\ufeff]/g;

const escapeFragile = (text: string): string =>
  text.replace(FRAGILE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

const lineOf = ({ key, value, version: { term, index }, expiresAtMs = 0 }: ScanEntry): string => {
  const row = Object.assign(bytesField('key', key), bytesField('value', value), { version: { term, index } });
  return `${JSON.stringify(expiresAtMs === 0 ? row : Object.assign(row, { expiresAtMs }))}\n`;
};

/**
 * Writes one line per entry, in chunks of whole lines, and waits for each write. Returns the number of entries.
 * @param onProgress receives the number of entries written so far
 */
export const exportLines = async (
  entries: AsyncIterable<ScanEntry> | Iterable<ScanEntry>,
  write: (text: string) => Promise<void>,
  onProgress: (count: number) => void = () => {},
): Promise<number> => {
  let count = 0;
  let chunk = '';
  const flush = (): Promise<void> => {
    const text = escapeFragile(chunk);
    chunk = '';
    return write(text);
  };
  try {
    for await (const entry of entries) {
      chunk += lineOf(entry);
      count++;
      if (chunk.length < CHUNK_CHARS) continue;
      await flush();
      onProgress(count);
    }
  } finally {
    // The error of a scan names its last key, so that key must have been written.
    if (chunk !== '') await flush();
  }
  return count;
};
