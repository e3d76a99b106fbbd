// LZ4 blocks (https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md), using lz4_flex compiled to WebAssembly.
//
// The library prefixes a block with its uncompressed size (u32, little-endian) and trusts that size when it allocates.
// This module strips the prefix, and restores it after checking that the size is plausible.
//
// Its JavaScript wrappers allocate an ArrayBuffer for each result, which costs twice as much as decompressing 4 KiB. So
// this module calls the WebAssembly exports itself. Their convention is wasm-bindgen's, and the version is pinned.
import { writeU32LE } from './fixed.js';
import { lz4Wasm } from './lz4-wasm.js';
import { compileWasm } from './web-assembly.js';

const SIZE_BYTES = 4;
/** Maximum output per input byte, reached by a match length continuation. */
const EXPANSION_MAX = 255;
/** WebAssembly memory never shrinks, so the instance is discarded after a larger input or output. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
/** A result has four words: the address and length of the output, an error's handle, and whether the call failed. */
const RESULT_BYTES = 16;

/** `compress` and `decompress` free their input, and the caller frees their output. */
interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  compress(result: number, input: number, length: number): void;
  decompress(result: number, input: number, length: number): void;
  __wbindgen_malloc(length: number): number;
  __wbindgen_free(address: number, length: number): void;
}

interface Instance {
  readonly wasm: Exports;
  /** The address of the result. */
  readonly result: number;
  /** Views of the memory. They are empty once it has grown. */
  bytes: Uint8Array;
  words: Uint32Array;
}

/** The library's only import makes a string of an error message, which is not used. */
const IMPORTS = { __wbindgen_placeholder__: { __wbindgen_string_new: (): number => 0 } };

let instantiate: (() => Exports) | undefined;
let instance: Instance | undefined;

/** Loads the library, or throws Node's error. Idempotent. */
export function loadLz4(): Instance {
  if (instance === undefined) {
    instantiate ??= compileWasm<Exports>(lz4Wasm(), IMPORTS);
    const wasm = instantiate();
    const result = wasm.__wbindgen_malloc(RESULT_BYTES) >>> 0;
    instance = { wasm, result, bytes: new Uint8Array(0), words: new Uint32Array(0) };
  }
  return instance;
}

/** Returns the LZ4 block for `source`, in memory from `allocate`. */
export function compressLz4(source: Uint8Array, allocate: (bytes: number) => Uint8Array): Uint8Array {
  try {
    const lz4 = loadLz4();
    const input = lz4.wasm.__wbindgen_malloc(source.length) >>> 0;
    withViews(lz4).bytes.set(source, input);
    lz4.wasm.compress(lz4.result, input, source.length);
    return takeOutput(lz4, SIZE_BYTES, allocate);
  } catch (error) {
    instance = undefined;
    throw error;
  } finally {
    if (source.length > KEPT_BYTES_MAX) instance = undefined;
  }
}

/** Decompresses a block into at most `bytes` bytes from `allocate`. Throws an untyped error for invalid input. */
export function decompressLz4(source: Uint8Array, bytes: number, allocate: (bytes: number) => Uint8Array): Uint8Array {
  if (bytes > source.length * EXPANSION_MAX) throw new RangeError(`${source.length} bytes cannot expand to ${bytes}`);
  const length = SIZE_BYTES + source.length;
  try {
    const lz4 = loadLz4();
    const input = lz4.wasm.__wbindgen_malloc(length) >>> 0;
    writeU32LE(withViews(lz4).bytes, input, bytes);
    lz4.bytes.set(source, input + SIZE_BYTES);
    lz4.wasm.decompress(lz4.result, input, length);
    if (withViews(lz4).words[(lz4.result >>> 2) + 3] !== 0) throw new RangeError('the block is invalid');
    return takeOutput(lz4, 0, allocate);
  } catch (error) {
    // After a WebAssembly failure the instance is unsafe, and after a rejected block it holds the library's message.
    instance = undefined;
    throw error;
  } finally {
    if (length > KEPT_BYTES_MAX || bytes > KEPT_BYTES_MAX) instance = undefined;
  }
}

function withViews(lz4: Instance): Instance {
  if (lz4.bytes.length === 0) {
    lz4.bytes = new Uint8Array(lz4.wasm.memory.buffer);
    lz4.words = new Uint32Array(lz4.wasm.memory.buffer);
  }
  return lz4;
}

/** Copies the output of the last call, except for its first `skipped` bytes, and frees it. */
function takeOutput(lz4: Instance, skipped: number, allocate: (bytes: number) => Uint8Array): Uint8Array {
  const { words, bytes, result } = withViews(lz4);
  const address = words[result >>> 2]!;
  const length = words[(result >>> 2) + 1]!;
  const output = allocate(length - skipped);
  output.set(bytes.subarray(address + skipped, address + length));
  lz4.wasm.__wbindgen_free(address, length);
  return output;
}
