// Takes the place of embedded/open-store.ts in the built `norikv-server/embedded`. That module and the node are one file,
// embedded-node.cjs, so that a short program can start from the compile cache. See `embedded-node` in programs.mjs.
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import * as io from 'nori-io';
import * as client from 'norikv-client';
import { runCached } from '../../packages/norikv-server/src/adapters/process/compile-cache.ts';
import * as startupError from '../../packages/norikv-server/src/domain/startup-error.ts';

/** The modules whose classes a program also imports, so that `instanceof` works. */
const LINKED = { 'linked:io': io, 'linked:client': client, 'linked:startup-error': startupError };
const OWN_NAME = /embedded\.js$/;

async function load() {
  // A CommonJS bundle has no `import.meta.url`, and other bundles may invent one.
  const url = import.meta.url;
  const path =
    url?.startsWith('file:') && OWN_NAME.test(url) && fileURLToPath(url).replace(OWN_NAME, 'embedded-node.cjs');
  // Bundlers and jest follow the `import()`.
  const link =
    path && existsSync(path)
      ? runCached(path, { use: 'open', isNode: false })
      : (await import('./embedded-node.cjs')).default;
  const module = {};
  link((name) => LINKED[name] ?? process.getBuiltinModule(name), module, url);
  return module.exports;
}

let loaded;

export const openStore = async (...args) => (await (loaded ??= load())).openStore(...args);
