// Plugins for esbuild that shorten the start of a program.
import { readFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import { fileURLToPath } from 'node:url';

/** @type {(path: string) => string} */
const local = (path) => fileURLToPath(new URL(path, import.meta.url));

const BUILTIN = new RegExp(`^(node:)?(${builtinModules.join('|')})$`);
/** The modules of Node.js that are costly to load, or have an export that is, as the `WebSocket` of node:http. */
const COSTLY = /^(child_process|crypto|dgram|dns|fs|http|http2|https|net|stream|tls|util|v8|worker_threads|zlib)\b/;

/**
 * esbuild reads an import of a CommonJS module at each use, from an object with that module's prototype. Here the
 * prototype loads the export, and leaves it on that object, so that only the first use is slow.
 * @type {(name: string) => string}
 */
const onFirstUse = (name) => `module.exports = Object.create(new Proxy({}, {
  get: (_, key, importer) => key === '__esModule' ? undefined
    : Object.defineProperty(importer, key, { value: ${loaded(name)}[key] })[key],
}));`;

/** @type {(name: string) => string} */
const loaded = (name) => `require('./builtin-module.ts').builtinModule('node:${name}')`;

/**
 * Loads a costly module of Node.js when an import of it is first used. An `import` would load it and all its exports at
 * the start. The plugin also serves the `require` calls of bundled libraries, which an ES module cannot make.
 * @type {import('esbuild').Plugin}
 */
export const lazyBuiltins = {
  name: 'lazy modules of Node.js',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: BUILTIN }, ({ kind, path: specifier, importer }) => {
      const path = specifier.replace('node:', '');
      // In Node.js 26, a call of `toLegacyObject` before node:tls is loaded leaves that module without some exports.
      const isEarly = path === 'tls' && readFileSync(importer, 'utf8').includes('toLegacyObject');
      // Programs assign to `process`, so they need the object itself.
      if (kind === 'require-call' || isEarly || path === 'process') return { path, namespace: 'builtin' };
      const isLazy = kind === 'import-statement' && COSTLY.test(path);
      return isLazy ? { path, namespace: 'lazy', sideEffects: false } : undefined;
    });
    const resolveDir = local('../../packages/nori-io/src');
    onLoad({ filter: /./, namespace: 'lazy' }, ({ path }) => ({ contents: onFirstUse(path), resolveDir }));
    onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = ${loaded(path)};`,
      resolveDir,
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
      contents: `${readFileSync(path, 'utf8')}
/*! NoriKV's build has replaced the class Headers in Connect. */
import { CallHeaders as Headers } from ${headers};`,
    }));
  },
};

/**
 * V8 keeps a file's source in memory, with two bytes for each character if one of them is not Latin-1. esbuild escapes
 * only those in strings.
 * @type {(code: string) => string}
 */
export const asAscii = (code) =>
  code.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
