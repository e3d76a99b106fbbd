// One run covers the whole repository. Packages import each other's sources, so a test never runs against a stale
// build. Tests that start a process or a worker thread use dist/, which `npm test` builds first.
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

const source = (path: string) => fileURLToPath(new URL(`./packages/${path}`, import.meta.url));

export default defineConfig({
  // Invariants are checked: see nori-observe/src/invariants.ts.
  define: { 'globalThis.NORI_CHECKS': 'true' },
  resolve: {
    alias: [
      { find: /^(nori(?:kv)?-[a-z]+)$/, replacement: source('$1/src/index.ts') },
      { find: /^(nori-(?:observe|io|lsm|raft|swim)|norikv-client)\/([a-z-]+)$/, replacement: source('$1/src/$2.ts') },
    ],
  },
  test: {
    include: ['packages/*/test/**/*.test.ts', 'test/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    maxWorkers: 3,
  },
});
