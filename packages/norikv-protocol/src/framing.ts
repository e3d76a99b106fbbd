// gRPC message framing, for use directly on node:http2 streams:
//
//   byte 0      compression flag; must be 0, because NoriKV streams are never compressed. On an upgraded
//               connection, a value above 1 is the type of a control message
//   bytes 1-4   message length, big-endian
//   …           the message
import { ProtocolError } from './errors.js';
import { LIMITS } from './limits.js';

/** The size of the prefix of each message. */
export const MESSAGE_PREFIX_BYTES = 5;
const CONTROL_BYTES_MAX = 16 * 1024;

/** Writes the prefix of a message of `length` bytes at `offset`. */
export const writeMessagePrefix = (target: Uint8Array, offset: number, length: number): void => {
  target[offset] = 0;
  target[offset + 1] = length >>> 24;
  target[offset + 2] = length >>> 16;
  target[offset + 3] = length >>> 8;
  target[offset + 4] = length;
};

/** A copy of `message` with its prefix, ready to be written. */
export const frameMessage = (message: Uint8Array): Uint8Array => {
  const framed = new Uint8Array(MESSAGE_PREFIX_BYTES + message.length);
  writeMessagePrefix(framed, 0, message.length);
  framed.set(message, MESSAGE_PREFIX_BYTES);
  return framed;
};

/**
 * Splits the chunks of a stream into messages. A message within one chunk is delivered as a view of it. A message that
 * spans chunks gets a buffer of its declared length, into which each chunk is copied once, so the work is linear and
 * small chunks are not retained.
 *
 * After an error the splitter ignores further input: end the stream.
 */
export class MessageSplitter {
  /**
   * Called with the length of each message, before any of it is kept. After false, {@link push} stops, and asks again
   * when it gets the rest of the chunk.
   */
  accepts: ((length: number) => boolean) | undefined;
  /** Receives the control messages of an upgraded connection. Without it, they are an error. */
  onControl: ((type: number, body: Uint8Array) => void) | undefined;
  readonly #onMessage: (message: Uint8Array) => void;
  readonly #messageBytesMax: number;
  readonly #prefix = new Uint8Array(MESSAGE_PREFIX_BYTES);
  /** Bytes of the prefix that have arrived. */
  #prefixBytes = 0;
  #type = 0;
  #length = 0;
  /** The message being reassembled. Meaningless while `#filled` is 0. */
  #partial: Uint8Array = this.#prefix;
  #filled = 0;
  /** The reusable reassembly buffer. */
  #kept: Uint8Array = this.#prefix;
  readonly #keptBytesMax: number;
  #failed = false;

  /**
   * @param onMessage called synchronously from {@link push} with each complete message, without its prefix
   * @param messageBytesMax the largest accepted message; default: the request limit
   * @param keptBytesMax reassembled messages up to this size share one buffer, and are valid only until `onMessage`
   *   returns; default 0, which gives each its own buffer
   */
  constructor(
    onMessage: (message: Uint8Array) => void,
    messageBytesMax: number = LIMITS.requestBytesMax,
    keptBytesMax = 0,
  ) {
    this.#onMessage = onMessage;
    this.#messageBytesMax = messageBytesMax;
    this.#keptBytesMax = keptBytesMax;
  }

  /** Buffered bytes of an incomplete message. 0 if the stream ended at a message boundary. */
  get pendingBytes(): number {
    return this.#prefixBytes + this.#filled;
  }

  /**
   * Consumes the next chunk. The splitter and its messages keep views of the chunk, so it must not be modified.
   *
   * @returns how many bytes at the end of the chunk are left over: 0, unless {@link accepts} has returned false
   * @throws ProtocolError `PROTOCOL_MESSAGE_TOO_LARGE`, `PROTOCOL_COMPRESSED` or `PROTOCOL_NOT_GRPC`
   */
  push(chunk: Uint8Array): number {
    let offset = 0;
    const end = chunk.length;
    while (!this.#failed) {
      while (this.#prefixBytes < MESSAGE_PREFIX_BYTES) {
        if (offset === end) return 0;
        this.#prefix[this.#prefixBytes++] = chunk[offset++]!;
        if (this.#prefixBytes === MESSAGE_PREFIX_BYTES) this.#readPrefix();
      }
      const missing = this.#length - this.#filled;
      const available = end - offset;
      const type = this.#type;
      if (this.#filled === 0 && available > 0 && type === 0 && this.accepts?.(this.#length) === false) return available;
      if (available < missing) {
        if (available > 0) this.#fill(chunk.subarray(offset));
        return 0;
      }
      const last = chunk.subarray(offset, offset + missing);
      offset += missing;
      const message = this.#filled === 0 ? last : this.#fill(last);
      this.#prefixBytes = 0;
      this.#filled = 0;
      this.#partial = this.#prefix;
      if (type === 0) this.#onMessage(message);
      else this.onControl!(type, message);
    }
    return 0;
  }

  #readPrefix(): void {
    const p = this.#prefix;
    if (p[0] !== 0 && (p[0] === 1 || this.onControl === undefined)) {
      this.#failed = true;
      if (p[0] === 1) throw new ProtocolError('PROTOCOL_COMPRESSED', 'The peer sent a compressed message');
      throw new ProtocolError('PROTOCOL_NOT_GRPC', `A gRPC message cannot begin with byte ${p[0]}`);
    }
    this.#type = p[0]!;
    this.#length = p[1]! * 0x1000000 + ((p[2]! << 16) | (p[3]! << 8) | p[4]!);
    const bytesMax = p[0] === 0 ? this.#messageBytesMax : CONTROL_BYTES_MAX;
    if (this.#length > bytesMax) {
      this.#failed = true;
      throw new ProtocolError(
        'PROTOCOL_MESSAGE_TOO_LARGE',
        `The peer announced a message of ${this.#length} bytes; the limit is ${bytesMax}`,
      );
    }
  }

  #fill(part: Uint8Array): Uint8Array {
    if (this.#filled === 0) this.#partial = this.#memory(this.#length);
    this.#partial.set(part, this.#filled);
    this.#filled += part.length;
    return this.#partial;
  }

  #memory(length: number): Uint8Array {
    if (length > this.#keptBytesMax) return new Uint8Array(length);
    if (length > this.#kept.length) {
      this.#kept = new Uint8Array(Math.min(this.#keptBytesMax, Math.max(length, 2 * this.#kept.length)));
    }
    return this.#kept.subarray(0, length);
  }
}
