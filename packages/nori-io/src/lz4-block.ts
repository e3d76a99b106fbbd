// LZ4 blocks (https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md), using lz4_flex compiled to WebAssembly.
//
// The library prefixes a block with its uncompressed size (u32, little-endian) and trusts that size when it allocates.
// This module strips the prefix, and restores it after checking that the size is plausible. The library is loaded on
// first use because it reads its .wasm file from disk, which would break bundles that never use LZ4.
import { createRequire } from 'node:module';
import type * as Lz4 from 'lz4-wasm-nodejs';

const SIZE_BYTES = 4;
/** Maximum output per input byte, reached by a match length continuation. */
const EXPANSION_MAX = 255;
/** WebAssembly memory never shrinks, so the instance is discarded after a larger input or output. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

let instance: typeof Lz4 | undefined;
let scratch = new Uint8Array(0);

/** Loads the library, or throws Node's error. Idempotent. */
export function loadLz4(): typeof Lz4 {
  if (instance === undefined) {
    const require = createRequire(import.meta.url);
    // The literal name lets dependency tracers find the package.
    instance = require('lz4-wasm-nodejs') as typeof Lz4;
  }
  return instance;
}

/** Returns the LZ4 block for `source` in a new buffer. */
export function compressLz4(source: Uint8Array): Uint8Array {
  try {
    return loadLz4().compress(source).subarray(SIZE_BYTES);
  } catch (error) {
    unloadLz4();
    throw error;
  } finally {
    if (source.length > KEPT_BYTES_MAX) unloadLz4();
  }
}

/** Decompresses a block into at most `bytes` bytes. Throws an untyped error for invalid input. */
export function decompressLz4(source: Uint8Array, bytes: number): Uint8Array {
  if (bytes > source.length * EXPANSION_MAX) throw new RangeError(`${source.length} bytes cannot expand to ${bytes}`);
  const length = SIZE_BYTES + source.length;
  if (scratch.length < length) scratch = new Uint8Array(Math.max(length, 2 * scratch.length));
  const input = scratch.subarray(0, length);
  new DataView(input.buffer).setUint32(0, bytes, true);
  input.set(source, SIZE_BYTES);
  try {
    return loadLz4().decompress(input);
  } catch (error) {
    // The decoder throws strings. Anything else is a WebAssembly failure, after which the instance is unsafe.
    if (typeof error !== 'string') unloadLz4();
    throw typeof error === 'string' ? new RangeError(error) : error;
  } finally {
    if (length > KEPT_BYTES_MAX || bytes > KEPT_BYTES_MAX) unloadLz4();
  }
}

function unloadLz4(): void {
  const require = createRequire(import.meta.url);
  delete require.cache[require.resolve('lz4-wasm-nodejs')];
  instance = undefined;
  scratch = new Uint8Array(0);
}
