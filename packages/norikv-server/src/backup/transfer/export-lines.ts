// Formats keys as the JSON Lines of `norikv export`.
import { EntryWriter } from '../../adapters/http/entry-writer.js';
import type { ScanEntry } from '../../domain/kv/read.js';

/** Ends an export that has failed. It is not a valid row, so no release imports the file. */
export const INCOMPLETE_LINE = '{"incompleteExport":true}\n';

const CHUNK_BYTES = 64 * 1024;
/** JSON allows these unescaped, but terminals act on them, and editors drop them or break the line. */
const FRAGILE = /[\u007f-\u009f\u2028\u2029\ufeff]/g;

const escapeFragile = (text: string): string =>
  text.replace(FRAGILE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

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
  const chunk = new EntryWriter();
  const flush = (): Promise<void> => write(escapeFragile(chunk.take().toString()));
  try {
    for await (const entry of entries) {
      chunk.ascii('{').fields(entry, true).ascii('}\n');
      count++;
      if (chunk.length < CHUNK_BYTES) continue;
      await flush();
      onProgress(count);
    }
  } finally {
    // The error of a scan names its last key, so that key must have been written.
    if (chunk.length > 0) await flush();
  }
  return count;
};
