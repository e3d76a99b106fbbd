// Versions of the benchmarked packages.
import { readFileSync } from 'node:fs';

const MANIFESTS = {
  'norikv-server': '../../../packages/norikv-server/package.json',
  ioredis: '../../node_modules/ioredis/package.json',
  'classic-level': '../../node_modules/classic-level/package.json',
  '@deno/kv': '../../node_modules/@deno/kv/package.json',
  lmdb: '../../node_modules/lmdb/package.json',
};

/** Returns `{ name: version }`, with "not installed" for a missing package. */
export const versionsOf = (names) =>
  Object.fromEntries(
    names.map((name) => {
      try {
        return [name, JSON.parse(readFileSync(new URL(MANIFESTS[name], import.meta.url), 'utf8')).version];
      } catch {
        return [name, 'not installed'];
      }
    }),
  );
