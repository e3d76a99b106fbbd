// A group's snapshot and its log are two byte streams. Each is stored as a list of pieces: ranges of objects.
import { sha256 } from '../../adapters/process/sha256.js';
import { asCount, asList, asText } from './sealed-json.js';

export const OBJECT_BYTES_MAX = 16 * 2 ** 20;

export interface StoredObject {
  /** Orders the objects of a backup by when they were written. */
  readonly serial: number;
  readonly sha256: string;
  readonly bytes: number;
  /** Set if a merge has written it: one more than the highest level of its input. It only guides later merges. */
  readonly level?: number;
}

export interface Piece {
  readonly object: StoredObject;
  readonly offset: number;
  readonly bytes: number;
  /** CRC-32C, so that a piece can be read and checked without the rest of its object. */
  readonly checksum: number;
  /** Only if the piece is encrypted: see adapters/backup/cipher.ts. */
  readonly seal?: string;
}

/** Consecutive pieces of a group's two streams. */
export interface GroupPieces {
  readonly snapshot: readonly Piece[];
  readonly log: readonly Piece[];
}

/** The latest pieces of a group, and the index object that lists the ones before them. */
export interface PieceChain extends GroupPieces {
  readonly index: StoredObject | undefined;
}

export const isSameObject = (a: StoredObject | undefined, b: StoredObject | undefined): boolean =>
  a?.sha256 === b?.sha256 && a?.serial === b?.serial && a?.bytes === b?.bytes;

export const bytesOfPieces = (pieces: readonly Piece[]): number => pieces.reduce((sum, { bytes }) => sum + bytes, 0);

/** A hash chain over all that locates and authenticates the pieces. It continues `before`, if that is given. */
export const digestOf = (pieces: GroupPieces, before = ''): string => {
  let digest = before;
  for (const stream of ['snapshot', 'log'] as const) {
    for (const { object, offset, bytes, checksum, seal } of pieces[stream]) {
      const link = [digest, stream, object.serial, object.sha256, object.bytes, offset, bytes, checksum, seal];
      digest = sha256(Buffer.from(JSON.stringify(link)));
    }
  }
  return digest;
};

/** Sorts pieces as they were written. This keeps the order within each stream. */
export const inWriteOrder = (a: Piece, b: Piece): number => a.object.serial - b.object.serial || a.offset - b.offset;

/** Encodes piece chains for one document, which names each object once and refers to it by serial. */
export class PieceEncoder {
  readonly #objects = new Map<number, StoredObject>();

  /** Omits empty fields. */
  chain({ index, snapshot, log }: PieceChain): Record<string, unknown> {
    return { index: index && this.#serialOf(index), snapshot: this.#pieces(snapshot), log: this.#pieces(log) };
  }

  /** The objects that the encoded chains refer to. */
  objects(): unknown[] {
    return [...this.#objects.values()].map(({ serial, sha256, bytes, level }) =>
      level === undefined ? [serial, sha256, bytes] : [serial, sha256, bytes, level],
    );
  }

  #pieces(pieces: readonly Piece[]): unknown[][] | undefined {
    if (pieces.length === 0) return undefined;
    return pieces.map(({ object, offset, bytes, checksum, seal }) => [
      this.#serialOf(object),
      offset,
      bytes,
      checksum,
      ...(seal === undefined ? [] : [seal]),
    ]);
  }

  #serialOf(object: StoredObject): number {
    this.#objects.set(object.serial, object);
    return object.serial;
  }
}

/** Reads what a {@link PieceEncoder} wrote. @throws RangeError */
export class PieceDecoder {
  readonly #objects = new Map<unknown, StoredObject>();

  constructor(objects: unknown) {
    for (const [serial, sha256, bytes, level] of asList(objects).map(asList)) {
      this.#objects.set(serial, {
        serial: asCount(serial),
        sha256: asText(sha256, /^[0-9a-f]{64}$/),
        bytes: asCount(bytes, 1, OBJECT_BYTES_MAX),
        ...(level !== undefined && { level: asCount(level, 1) }),
      });
    }
  }

  chain({ index, snapshot = [], log = [] }: Readonly<Record<string, unknown>>): PieceChain {
    return {
      index: index === undefined ? undefined : this.#object(index),
      snapshot: asList(snapshot).map((piece) => this.#piece(piece)),
      log: asList(log).map((piece) => this.#piece(piece)),
    };
  }

  #piece(value: unknown): Piece {
    const [serial, start, bytes, checksum, seal] = asList(value);
    const object = this.#object(serial);
    const offset = asCount(start);
    const piece = { object, offset, bytes: asCount(bytes, 1, object.bytes - offset), checksum: asCount(checksum) };
    return seal === undefined ? piece : { ...piece, seal: asText(seal, /^[A-Za-z0-9+/]{64}$/) };
  }

  #object(serial: unknown): StoredObject {
    const object = this.#objects.get(serial);
    if (object === undefined) throw new RangeError('it refers to an object that it does not list');
    return object;
  }
}
