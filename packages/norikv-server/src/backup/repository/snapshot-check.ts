import { MemoryFileSystem } from 'nori-io/memory';
import { SSTableError, SSTableReader } from 'nori-sstable';
import { IN_PARTS } from '../../adapters/raft-snapshot/snapshot-export.js';

/** The next field of a snapshot. */
interface Field {
  readonly bytes: number;
  readonly isTable?: boolean;
}

/** The fields of docs/formats/group-snapshot.md. It is resumed with the bytes of each. */
function* snapshotFields(): Generator<Field, void, Buffer> {
  yield { bytes: (yield { bytes: 4 }).readUInt32BE() };
  const count = (yield { bytes: 4 }).readUInt32BE();
  if (count === IN_PARTS) {
    yield { bytes: 8 };
    for (let bytes = yield* length(); bytes > 0; bytes = yield* length()) yield { bytes, isTable: true };
  } else {
    const lengths: number[] = [];
    while (lengths.length < count) lengths.push(yield* length());
    for (const bytes of lengths) yield { bytes, isTable: true };
  }
}

function* length(): Generator<Field, number, Buffer> {
  return Number((yield { bytes: 8 }).readBigUInt64BE());
}

/**
 * Checks the framing of a group snapshot and every block of its tables. It is fed chunks, so that one pass over an
 * object serves all groups in it, and it holds one table in memory. Methods throw a RangeError.
 */
export class SnapshotCheck {
  readonly #fields = snapshotFields();
  #unclaimedBytes: number;
  /** Undefined after the last field. */
  #field: (Field & { readonly buffer: Buffer; filled: number }) | undefined;
  #tables = 0;

  constructor(snapshotBytes: number) {
    this.#unclaimedBytes = snapshotBytes;
    this.#field = { bytes: 0, buffer: Buffer.alloc(0), filled: 0 };
  }

  async push(chunk: Uint8Array): Promise<void> {
    let rest = chunk;
    for (let field = this.#field; field !== undefined; field = this.#field = this.#next(field.buffer)) {
      const part = rest.subarray(0, field.bytes - field.filled);
      field.buffer.set(part, field.filled);
      field.filled += part.length;
      rest = rest.subarray(part.length);
      if (field.filled < field.bytes) return;
      if (field.isTable === true) await checkTable(field.buffer, `table ${++this.#tables}`);
    }
    if (rest.length > 0) throw new RangeError('bytes follow its last table');
  }

  expectEnd(): void {
    if (this.#field !== undefined || this.#unclaimedBytes > 0) throw new RangeError('it is truncated');
  }

  #next(previous: Buffer) {
    const { value, done } = this.#fields.next(previous);
    if (done === true) return undefined;
    this.#unclaimedBytes -= value.bytes;
    if (this.#unclaimedBytes < 0) throw new RangeError('it is truncated');
    return { ...value, buffer: Buffer.allocUnsafe(value.bytes), filled: 0 };
  }
}

const checkTable = async (bytes: Uint8Array, path: string): Promise<void> => {
  const fs = new MemoryFileSystem();
  const file = await fs.open(path, 'create');
  await file.write([bytes], 0);
  await file.close();
  try {
    const table = await SSTableReader.open({ fs, path });
    await table.verify().finally(() => table.close());
  } catch (error) {
    throw error instanceof SSTableError ? new RangeError(error.message, { cause: error }) : error;
  }
};
