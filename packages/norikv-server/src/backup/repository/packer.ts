import { crc32c, type EncryptionKey } from 'nori-io';
import { encrypt } from '../../adapters/backup/cipher.js';
import type { Piece, StoredObject } from './pieces.js';

/** A reader holds a few pieces in memory at a time. */
const PIECE_BYTES_MAX = 2 * 2 ** 20;
/** One buffer fills while the others upload. */
const BUFFERS_MAX = 3;

/** A piece whose `object` and `checksum` are set when its object has been stored. */
type OpenPiece = { -readonly [Field in keyof Piece]: Piece[Field] };

const NOT_STORED: StoredObject = { serial: -1, sha256: '', bytes: 0 };

/** The buffers of a writer, which its drafts reuse. */
export class BufferPool {
  readonly #free: Uint8Array[] = [];

  constructor(readonly bufferBytes: number) {}

  take(): Uint8Array {
    return this.#free.pop() ?? new Uint8Array(this.bufferBytes);
  }

  give(buffer: Uint8Array): void {
    if (this.#free.length < BUFFERS_MAX) this.#free.push(buffer);
  }
}

/**
 * Packs the bytes of many streams into objects, in the order in which they arrive, and uploads each full object in the
 * background. After an upload has failed, every call fails.
 */
export class Packer {
  readonly #pool: BufferPool;
  readonly #put: (bytes: Uint8Array) => Promise<StoredObject>;
  readonly #key: EncryptionKey | undefined;
  readonly #uploads = new Set<Promise<void>>();
  #open: { readonly buffer: Uint8Array; readonly pieces: OpenPiece[]; length: number } | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(pool: BufferPool, put: (bytes: Uint8Array) => Promise<StoredObject>, key?: EncryptionKey) {
    this.#pool = pool;
    this.#put = put;
    this.#key = key;
  }

  /** Copies `bytes`, and appends their pieces to `stream`. The pieces are complete after {@link flush}. */
  async append(stream: Piece[], bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      if (this.#failure !== undefined) throw this.#failure.error;
      if (this.#open === undefined && this.#uploads.size >= BUFFERS_MAX) await Promise.race(this.#uploads);
      else at += this.#copy(stream, bytes.subarray(at));
    }
  }

  /** Stores everything that was appended. */
  async flush(): Promise<void> {
    this.#upload();
    await Promise.all(this.#uploads);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Drops what is buffered, and fails later calls with `error`. Resolves when no upload is running. */
  async abort(error: Error): Promise<void> {
    this.#failure ??= { error };
    if (this.#open !== undefined) this.#pool.give(this.#open.buffer);
    this.#open = undefined;
    await Promise.all(this.#uploads);
  }

  /** Returns how many bytes fitted into one piece. */
  #copy(stream: Piece[], bytes: Uint8Array): number {
    const open = (this.#open ??= { buffer: this.#pool.take(), pieces: [], length: 0 });
    let piece = open.pieces.at(-1);
    if (piece === undefined || piece !== stream.at(-1) || piece.bytes === PIECE_BYTES_MAX) {
      piece = { object: NOT_STORED, offset: open.length, bytes: 0, checksum: 0 };
      open.pieces.push(piece);
      stream.push(piece);
    }
    const count = Math.min(bytes.length, open.buffer.length - open.length, PIECE_BYTES_MAX - piece.bytes);
    open.buffer.set(bytes.subarray(0, count), open.length);
    open.length += count;
    piece.bytes += count;
    if (open.length === open.buffer.length) this.#upload();
    return count;
  }

  #upload(): void {
    if (this.#open === undefined) return;
    const { buffer, pieces, length } = this.#open;
    this.#open = undefined;
    for (const piece of pieces) {
      const bytes = buffer.subarray(piece.offset, piece.offset + piece.bytes);
      if (this.#key !== undefined) piece.seal = encrypt(this.#key, bytes);
      piece.checksum = crc32c(bytes);
    }
    const upload: Promise<void> = this.#put(buffer.subarray(0, length))
      .then((object) => {
        for (const piece of pieces) piece.object = object;
      })
      .catch((error: unknown) => {
        this.#failure ??= { error };
      })
      .finally(() => {
        this.#uploads.delete(upload);
        this.#pool.give(buffer);
      });
    this.#uploads.add(upload);
  }
}
