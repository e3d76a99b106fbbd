// The third-party packages that are built into the client and the server. Together they have over 300 files, and
// loading those took most of each start. They remain `dependencies`, for their types and for audits.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** @type {(path: string) => string} */
const local = (path) => fileURLToPath(new URL(path, import.meta.url));

/** Each needs its license in THIRD-PARTY-NOTICES.txt. */
export const BUILT_IN = [
  '@bufbuild/protobuf',
  '@connectrpc/connect',
  '@connectrpc/connect-node',
  '@msgpack/msgpack',
  'hash-wasm',
  'zod',
];

/** @type {(dist: string) => void} */
export const writeNotices = (dist) =>
  writeFileSync(join(dist, 'THIRD-PARTY-NOTICES.txt'), readFileSync(local('THIRD-PARTY-NOTICES.txt')));

/**
 * Loads some modules of Node.js as `require` would. An `import` reads all their exports, and some of those load further
 * modules: the `WebSocket` of node:http loads the whole implementation of `fetch`.
 * @type {import('esbuild').Plugin}
 */
export const lazyBuiltins = {
  name: 'lazy exports of Node.js',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^(node:)?(http|fs|crypto|process|tls|util|zlib)$/ }, ({ kind, path }) =>
      kind === 'import-statement'
        ? { path: path.replace('node:', ''), namespace: 'builtin', sideEffects: false }
        : undefined,
    );
    onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = require('./builtin-module.ts').builtinModule('node:${path}');`,
      resolveDir: local('../../packages/nori-io/src'),
    }));
  },
};

/**
 * Gives Connect the client's `Headers`, because the global class also loads the implementation of `fetch`.
 * @type {import('esbuild').Plugin}
 */
export const connectWithoutFetch = {
  name: 'Connect without fetch',
  setup({ onLoad }) {
    const headers = JSON.stringify(local('../../packages/norikv-client/src/transport/call-headers.ts'));
    onLoad({ filter: /@connectrpc[\\/].*\.js$/ }, ({ path }) => ({
      contents: `${readFileSync(path, 'utf8')}\nimport { CallHeaders as Headers } from ${headers};`,
    }));
  },
};
