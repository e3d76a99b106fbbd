import { isUtf8 } from 'node:buffer';
import type { Version } from '../../domain/kv/version.js';

const QUOTE = 0x22;
/** From this length on, a native call is faster than a loop. */
const NATIVE_BYTES_MIN = 128;

/** By byte: its escape in a JSON string, or the empty string if it needs none. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const json = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return json.length > 1 ? json : '';
});
const IS_ESCAPED = Uint8Array.from(ESCAPES, ({ length }) => length);

interface Entry {
  readonly key: Uint8Array;
  readonly value?: Uint8Array | undefined;
  readonly version: Version;
  /** 0 or absent: never. */
  readonly expiresAtMs?: number | undefined;
}

/**
 * Collects the output for many keys in one buffer. Objects, strings and a `JSON.stringify` for each entry would cost
 * several times as much as the scan that finds it, so this class escapes keys and values as it copies their bytes.
 * Its JSON is exactly that of `bytesField` and `expiryField`.
 */
export class EntryWriter {
  #buffer = Buffer.allocUnsafe(512);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Appends the JSON fields of an entry, without braces. */
  fields({ key, value, version, expiresAtMs }: Entry, hasValue: boolean): this {
    this.ascii('"key').#rest(key);
    if (hasValue) this.ascii(',"value').#rest(value!);
    this.ascii(',"version":{"term":').ascii(`${version.term}`).ascii(',"index":').ascii(`${version.index}`).ascii('}');
    return expiresAtMs ? this.ascii(',"expiresAtMs":').ascii(`${expiresAtMs}`) : this;
  }

  /** Appends a short text that has only ASCII characters. */
  ascii(text: string): this {
    const buffer = this.#reserve(text.length);
    let at = this.#length;
    for (let i = 0; i < text.length; i++) buffer[at++] = text.charCodeAt(i);
    this.#length = at;
    return this;
  }

  text(text: string): this {
    this.#length += this.#reserve(Buffer.byteLength(text)).write(text, this.#length);
    return this;
  }

  bytes(bytes: Uint8Array): this {
    this.#reserve(bytes.length).set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  /** Returns a copy of what was appended, and starts again. */
  take(): Buffer {
    const taken = Buffer.from(this.#buffer.subarray(0, this.#length));
    this.#length = 0;
    return taken;
  }

  /** Appends what follows the name of a key's or value's field: `":"text"`, or `Base64":"…"` for invalid UTF-8. */
  #rest(bytes: Uint8Array): void {
    const start = this.#length;
    if (bytes.length >= NATIVE_BYTES_MIN) {
      if (isUtf8(bytes)) return void this.#string(bytes);
    } else {
      // A native call would first move a short array out of the heap, so it gets the copy. Escapes keep UTF-8 valid.
      const isAscii = this.#string(bytes);
      if (isAscii || isUtf8(this.#buffer.subarray(start, this.#length))) return;
      this.#length = start;
    }
    const base64 = this.bytes(bytes).#buffer.toString('base64', start, this.#length);
    this.#length = start;
    this.ascii('Base64":"').text(base64).ascii('"');
  }

  /** Appends `":"text"`. Returns whether all bytes were ASCII. */
  #string(bytes: Uint8Array): boolean {
    const { length } = bytes;
    let buffer = this.ascii('":"').#reserve(length + 1);
    let at = this.#length;
    let bits = 0;
    for (let i = 0; i < length; i++) {
      const byte = bytes[i]!;
      bits |= byte;
      if (IS_ESCAPED[byte] === 0) buffer[at++] = byte;
      else {
        this.#length = at;
        buffer = this.ascii(ESCAPES[byte]!).#reserve(length - i);
        at = this.#length;
      }
    }
    buffer[at] = QUOTE;
    this.#length = at + 1;
    return bits < 0x80;
  }

  #reserve(count: number): Buffer {
    if (this.#length + count > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, this.#length + count));
      this.#buffer.copy(larger, 0, 0, this.#length);
      this.#buffer = larger;
    }
    return this.#buffer;
  }
}

/** The fields of an object as they continue another object: `,"a":1}`, or `}` if there are none. */
export const lastFields = (fields: object): string => {
  const json = JSON.stringify(fields).slice(1);
  return json === '}' ? json : `,${json}`;
};
