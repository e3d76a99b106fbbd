// The container of RaftNode's files (docs/formats/raft-node.md). The trailer comes last, so the content can be streamed:
//
//   content | trailer as MessagePack | trailer length u32 | trailer CRC-32C u32 | magic
import { decode, encode } from '@msgpack/msgpack';
import { crc32c, type File, type FileSystem, parentOf, readU32LE, writeU32LE } from 'nori-io';
import { corruptState, RaftError } from '../../errors.js';

/** Format 2 is only for a snapshot of streamed values, which a reader of format 1 would take for bytes. */
const VERSIONS = [1, 2];
/** "nrnd" */
const MAGIC = 0x646e726e;
const FOOTER_BYTES = 12;
const TRAILER_BYTES_MAX = 16 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
/** One sync of a whole large file would delay the log's syncs for seconds. */
const SYNC_EVERY_BYTES = 16 * 1024 * 1024;

export const REPLACE_MEMBER =
  "If other members have the data, replace this node: move its directory and the machine's own files away, start it, " +
  'and call removeMember and then addMember at another member. Otherwise keep those files, and start a new cluster ' +
  'with restoreFrom, from a backup or an intact raft-snapshot file.';

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface Trailer<Meta> {
  readonly version: number;
  readonly contentBytes: number;
  readonly contentChecksum: number;
  readonly meta: Meta;
}

/** Yields `content`, followed by its trailer and footer. */
export async function* withTrailer(content: Chunks, meta: unknown, version = 1): AsyncGenerator<Uint8Array> {
  let contentBytes = 0;
  let contentChecksum = 0;
  for await (const chunk of content) {
    contentBytes += chunk.length;
    contentChecksum = crc32c(chunk, 0, chunk.length, contentChecksum);
    yield chunk;
  }
  const trailer = encode({ version, contentBytes, contentChecksum, meta } satisfies Trailer<unknown>);
  const footer = new Uint8Array(FOOTER_BYTES);
  writeU32LE(footer, 0, trailer.length);
  writeU32LE(footer, 4, crc32c(trailer));
  writeU32LE(footer, 8, MAGIC);
  yield trailer;
  yield footer;
}

/** Creates and syncs a file. After an error it is deleted. */
export async function writeFile(fs: FileSystem, path: string, chunks: Chunks): Promise<void> {
  const file = await fs.open(path, 'create');
  try {
    await writeChunks(file, chunks).finally(() => file.close());
  } catch (error) {
    await discard(fs, path);
    throw error;
  }
}

async function writeChunks(file: File, chunks: Chunks): Promise<void> {
  const buffer = new Uint8Array(CHUNK_BYTES);
  let position = 0;
  let filled = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + CHUNK_BYTES - filled);
      buffer.set(part, filled);
      at += part.length;
      filled += part.length;
      if (filled < CHUNK_BYTES) break;
      await file.write([buffer], position);
      position += filled;
      filled = 0;
      if (position % SYNC_EVERY_BYTES === 0) await file.datasync();
    }
  }
  if (filled > 0) await file.write([buffer.subarray(0, filled)], position);
  await file.datasync();
}

export async function renameDurably(fs: FileSystem, from: string, to: string): Promise<void> {
  await fs.rename(from, to);
  await fs.syncDir(parentOf(to));
}

/** Gives the contents of a file that never changes a second name, which must be new. Its directory is not synced. */
export async function duplicate(fs: FileSystem, from: string, to: string): Promise<void> {
  try {
    await fs.link(from, to);
  } catch {
    // Some file systems have no hard links.
    await discard(fs, `${to}.tmp`);
    await writeFile(fs, `${to}.tmp`, scanRange(fs, from, 0, Number.POSITIVE_INFINITY));
    await fs.rename(`${to}.tmp`, to);
  }
}

/** Deletes a file that nothing needs. If that fails, the next start deletes it. */
export function discard(fs: FileSystem, path: string): Promise<void> {
  return fs.unlink(path).catch(() => {});
}

/** @param reused holds each chunk in turn. Default: each has its own buffer */
export async function* readRange(
  fs: FileSystem,
  path: string,
  from: number,
  to: number,
  reused?: Uint8Array,
): AsyncGenerator<Uint8Array> {
  const file = await fs.open(path, 'read');
  try {
    const end = Math.min(to, file.sizeSync());
    for (let position = from; position < end; position += CHUNK_BYTES) {
      const bytes = Math.min(CHUNK_BYTES, end - position);
      const chunk = reused?.subarray(0, bytes) ?? new Uint8Array(bytes);
      if ((await file.read(chunk, position)) < bytes) throw damaged(path, position, 'it is truncated');
      yield chunk;
    }
  } finally {
    await file.close();
  }
}

/** Like {@link readRange}, for a reader that keeps no chunk. */
export function scanRange(fs: FileSystem, path: string, from: number, to: number): AsyncGenerator<Uint8Array> {
  return readRange(fs, path, from, to, new Uint8Array(CHUNK_BYTES));
}

/** @throws RaftError RAFT_CORRUPT_STATE, RAFT_UNSUPPORTED_FORMAT */
export async function readTrailer<Meta>(fs: FileSystem, path: string): Promise<Trailer<Meta>> {
  const file = await fs.open(path, 'read');
  try {
    const footerAt = Math.max(0, file.sizeSync() - FOOTER_BYTES);
    const footer = new Uint8Array(FOOTER_BYTES);
    await file.read(footer, footerAt);
    const length = readU32LE(footer, 0);
    if (readU32LE(footer, 8) !== MAGIC || length === 0 || length > Math.min(footerAt, TRAILER_BYTES_MAX)) {
      throw damaged(path, footerAt, 'it has no valid footer');
    }
    const at = footerAt - length;
    const bytes = new Uint8Array(length);
    await file.read(bytes, at);
    if (crc32c(bytes) !== readU32LE(footer, 4)) throw damaged(path, at, 'its trailer fails the checksum');
    const trailer = decode(bytes) as Trailer<Meta>;
    if (!VERSIONS.includes(trailer.version)) {
      throw new RaftError('RAFT_UNSUPPORTED_FORMAT', `${path} has the format ${trailer.version}. Upgrade this node.`);
    }
    if (trailer.contentBytes !== at) throw damaged(path, at, `its content should end at ${trailer.contentBytes}`);
    return trailer;
  } finally {
    await file.close();
  }
}

/** Like {@link readTrailer}, but reads and checks the whole file. */
export async function verifyFile<Meta>(fs: FileSystem, path: string): Promise<Trailer<Meta>> {
  const trailer = await readTrailer<Meta>(fs, path);
  let checksum = 0;
  for await (const chunk of scanRange(fs, path, 0, trailer.contentBytes)) {
    checksum = crc32c(chunk, 0, chunk.length, checksum);
  }
  if (checksum !== trailer.contentChecksum) throw damaged(path, 0, 'its content fails the checksum');
  return trailer;
}

function damaged(path: string, offset: number, why: string): RaftError {
  return corruptState(`${path} is damaged at or after offset ${offset}: ${why}.`, REPLACE_MEMBER);
}
