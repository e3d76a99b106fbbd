import { dirname } from 'node:path';
import { checkOptions } from '../check-options.js';
import { compareKeys } from '../compare.js';
import { SSTableError } from '../errors.js';
import { fileSystemOf } from '../location.js';
import { type BytesOrText, toBytes } from '../text.js';
import type { TableProperties } from '../types.js';
import { SSTableWriter } from './sstable-writer.js';
import { type SSTableWriterOptions, TABLE_NAMES } from './writer-options.js';

type Pair<T> = readonly [key: T, value: T];
type Pairs = Iterable<Pair<BytesOrText>> | AsyncIterable<Pair<BytesOrText>>;

/** Options of {@link writeTable}. */
export interface WriteTableOptions extends Omit<SSTableWriterOptions, 'keyFile'> {
  /** The keys are unique and ascend bytewise, so they are streamed instead of sorted in memory. Default: false. */
  readonly sorted?: boolean | undefined;
}

/**
 * Writes pairs of key and value to a table, which atomically and durably replaces any file at `path`. Of equal keys,
 * the last wins. It uses the files `path.partial` and `path.lock`, and takes over those of a crashed run.
 * @throws SSTableError as `SSTableWriter`; IoError, such as `IO_LOCKED` while another call writes the same path
 */
export async function writeTable(options: WriteTableOptions, entries: Pairs): Promise<TableProperties> {
  checkOptions('writeTable', options, [...TABLE_NAMES, 'sorted']);
  const fs = fileSystemOf(options);
  if (typeof entries !== 'object' || entries === null) throw notPairs();
  if (!(Symbol.iterator in entries || Symbol.asyncIterator in entries)) throw notPairs();
  // Iteration starts before any await, because a source such as readline drops what it emits earlier.
  const source = Symbol.asyncIterator in entries ? entries[Symbol.asyncIterator]() : entries[Symbol.iterator]();
  const started = { [Symbol.asyncIterator]: () => source } as Pairs;
  const { path, sorted, ...settings } = options;
  const partial = `${path}.partial`;
  const lock = await fs.lock(`${path}.lock`);
  let writer: SSTableWriter | undefined;
  try {
    if (await fs.stat(partial)) await fs.unlink(partial);
    writer = await SSTableWriter.create({ ...settings, path: partial });
    for await (const entry of sorted ? started : await sortedByKey(started)) {
      writer.put(...checked(entry));
      if (writer.needsDrain) await writer.drain();
    }
    const properties = await writer.finish();
    await fs.rename(partial, path);
    await fs.syncDir(dirname(path));
    return properties;
  } catch (error) {
    await writer?.abandon().catch(() => {});
    throw error;
  } finally {
    await lock.release();
  }
}

async function sortedByKey(entries: Pairs): Promise<Pair<BytesOrText>[]> {
  const all: [Uint8Array, BytesOrText][] = [];
  for await (const entry of entries) {
    const [key, value] = checked(entry);
    // The source may reuse its buffers, as a cursor does.
    const kept = typeof value === 'string' ? value : new Uint8Array(toBytes('value', value));
    all.push([new Uint8Array(toBytes('key', key)), kept]);
  }
  all.sort((a, b) => compareKeys(a[0], b[0]));
  return all.filter(([key], at) => at === all.length - 1 || compareKeys(key, all[at + 1]![0]) !== 0);
}

function checked(entry: Pair<BytesOrText>): Pair<BytesOrText> {
  if (!Array.isArray(entry)) throw notPairs();
  return entry;
}

const notPairs = (): SSTableError =>
  new SSTableError('SSTABLE_INVALID_OPTION', 'The entries must be [key, value] pairs, as from a Map or Object.entries');
