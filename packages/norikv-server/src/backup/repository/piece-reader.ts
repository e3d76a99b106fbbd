import { crc32c, type EncryptionKey } from 'nori-io';
import { decrypt } from '../../adapters/backup/cipher.js';
import type { ObjectStore } from '../stores/object-store.js';
import { DamageError, objectName, readFile } from './layout.js';
import { inWriteOrder, type Piece, type StoredObject } from './pieces.js';

/** Smaller pieces are fetched together with their neighbours. */
const SMALL_BYTES = 128 * 1024;
const SPAN_BYTES_MAX = 2 * 2 ** 20;
const CACHE_BYTES_MAX = 32 * 2 ** 20;

/** A range of an object that holds several small pieces. */
interface Span {
  readonly object: StoredObject;
  readonly offset: number;
  bytes: number;
  unreadPieces: number;
  wasFetched: boolean;
}

/**
 * Reads the pieces of one backup in any order, with few requests, and fetches each about once.
 *
 * A large piece is one ranged read. Small pieces that lie close together form a span, which is fetched for the first of
 * them and cached until the last has been read. If the cache has to evict a span, its other pieces are read singly.
 */
export class PieceReader {
  readonly #store: ObjectStore;
  readonly #spans = new Map<Piece, Span>();
  /** Oldest first. */
  readonly #cache = new Map<Span, Promise<Uint8Array | undefined>>();
  #cachedBytes = 0;

  /** @param pieces all that may be read */
  constructor(store: ObjectStore, pieces: readonly Piece[]) {
    this.#store = store;
    let span: Span | undefined;
    for (const piece of pieces.filter(({ bytes }) => bytes < SMALL_BYTES).sort(inWriteOrder)) {
      const { object, offset, bytes } = piece;
      if (span === undefined || !canJoin(span, piece)) {
        span = { object, offset, bytes, unreadPieces: 0, wasFetched: false };
      }
      span.bytes = Math.max(span.bytes, offset + bytes - span.offset);
      span.unreadPieces++;
      this.#spans.set(piece, span);
    }
  }

  /** The verified bytes of a piece, which belong to the caller. @throws DamageError */
  async read(piece: Piece, key?: EncryptionKey): Promise<Uint8Array> {
    const bytes = openPiece(this.#store, piece, await this.#fetch(piece), key);
    if (bytes instanceof DamageError) throw bytes;
    return bytes;
  }

  async #fetch(piece: Piece): Promise<Uint8Array | undefined> {
    const span = this.#spans.get(piece);
    if (span !== undefined && !span.wasFetched) this.#load(span);
    const cached = span && this.#cache.get(span);
    if (span === undefined || cached === undefined) return this.#get(piece);
    if (--span.unreadPieces === 0) this.#evict(span);
    const start = piece.offset - span.offset;
    const bytes = await cached;
    return bytes && new Uint8Array(bytes.subarray(start, start + piece.bytes));
  }

  #load(span: Span): void {
    span.wasFetched = true;
    this.#cachedBytes += span.bytes;
    for (const oldest of this.#cache.keys()) {
      if (this.#cachedBytes <= CACHE_BYTES_MAX) break;
      this.#evict(oldest);
    }
    const fetched = this.#get(span);
    this.#cache.set(span, fetched);
    fetched.catch(() => this.#evict(span));
  }

  #evict(span: Span): void {
    if (this.#cache.delete(span)) this.#cachedBytes -= span.bytes;
  }

  #get({ object, offset, bytes }: Piece | Span): Promise<Uint8Array | undefined> {
    return readFile(this.#store, objectName(object.sha256), { offset, bytes });
  }
}

const canJoin = (span: Span, { object, offset, bytes }: Piece): boolean =>
  object.sha256 === span.object.sha256 &&
  offset >= span.offset &&
  offset - (span.offset + span.bytes) < SMALL_BYTES &&
  offset + bytes - span.offset <= SPAN_BYTES_MAX;

/**
 * Checks a piece, and decrypts it in place if `key` is given.
 * @param found undefined if the object does not exist
 */
export const openPiece = (
  store: ObjectStore,
  { object, offset, bytes, checksum, seal }: Piece,
  found: Uint8Array | undefined,
  key: EncryptionKey | undefined,
): Uint8Array | DamageError => {
  const damage = (problem: string): DamageError => new DamageError(store, objectName(object.sha256), problem);
  if (found?.length !== bytes) return damage(found === undefined ? 'is missing' : 'is truncated');
  if (crc32c(found) !== checksum) return damage(`is damaged in the ${bytes} bytes at offset ${offset}`);
  if (key === undefined) return found;
  return decrypt(key, found, seal) ?? damage(`fails authentication in the ${bytes} bytes at offset ${offset}`);
};
