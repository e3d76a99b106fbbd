// Builds replace this module with one that contains the bytes: see scripts/build/embed-lz4.mjs.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** Returns the WebAssembly module of lz4-wasm-nodejs. */
export function lz4Wasm(): Uint8Array {
  return readFileSync(createRequire(import.meta.url).resolve('lz4-wasm-nodejs/lz4_wasm_nodejs_bg.wasm'));
}
