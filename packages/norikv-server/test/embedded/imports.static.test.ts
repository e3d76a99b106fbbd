import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

const UNNEEDED =
  /^(nori-swim|nori-raft\/tcp|nori-observe\/otlp|@connectrpc|@peculiar|(pino|ws|yaml|zod)$|node:(dgram|http|tls))|^src\/(backup|cli)\/|dashboard|client-port/;

test('openStore loads no gossip, TLS, HTTP server, exporter or validator', async () => {
  const entry = 'src/embedded.ts';
  const { metafile } = await build({
    absWorkingDir: fileURLToPath(new URL('../..', import.meta.url)),
    entryPoints: [entry],
    tsconfigRaw: {},
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    write: false,
    metafile: true,
  });
  const importerOf = new Map([[entry, '']]);
  for (const [file] of importerOf) {
    for (const { path, kind } of metafile.inputs[file]?.imports ?? []) {
      if (kind !== 'dynamic-import' && !importerOf.has(path)) importerOf.set(path, file);
    }
  }
  expect(importerOf.has('nori-lsm')).toBe(true);
  expect([...importerOf].filter(([path]) => UNNEEDED.test(path))).toEqual([]);
});
