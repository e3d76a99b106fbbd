// Synchronous compression codecs for log records and table blocks.
//
//   ID      name     compressed form
//   0       none     the input, unchanged
//   1       lz4      one LZ4 block
//   2       deflate  one raw deflate stream (RFC 1951), level 1
//   3       zstd     one Zstandard frame (RFC 8878), level 1
//
// Codecs add no header, so the caller stores the uncompressed size. `compressWithSize` and `decompressWithSize`
// implement the stored form that logs and tables share:
//
//   varint  uncompressed size
//   …       compressed bytes
import { Buffer } from 'node:buffer';
import type zlib from 'node:zlib';
import { builtinModule } from './builtin-module.js';
import { IoError } from './io-error.js';
import { compressLz4, decompressLz4, loadLz4 } from './lz4-block.js';
import { readVarint, VarintCursor, varintSize, writeVarint } from './varint.js';
import { throughZlibGate } from './zlib-gate.js';

/** Name of a compression codec. */
export type Compression = 'none' | 'lz4' | 'deflate' | 'zstd';

/** Compresses and decompresses. Get one from {@link codecFor}. */
export interface Codec {
  readonly name: Compression;
  /** The codec's ID in stored data. */
  readonly id: number;
  /**
   * Compresses `source[start, end)`. The `none` codec returns a view of `source`.
   * @param allocate provides the memory of the result, once the input has been read. Default: a new buffer
   * @throws IoError `IO_UNSUPPORTED` if the input exceeds {@link COMPRESSION_BYTES_MAX}
   */
  compress(source: Uint8Array, start: number, end: number, allocate?: (bytes: number) => Uint8Array): Uint8Array;
  /**
   * Decompresses `source[start, end)` to exactly `bytes` bytes. The `none` codec returns a view of `source`. Memory use
   * is proportional to `bytes` and `end - start`, whatever the input.
   * @param allocate as for {@link Codec.compress}
   * @throws IoError `IO_CORRUPT` if the input is invalid or has a different uncompressed size
   */
  decompress(
    source: Uint8Array,
    start: number,
    end: number,
    bytes: number,
    allocate?: (bytes: number) => Uint8Array,
  ): Uint8Array;
}

/** Maximum uncompressed size: 1 GiB. */
export const COMPRESSION_BYTES_MAX = 2 ** 30;

/** Compression must save at least 1/8 of the input. */
const SAVING_PARTS = 8;
const SCRATCH_BYTES = 128 * 1024;
const CHUNK_BYTES_MIN = 64;
const CHUNK_BYTES_MAX = 1024 * 1024;

type Allocate = (bytes: number) => Uint8Array;

const newMemory: Allocate = (bytes) => new Uint8Array(bytes);
/** Holds compressed bytes until it is clear that they are worth keeping. */
let scratch: Uint8Array | undefined;
const scratchMemory: Allocate = (bytes) =>
  bytes > SCRATCH_BYTES ? newMemory(bytes) : (scratch ??= newMemory(SCRATCH_BYTES)).subarray(0, bytes);

class FunctionCodec implements Codec {
  readonly name: Compression;
  readonly id: number;
  readonly #compress: (source: Uint8Array, allocate?: Allocate) => Uint8Array;
  readonly #decompress: (source: Uint8Array, bytes: number, allocate?: Allocate) => Uint8Array;

  constructor(
    name: Compression,
    id: number,
    compress: (source: Uint8Array, allocate?: Allocate) => Uint8Array,
    decompress: (source: Uint8Array, bytes: number, allocate?: Allocate) => Uint8Array,
  ) {
    this.name = name;
    this.id = id;
    this.#compress = compress;
    this.#decompress = decompress;
  }

  compress(source: Uint8Array, start: number, end: number, allocate?: Allocate): Uint8Array {
    if (end - start > COMPRESSION_BYTES_MAX) {
      throw unsupported(`Cannot compress ${end - start} bytes: the limit is ${COMPRESSION_BYTES_MAX}`);
    }
    return this.#compress(source.subarray(start, end), allocate);
  }

  decompress(source: Uint8Array, start: number, end: number, bytes: number, allocate?: Allocate): Uint8Array {
    if (!(bytes >= 0 && bytes <= COMPRESSION_BYTES_MAX)) {
      throw corrupt(`${this.name}: a size of ${bytes} is not between 0 and ${COMPRESSION_BYTES_MAX}`);
    }
    let result: Uint8Array;
    try {
      result = this.#decompress(source.subarray(start, end), bytes, allocate);
    } catch (error) {
      throw corrupt(`${this.name}: ${(error as Error).message}`, error);
    }
    if (result.length === bytes) return result;
    throw corrupt(`${this.name}: the output has ${result.length} bytes, not ${bytes}`);
  }
}

const NONE = new FunctionCodec(
  'none',
  0,
  (source, allocate) => placed(source, allocate),
  (source, _, allocate) => placed(source, allocate),
);

const LZ4 = new FunctionCodec(
  'lz4',
  1,
  (source, allocate = newMemory) => compressLz4(source, allocate),
  (source, bytes, allocate = newMemory) => decompressLz4(source, bytes, allocate),
);

const DEFLATE = new FunctionCodec(
  'deflate',
  2,
  (source, allocate) => {
    const options = { level: 1, chunkSize: chunkBytes(source.length) };
    return placed(plain(throughZlibGate(() => builtinModule('node:zlib').deflateRawSync(source, options))), allocate);
  },
  (source, bytes, allocate) => placed(inflated(source, bytes, builtinModule('node:zlib').inflateRawSync), allocate),
);

const ZSTD = new FunctionCodec(
  'zstd',
  3,
  (source, allocate) => {
    const { zstdCompressSync, constants } = builtinModule('node:zlib');
    const options = { params: { [constants.ZSTD_c_compressionLevel]: 1 }, chunkSize: frameRoom(source.length) };
    return placed(plain(throughZlibGate(() => zstdCompressSync(source, options))), allocate);
  },
  (source, bytes, allocate) => placed(inflated(source, bytes, builtinModule('node:zlib').zstdDecompressSync), allocate),
);

/**
 * Returns the codec for a name or a stored ID.
 * @throws IoError `IO_UNSUPPORTED` if the codec is unknown, or is `lz4` in a process without WebAssembly
 */
export function codecFor(compression: Compression | number): Codec {
  switch (compression) {
    case 'none':
    case NONE.id:
      return NONE;
    case 'lz4':
    case LZ4.id:
      return checkedLz4();
    case 'deflate':
    case DEFLATE.id:
      return DEFLATE;
    case 'zstd':
    case ZSTD.id:
      return ZSTD;
    default:
      throw unsupported(`Unknown compression ${compression}; a later version of this library may support it`);
  }
}

/**
 * Returns the uncompressed size as a varint, followed by the compressed `source[start, end)`. Returns undefined if that
 * saves less than an eighth; store the bytes uncompressed in that case.
 * @param allocate as for {@link Codec.compress}. It may return a part of `source`, to compress in place
 */
export function compressWithSize(
  codec: Codec,
  source: Uint8Array,
  start: number,
  end: number,
  allocate: (bytes: number) => Uint8Array = newMemory,
): Uint8Array | undefined {
  const bytes = end - start;
  if (codec === NONE) return undefined;
  const compressed = codec.compress(source, start, end, scratchMemory);
  const sizeBytes = varintSize(bytes);
  if (sizeBytes + compressed.length > bytes - bytes / SAVING_PARTS) return undefined;
  const stored = allocate(sizeBytes + compressed.length);
  writeVarint(stored, 0, bytes);
  stored.set(compressed, sizeBytes);
  return stored;
}

/**
 * Reverses {@link compressWithSize}.
 * @param allocate as for {@link Codec.compress}
 * @throws IoError `IO_CORRUPT` if the input is invalid or declares a size above `bytesMax`
 */
export function decompressWithSize(
  codec: Codec,
  source: Uint8Array,
  start: number,
  end: number,
  bytesMax: number,
  allocate?: (bytes: number) => Uint8Array,
): Uint8Array {
  const cursor = new VarintCursor();
  const at = readVarint(source, start, cursor, end);
  if (at < 0) throw corrupt(`${codec.name}: the size is ${cursor.problem}`);
  if (cursor.value > bytesMax) throw corrupt(`${codec.name}: a size of ${cursor.value} is above ${bytesMax}`);
  return codec.decompress(source, at, end, cursor.value, allocate);
}

function checkedLz4(): Codec {
  try {
    loadLz4();
  } catch (error) {
    throw unsupported('Compression lz4 needs WebAssembly, which cannot be used in this process', error);
  }
  return LZ4;
}

/** Copies a result to the caller's memory, if there is any. */
function placed(result: Uint8Array, allocate: Allocate | undefined): Uint8Array {
  if (allocate === undefined) return result;
  const memory = allocate(result.length);
  memory.set(result);
  return memory;
}

/** Decompresses with a synchronous node:zlib function, and checks that it consumed all of `source`. */
function inflated(
  source: Uint8Array,
  bytes: number,
  inflate: (source: Uint8Array, options: Omit<zlib.ZlibOptions, 'dictionary'>) => Uint8Array,
): Uint8Array {
  // With one spare byte, zlib finds the end of the stream without allocating a second chunk.
  const options = { info: true, maxOutputLength: Math.max(1, bytes), chunkSize: chunkBytes(bytes + 1) };
  const { buffer, engine } = throughZlibGate(() => inflate(source, options)) as unknown as {
    readonly buffer: Uint8Array;
    readonly engine: { readonly bytesWritten: number };
  };
  const rest = source.subarray(engine.bytesWritten);
  if (rest.length === 0 || isEmptyFrame(rest)) return plain(buffer);
  throw new RangeError(`${rest.length} bytes follow the end of the stream`);
}

/** Node.js 26.10 and earlier append this to a frame that exactly fills a chunk. Stored data may contain it. */
const EMPTY_FRAME = Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 0x20, 0x00, 0x01, 0x00, 0x00);

function isEmptyFrame(bytes: Uint8Array): boolean {
  return bytes.length === EMPTY_FRAME.length && EMPTY_FRAME.every((byte, i) => bytes[i] === byte);
}

/** An output size above the worst-case frame size, so that no frame fills its chunk. See {@link EMPTY_FRAME}. */
function frameRoom(bytes: number): number {
  return Math.max(Buffer.poolSize >>> 1, bytes + (bytes >>> 8) + 128);
}

/**
 * An output chunk size too large for Node's shared Buffer pool. If a caller enqueued a pooled result in a byte stream,
 * that would detach the pool for every other Buffer.
 */
function chunkBytes(bytes: number): number {
  return Math.min(CHUNK_BYTES_MAX, Math.max(CHUNK_BYTES_MIN, Buffer.poolSize >>> 1, bytes));
}

/** A view without Buffer's own methods (its `slice` does not copy). */
function plain(buffer: Uint8Array): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
}

function corrupt(detail: string, cause?: unknown): IoError {
  return new IoError('IO_CORRUPT', `Cannot decompress ${detail}`, { path: '', cause });
}

function unsupported(message: string, cause?: unknown): IoError {
  return new IoError('IO_UNSUPPORTED', message, { path: '', cause });
}
