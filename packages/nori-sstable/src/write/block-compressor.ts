import { type Codec, compressWithSize } from 'nori-io';
import { COMPRESSION_NONE } from '../format/constants.js';
import type { TableOutput } from './table-output.js';

/** After a run of incompressible blocks, this share of its size is stored without an attempt. */
const SKIPPED_SHARE = 1 / 8;
const SKIPPED_BYTES_MAX = 128 * 1024;

/**
 * Compresses the data blocks of one table in place.
 *
 * A failed attempt costs as much as a successful one, and values that are random, encrypted or already compressed come
 * in long runs. So the attempts thin out as such a run grows, down to one in 33 blocks of 4 KiB. The first success ends
 * that, and the compressible blocks that were skipped before it are at most an eighth of the run.
 */
export class BlockCompressor {
  savedBytes = 0;
  readonly #codec: Codec;
  readonly #output: TableOutput;
  #start = 0;
  /** The size of the blocks since the last one that was compressed. */
  #runBytes = 0;
  #skippableBytes = 0;

  constructor(codec: Codec, output: TableOutput) {
    this.#codec = codec;
    this.#output = output;
  }

  /** Compresses the block from `start` to the end of the output, if that saves enough. Returns its compression type. */
  compress(start: number): number {
    const output = this.#output;
    const bytes = output.length - start;
    this.#runBytes += bytes;
    this.#skippableBytes -= bytes;
    if (this.#skippableBytes >= 0) return COMPRESSION_NONE;
    this.#start = start;
    const stored = compressWithSize(this.#codec, output.buffer, start, output.length, this.#inPlace);
    if (stored === undefined) {
      this.#skippableBytes = Math.min(SKIPPED_BYTES_MAX, SKIPPED_SHARE * this.#runBytes);
      return COMPRESSION_NONE;
    }
    this.#runBytes = 0;
    this.savedBytes += bytes - stored.length;
    output.length = start + stored.length;
    return this.#codec.id;
  }

  readonly #inPlace = (bytes: number): Uint8Array => this.#output.buffer.subarray(this.#start, this.#start + bytes);
}
