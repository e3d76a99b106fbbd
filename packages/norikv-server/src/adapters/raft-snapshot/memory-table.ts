// Exports keys as a table in memory, for a node that cannot write files.
import type { Clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import type { Cursor } from 'nori-lsm';
import { SSTableWriter } from 'nori-sstable';
import { NodeError } from '../../domain/node-error.js';
import type { TableCompression } from '../storage/table-compression.js';

const PATH = '/snapshot.sst';
const KIND_PUT = 1;
/** An ingestion assigns the real sequence number. */
const SEQUENCE = 1;
/** The table is built on the event loop, which gets a turn after this many bytes. */
const TURN_BYTES = 64 * 1024;

export interface MemoryTable {
  /** Undefined if the cursor has no entry. */
  readonly content: Uint8Array | undefined;
  /** The first key that did not fit. */
  readonly next: Uint8Array | undefined;
}

/** Writes the entries of a cursor until they exceed `bytesMax`. The caller closes the cursor. */
export const writeMemoryTable = async (
  cursor: Cursor,
  bytesMax: number,
  compression: TableCompression,
  clock: Clock,
): Promise<MemoryTable> => {
  const fs = new MemoryFileSystem();
  const table = SSTableWriter.createSync({ fs, path: PATH, compression });
  const pause = async (): Promise<void> => {
    await (cursor.pendingRead ?? new Promise<void>((resolve) => clock.nextTurn(resolve)));
    // A closed cursor would look like the end of the keys.
    if (!cursor.isUnderWay && !cursor.valid) throw new NodeError('UNAVAILABLE', 'The storage was closed.');
  };
  let bytes = 0;
  for (let pausedAtBytes = 0; ; cursor.next()) {
    for (; cursor.isUnderWay; cursor.resume()) await pause();
    if (!cursor.valid || bytes >= bytesMax) break;
    const { key, value, expiresAtMs } = cursor;
    table.add(key, SEQUENCE, KIND_PUT, expiresAtMs, value);
    bytes += key.length + value.length;
    if (bytes - pausedAtBytes < TURN_BYTES) continue;
    pausedAtBytes = bytes;
    await pause();
  }
  if (bytes === 0) return { content: undefined, next: undefined };
  table.finishSync();
  const file = fs.openSync(PATH, 'read');
  const content = new Uint8Array(file.sizeSync());
  file.readSync(content, 0);
  return { content, next: cursor.valid ? cursor.key : undefined };
};
