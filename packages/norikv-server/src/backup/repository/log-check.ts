import { crc32c } from 'nori-io';
import type { LogPosition } from '../../ports/backup.js';
import type { LogEnd } from './backup.js';
import { LogDecoder } from './log-stream.js';

/** The length and CRC-32C of a log up to some point. */
interface Mark {
  readonly bytes: number;
  readonly checksum: number;
}

const START: Mark = { bytes: 0, checksum: 0 };

/**
 * Checks a group's log through consecutive backups, and decodes each byte once. Where a merge has replaced pieces, it
 * compares the new bytes with those that it has decoded, instead of starting over. Methods throw a RangeError.
 */
export class LogCheck {
  readonly #decoder: LogDecoder;
  /** After each piece. */
  readonly #marks: Mark[] = [];
  #decoded = START;

  constructor(start: LogPosition) {
    this.#decoder = new LogDecoder(start);
  }

  push(piece: Uint8Array): void {
    const before = this.#marks.at(-1) ?? START;
    const known = Math.min(piece.length, this.#decoded.bytes - before.bytes);
    const checksum = crc32c(piece, 0, known, before.checksum);
    const mark = { bytes: before.bytes + piece.length, checksum: crc32c(piece, known, piece.length, checksum) };
    this.#marks.push(mark);
    if (mark.bytes < this.#decoded.bytes) return;
    if (checksum !== this.#decoded.checksum) throw new RangeError('its merged pieces differ from those they replace');
    this.#decoded = mark;
    if (known < piece.length) this.#decoder.push(piece.subarray(known));
  }

  /** Continues after this many pieces. */
  rewind(pieces: number): void {
    this.#marks.length = pieces;
  }

  expectEnd(end: LogEnd): void {
    if ((this.#marks.at(-1) ?? START).bytes < this.#decoded.bytes) throw new RangeError('it is truncated');
    this.#decoder.expectEnd(end);
  }
}
