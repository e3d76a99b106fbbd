// Splits the keys of a group snapshot into table files (docs/formats/group-snapshot.md).
import type { FileSystem } from 'nori-io';
import { SSTableError, SSTableReader } from 'nori-sstable';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import { groupOfStored } from '../storage/stored-entry.js';
import { IN_PARTS } from './snapshot-export.js';

const TABLES_MAX = 1 << 20;

/**
 * Writes each table to its own synced file, and returns their paths in key order. The caller syncs the directory, and
 * removes the files after a failure.
 * @param chunks the bytes after the applied state
 * @param pathPrefix is followed by the table's number and `.sst`
 * @param beforeWriting receives the approximate size of all tables
 * @param beforeTable receives the exact size of each
 * @param afterWriting receives each table before the next one is read
 * @throws NodeError `CORRUPTION` if the bytes are truncated
 */
export const receiveTables = async (
  fs: FileSystem,
  chunks: AsyncIterable<Uint8Array>,
  pathPrefix: string,
  beforeWriting?: (bytes: number) => Promise<void>,
  beforeTable?: (bytes: number) => Promise<void>,
  afterWriting?: (path: string) => Promise<void>,
): Promise<string[]> => {
  const source = new ChunkReader(chunks);
  const { bytes: approximateBytes, lengths } = await readSizes(source);
  const paths: string[] = [];
  const receive = async (bytes: number): Promise<void> => {
    if (paths.length >= TABLES_MAX) throw tooManyTables(TABLES_MAX + 1);
    await beforeTable?.(bytes);
    paths.push(`${pathPrefix}${paths.length}.sst`);
    await writeTable(fs, paths.at(-1)!, bytes, source);
    if (afterWriting !== undefined) await afterWriting(paths.at(-1)!);
  };
  await beforeWriting?.(approximateBytes);
  if (lengths === undefined) {
    for (let bytes = await source.length(); bytes > 0; bytes = await source.length()) await receive(bytes);
  } else for (const bytes of lengths) await receive(bytes);
  return paths;
};

/** The approximate size of all tables. @throws NodeError `CORRUPTION` if the bytes are truncated */
export const announcedBytes = async (chunks: AsyncIterable<Uint8Array>): Promise<number> =>
  (await readSizes(new ChunkReader(chunks))).bytes;

/** An export in parts has no `lengths`: each precedes its table. */
const readSizes = async (source: ChunkReader): Promise<{ bytes: number; lengths?: number[] }> => {
  const count = (await source.exactly(4)).getUint32(0);
  if (count === IN_PARTS) return { bytes: await source.length() };
  if (count > TABLES_MAX) throw tooManyTables(count);
  const lengths: number[] = [];
  for (let i = 0; i < count; i++) lengths.push(await source.length());
  return { bytes: lengths.reduce((sum, bytes) => sum + bytes, 0), lengths };
};

/**
 * Verifies the checksums of a received table, and that it holds only keys of `group`.
 * @throws NodeError `CORRUPTION`
 */
export const verifyReceived = async (fs: FileSystem, path: string, group: GroupId): Promise<void> => {
  const refused = (problem: string, cause?: unknown): NodeError =>
    new NodeError('CORRUPTION', `The received snapshot of group ${group} ${problem}. It was not installed.`, { cause });
  const reader = await SSTableReader.open({ fs, path }).catch((error: unknown) => {
    throw error instanceof SSTableError ? refused('has a table with corrupt metadata', error) : error;
  });
  try {
    const { entries, smallestKey, largestKey } = reader.properties;
    if (entries > 0 && (groupOfStored(smallestKey) !== group || groupOfStored(largestKey) !== group)) {
      throw refused('has keys of another group');
    }
    for await (const _ of reader.scrub()) if (reader.damage.size > 0) break;
    const [damage] = reader.damage.values();
    if (damage !== undefined) throw refused('has a corrupt block', damage.problem);
  } finally {
    await reader.close();
  }
};

const writeTable = async (fs: FileSystem, path: string, bytes: number, source: ChunkReader): Promise<void> => {
  const file = await fs.open(path, 'create');
  try {
    for (let at = 0; at < bytes;) {
      const chunk = await source.atMost(bytes - at);
      await file.write([chunk], at);
      at += chunk.length;
    }
    await file.datasync();
  } finally {
    await file.close();
  }
};

/** Reads pieces of given lengths from a stream of arbitrary chunks. */
class ChunkReader {
  readonly #iterator: AsyncIterator<Uint8Array>;
  #left: Uint8Array = new Uint8Array(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#iterator = chunks[Symbol.asyncIterator]();
  }

  async length(): Promise<number> {
    return Number((await this.exactly(8)).getBigUint64(0));
  }

  /** At least one byte, at most `bytes`. */
  async atMost(bytes: number): Promise<Uint8Array> {
    while (this.#left.length === 0) {
      const next = await this.#iterator.next();
      if (next.done === true) throw new NodeError('CORRUPTION', 'The received snapshot is truncated.');
      this.#left = next.value;
    }
    const piece = this.#left.subarray(0, bytes);
    this.#left = this.#left.subarray(piece.length);
    return piece;
  }

  async exactly(bytes: number): Promise<DataView> {
    const joined = new Uint8Array(bytes);
    for (let at = 0; at < bytes;) {
      const piece = await this.atMost(bytes - at);
      joined.set(piece, at);
      at += piece.length;
    }
    return new DataView(joined.buffer);
  }
}

const tooManyTables = (count: number): NodeError =>
  new NodeError('CORRUPTION', `The received snapshot declares ${count} tables; the limit is ${TABLES_MAX}.`);
