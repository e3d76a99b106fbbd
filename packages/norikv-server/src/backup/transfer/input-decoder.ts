import { isAscii, isUtf8 } from 'node:buffer';
import { InputError } from './input-error.js';

/** The text of a chunk. With a problem, the text ends where the problem is. */
interface DecodedText {
  readonly text: string;
  readonly problem?: string;
}

const NO_BYTES = Buffer.alloc(0);
const SIGNATURE_BYTES = 4;

/** Stands for the command that reads the input. */
const READER = '{reader}';

const compressed = (format: string, command: string): string =>
  `the input is compressed with ${format}; use \`${command} FILE | ${READER}\``;

/** Unsupported formats, by their first bytes in hex. */
const SIGNATURES: readonly (readonly [RegExp, string])[] = [
  [/^1f8b/, compressed('gzip', 'gzip -dc')],
  [/^28b52ffd/, compressed('zstd', 'zstd -dc')],
  [/^fd377a58/, compressed('xz', 'xz -dc')],
  [/^425a683/, compressed('bzip2', 'bzip2 -dc')],
  [/^504b0304/, 'the input is a zip archive or a spreadsheet; import the JSON file itself'],
  [/^(fffe|feff|00|..00)/, 'the input is UTF-16, UTF-32 or binary; save it as UTF-8'],
];

/** The length of `bytes` without a last UTF-8 sequence that is incomplete. */
const completeUtf8Length = (bytes: Buffer): number => {
  for (let have = 1; have <= Math.min(3, bytes.length); have++) {
    const byte = bytes[bytes.length - have]!;
    if (byte < 0x80) break;
    if (byte >= 0xc0) return have < Math.clz32(~byte << 24) ? bytes.length - have : bytes.length;
  }
  return bytes.length;
};

const decodeUtf8 = (bytes: Buffer): DecodedText => {
  if (isAscii(bytes)) return { text: bytes.toString('latin1') };
  const text = bytes.toString('utf8');
  if (isUtf8(bytes)) return { text };
  // Decoding has replaced the invalid bytes, so encoding again differs there.
  const encoded = Buffer.from(text);
  let at = 0;
  while (at < bytes.length && bytes[at] === encoded[at]) at++;
  at = completeUtf8Length(encoded.subarray(0, at));
  const problem =
    `byte 0x${bytes.toString('hex', at, at + 1)} is not valid UTF-8. If the file is in Latin-1, Windows-1252 or a ` +
    'mix of encodings, convert it to UTF-8. Binary data belongs in keyBase64 or valueBase64';
  return { text: bytes.toString('utf8', 0, at), problem };
};

/**
 * Decodes UTF-8 from chunks that may end anywhere. Unlike `TextDecoder`, it locates invalid bytes, so that an error can
 * name their line. It never replaces or drops a character: byte order marks are left to the caller.
 */
export class InputDecoder {
  readonly #reader: string;
  #isStart = true;
  /** The start of a character that the next chunk completes, or the first bytes until they fill a signature. */
  #rest: Buffer = NO_BYTES;

  /** @param reader the command that reads stdin, for the advice in errors */
  constructor(reader = 'norikv import -') {
    this.#reader = reader;
  }

  /**
   * @param chunk may be reused after the call. Undefined: the input has ended.
   * @throws InputError if the input is in an unsupported format
   */
  decode(chunk: Uint8Array | undefined): DecodedText {
    const bytes = Buffer.concat([this.#rest, chunk ?? NO_BYTES]);
    this.#rest = bytes;
    if (this.#isStart) {
      if (chunk !== undefined && bytes.length < SIGNATURE_BYTES) return { text: '' };
      const [, problem] = SIGNATURES.find(([start]) => start.test(bytes.toString('hex', 0, SIGNATURE_BYTES))) ?? [];
      if (problem !== undefined) throw new InputError(problem.replace(READER, this.#reader));
      this.#isStart = false;
    }
    const length = completeUtf8Length(bytes);
    this.#rest = bytes.subarray(length);
    const decoded = decodeUtf8(bytes.subarray(0, length));
    const isCut = chunk === undefined && this.#rest.length > 0;
    return isCut ? { problem: 'the input ends inside a character, so it is probably truncated', ...decoded } : decoded;
  }
}
