// Formats keys as the JSON Lines of `norikv export`.
import { EntryWriter } from '../../adapters/http/entry-writer.js';
import type { ScanEntry } from '../../domain/kv/read.js';

/** JSON Lines has no end marker. So every row but the last says that more follow, and a cut export is not importable. */
const MORE_FOLLOW = ',"more":true}\n';
const LAST_ROW = '}\n';
/** No output at all is what a failed command prints. An empty line has no rows for `jq` either. */
const NO_ROWS = '\n';

const CHUNK_BYTES = 64 * 1024;
/** JSON allows these unescaped, but terminals act on them, and editors drop them or break the line. */
const FRAGILE = /[\u007f-\u009f\u2028\u2029\ufeff]/g;

const escapeFragile = (text: string): string =>
  text.replace(FRAGILE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

export interface ExportOptions {
  /** Receives the number of entries written so far. */
  readonly onProgress?: ((count: number) => void) | undefined;
  /** Asked after the last entry. False: keys are missing, so the output must end like a cut export. */
  readonly isWhole?: (() => boolean) | undefined;
}

/** Writes one line per entry, in chunks of whole lines, and waits for each write. Returns the number of entries. */
export const exportLines = async (
  entries: AsyncIterable<ScanEntry> | Iterable<ScanEntry>,
  write: (text: string) => Promise<void>,
  { onProgress, isWhole }: ExportOptions = {},
): Promise<number> => {
  let count = 0;
  let hasEnded = false;
  // Between entries, the chunk ends inside the latest row.
  const chunk = new EntryWriter();
  const flush = (): Promise<void> => write(escapeFragile(chunk.take().toString()));
  try {
    for await (const entry of entries) {
      if (count > 0) chunk.ascii(MORE_FOLLOW);
      if (chunk.length >= CHUNK_BYTES) {
        await flush();
        onProgress?.(count);
      }
      chunk.ascii('{').fields(entry, true);
      count++;
    }
    hasEnded = isWhole?.() ?? true;
  } finally {
    // The error of a scan names its last key, so that key must have been written.
    if (chunk.length > 0) chunk.ascii(hasEnded ? LAST_ROW : MORE_FOLLOW);
    else if (hasEnded) chunk.ascii(NO_ROWS);
    if (chunk.length > 0) await flush();
  }
  return count;
};
