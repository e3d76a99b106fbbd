// A small file that is replaced atomically: written to a temporary file, synced and renamed. It ends with a
// little-endian CRC-32C.
import { crc32c, type File, type FileSystem, IoError, parentOf, readU32LE, writeU32LE } from 'nori-io';
import { NodeError } from '../../domain/node-error.js';
import { dataCorrupt } from '../../domain/startup-error.js';
import type { FenceFile } from '../../ports/fence-file.js';
import type { MetaFile } from '../../ports/meta-file.js';

const CHECKSUM_BYTES = 4;
const CHUNK_BYTES = 1024 * 1024;

/** Durably replaces the file at `path`, by way of `PATH.tmp`. A crash leaves the old content or the new one. */
export const replaceFile = async (fs: FileSystem, path: string, content: readonly Uint8Array[]): Promise<void> => {
  const temporary = `${path}.tmp`;
  if ((await fs.stat(temporary)) !== undefined) await fs.unlink(temporary);
  const file = await fs.open(temporary, 'create', 0o600);
  try {
    await file.write(content, 0);
    await file.datasync();
  } finally {
    await file.close();
  }
  await fs.rename(temporary, path);
  await fs.syncDir(parentOf(path));
};

/** Verifies the checksum in constant memory. */
const isIntact = async (file: File): Promise<boolean> => {
  const chunk = new Uint8Array(CHUNK_BYTES);
  const end = file.sizeSync() - CHECKSUM_BYTES;
  let checksum = 0;
  for (let at = 0; at < end; at += CHUNK_BYTES) {
    checksum = crc32c(chunk, 0, await file.read(chunk.subarray(0, end - at), at), checksum);
  }
  await file.read(chunk, end);
  return checksum === readU32LE(chunk, 0);
};

/** The file's directory must exist. */
export class AtomicFile implements MetaFile, FenceFile {
  readonly #fs: FileSystem;
  readonly #path: string;

  constructor(fs: FileSystem, path: string) {
    this.#fs = fs;
    this.#path = path;
  }

  async load(): Promise<Uint8Array | undefined> {
    if ((await this.#fs.stat(this.#path)) === undefined) return undefined;
    const file = await this.#fs.open(this.#path, 'read').catch((cause: unknown) => {
      throw cause instanceof IoError && cause.code === 'IO_CORRUPT'
        ? dataCorrupt(`${this.#path} is damaged`, cause)
        : cause;
    });
    try {
      // The meta state has no size limit. So a large file must pass its checksum before it gets any memory.
      if (file.sizeSync() > CHUNK_BYTES && !(await isIntact(file))) throw dataCorrupt(`${this.#path} is damaged`);
      const all = new Uint8Array(file.sizeSync());
      const length = await file.read(all, 0);
      const end = length - CHECKSUM_BYTES;
      if (end < 0 || crc32c(all.subarray(0, end)) !== readU32LE(all, end)) {
        throw dataCorrupt(`${this.#path} is damaged`);
      }
      return all.subarray(0, end);
    } finally {
      await file.close();
    }
  }

  async save(bytes: Uint8Array): Promise<void> {
    const checksum = new Uint8Array(CHECKSUM_BYTES);
    writeU32LE(checksum, 0, crc32c(bytes));
    try {
      await replaceFile(this.#fs, this.#path, [bytes, checksum]);
    } catch (cause) {
      if (!(cause instanceof IoError && cause.code === 'IO_NO_SPACE')) throw cause;
      throw new NodeError('RESOURCE_EXHAUSTED', cause.message, { cause });
    }
  }

  async remove(): Promise<void> {
    if ((await this.#fs.stat(this.#path)) !== undefined) await this.#fs.unlink(this.#path);
    await this.#fs.syncDir(parentOf(this.#path));
  }
}
