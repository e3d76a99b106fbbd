import { LIMITS, MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import { tooLargeText } from './request-limit.js';

const COMPRESSED = 1;

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);
/** gRPC specifies this status for a wrong number of messages. */
const wrongCount = (message: string): NodeError => new NodeError('UNIMPLEMENTED', message);

/** Assembles the single message of a call: a five-byte prefix, then the message. */
export class SingleMessage {
  #chunks: Uint8Array[] = [];
  #bytes = 0;
  /** The expected size of the body; infinity until the prefix has arrived. */
  #bodyBytes = Number.POSITIVE_INFINITY;

  get isWhole(): boolean {
    return this.#bytes >= this.#bodyBytes;
  }

  /** Infinity until the prefix has arrived. */
  get expectedBytes(): number {
    return this.#bodyBytes;
  }

  /** @throws NodeError as soon as the body cannot be one message within the limit */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bodyBytes === Number.POSITIVE_INFINITY && this.#bytes >= MESSAGE_PREFIX_BYTES) this.#readPrefix();
    if (this.#bytes > this.#bodyBytes) throw wrongCount('A unary call sent more than one message');
  }

  /** Returns the message. @throws NodeError if it is missing or incomplete */
  take(): { readonly bytes: Uint8Array; readonly isCompressed: boolean } {
    if (this.#bytes === 0) throw wrongCount('The call sent no message');
    if (!this.isWhole) throw invalid(`The call ended in the middle of its message, after ${this.#bytes} bytes`);
    const body = this.#joined();
    return { bytes: body.subarray(MESSAGE_PREFIX_BYTES), isCompressed: body[0] === COMPRESSED };
  }

  #readPrefix(): void {
    const prefix = this.#joined();
    if (prefix[0]! > COMPRESSED) throw invalid(`A gRPC message cannot begin with byte ${prefix[0]}`);
    const length = new DataView(prefix.buffer, prefix.byteOffset).getUint32(1);
    if (length > LIMITS.requestBytesMax) throw invalid(tooLargeText(length));
    this.#bodyBytes = MESSAGE_PREFIX_BYTES + length;
  }

  /** Concatenates the chunks received so far. */
  #joined(): Uint8Array {
    if (this.#chunks.length === 1) return this.#chunks[0]!;
    const body = new Uint8Array(this.#bytes);
    let at = 0;
    for (const chunk of this.#chunks) {
      body.set(chunk, at);
      at += chunk.length;
    }
    this.#chunks = [body];
    return body;
  }
}
