// The one message that a unary gRPC call sends, gathered as it comes: five bytes of prefix, then the message.
import { LIMITS, MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import { tooLargeText } from './request-limit.js';

const COMPRESSED = 1;

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);

/** Gathers the body of one request. */
export class SingleMessage {
  #chunks: Uint8Array[] = [];
  #bytes = 0;
  /** Bytes that the body shall have; infinity until the prefix is there. */
  #bodyBytes = Number.POSITIVE_INFINITY;

  /** True once nothing is missing. */
  get isWhole(): boolean {
    return this.#bytes >= this.#bodyBytes;
  }

  /** @throws NodeError `INVALID_ARGUMENT` as soon as it is clear that this is not one message within the limit */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bodyBytes === Number.POSITIVE_INFINITY && this.#bytes >= MESSAGE_PREFIX_BYTES) this.#readPrefix();
    if (this.#bytes > this.#bodyBytes) throw invalid('The call sent more than the one message that it may have');
  }

  /** The message. @throws NodeError `INVALID_ARGUMENT` if it is not whole */
  take(): { readonly bytes: Uint8Array; readonly isCompressed: boolean } {
    if (!this.isWhole) {
      throw invalid(
        this.#bytes === 0
          ? 'The call sent no message'
          : `The call ended in the middle of its message, after ${this.#bytes} bytes`,
      );
    }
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

  /** What has come, in one piece. */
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
