// CRC-32C of long inputs in WebAssembly (see crc32c.wat). Each thread creates its instance on first use.
import { Buffer } from 'node:buffer';
import { CRC32C_WASM } from './crc32c-wasm.js';
import { compileWasm } from './web-assembly.js';

/** Offset and size of the message buffer in the module's memory. See crc32c.wat. */
const MESSAGE_OFFSET = 17_408;
const MESSAGE_BYTES_MAX = 8192;
/** Minimum input size for folding. */
export const FOLDED_BYTES_MIN = 256;

/** Updates a state (the checksum's complement) with `bytes[start, end)`, at least {@link FOLDED_BYTES_MIN} bytes. */
export type Folding = (bytes: Uint8Array, start: number, end: number, state: number) => number;

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly update: (length: number, state: number) => number;
}

/**
 * Instantiates the module. Returns undefined if WebAssembly or its 128-bit SIMD is unavailable.
 * @param table the slicing-by-8 tables from crc32c.ts
 */
export function makeFolding(table: Int32Array): Folding | undefined {
  try {
    const { memory, update } = compileWasm<Exports>(Buffer.from(CRC32C_WASM, 'base64'))();
    // WebAssembly memory is little-endian on every machine.
    const words = new DataView(memory.buffer);
    for (let i = 0; i < table.length; i++) words.setInt32(4 * i, table[i]!, true);
    return foldingBy(update, new Uint8Array(memory.buffer, MESSAGE_OFFSET, MESSAGE_BYTES_MAX));
  } catch {
    // Unsupported, or blocked by a content security policy.
    return undefined;
  }
}

function foldingBy(update: (length: number, state: number) => number, message: Uint8Array): Folding {
  return (bytes, start, end, before) => {
    let state = before;
    let at = start;
    for (; end - at > MESSAGE_BYTES_MAX; at += MESSAGE_BYTES_MAX - FOLDED_BYTES_MIN) {
      // Leave at least FOLDED_BYTES_MIN for the last piece.
      message.set(bytes.subarray(at, at + MESSAGE_BYTES_MAX - FOLDED_BYTES_MIN));
      state = update(MESSAGE_BYTES_MAX - FOLDED_BYTES_MIN, state);
    }
    message.set(bytes.subarray(at, end));
    return update(end - at, state);
  };
}
