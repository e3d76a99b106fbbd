import { LIMITS, MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import { invalid } from '../../core/requests/validation.js';
import { NodeError } from '../../domain/node-error.js';
import { BodyBuffer } from '../requests/body-buffer.js';
import { tooLargeText } from './request-limit.js';

const COMPRESSED = 1;

/** gRPC specifies this status for a wrong number of messages. */
const wrongCount = (message: string): NodeError => new NodeError('UNIMPLEMENTED', message);

/** Assembles the single message of a call: a five-byte prefix, then the message. */
export class SingleMessage {
  readonly #body = new BodyBuffer();
  /** The expected size of the body; infinity until the prefix has arrived. */
  #bodyBytes = Number.POSITIVE_INFINITY;

  get isWhole(): boolean {
    return this.#body.length >= this.#bodyBytes;
  }

  /** Infinity until the prefix has arrived. */
  get expectedBytes(): number {
    return this.#bodyBytes;
  }

  /** @throws NodeError as soon as the body cannot be one message within the limit */
  push(chunk: Uint8Array): void {
    this.#body.push(chunk, this.#bodyBytes);
    if (this.#bodyBytes === Number.POSITIVE_INFINITY && this.#body.length >= MESSAGE_PREFIX_BYTES) this.#readPrefix();
    if (this.#body.length > this.#bodyBytes) throw wrongCount('A unary call sent more than one message');
  }

  /** Returns the message. @throws NodeError if it is missing or incomplete */
  take(): { readonly bytes: Uint8Array; readonly isCompressed: boolean } {
    if (this.#body.length === 0) throw wrongCount('The call sent no message');
    if (!this.isWhole)
      throw new NodeError('INTERNAL', `The call ended in the middle of its message, after ${this.#body.length} bytes`);
    const body = this.#body.bytes;
    return { bytes: body.subarray(MESSAGE_PREFIX_BYTES), isCompressed: body[0] === COMPRESSED };
  }

  #readPrefix(): void {
    const prefix = this.#body.bytes;
    if (prefix[0]! > COMPRESSED) throw invalid(`A gRPC message cannot begin with byte ${prefix[0]}`);
    const length = new DataView(prefix.buffer, prefix.byteOffset).getUint32(1);
    if (length > LIMITS.requestBytesMax) throw invalid(tooLargeText(length));
    this.#bodyBytes = MESSAGE_PREFIX_BYTES + length;
  }
}
