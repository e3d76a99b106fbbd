// An esbuild plugin that builds the WebAssembly of lz4-wasm-nodejs into nori-io, with its licence. A user's bundler
// would leave the .wasm file behind.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** @type {import('esbuild').Plugin} */
export const embedLz4 = {
  name: 'embed LZ4',
  setup: ({ onLoad }) =>
    onLoad({ filter: /nori-io[\\/]src[\\/]lz4-wasm\.ts$/ }, ({ path }) => {
      /** @type {(name: string, encoding: BufferEncoding) => string} */
      const read = (name, encoding) => readFileSync(createRequire(path).resolve(`lz4-wasm-nodejs/${name}`), encoding);
      return {
        contents: `export function lz4Wasm() {
          /*! lz4-wasm-nodejs\n\n${read('LICENSE_MIT', 'utf8')}*/
          return Buffer.from('${read('lz4_wasm_nodejs_bg.wasm', 'base64')}', 'base64');
        }`,
      };
    }),
};
