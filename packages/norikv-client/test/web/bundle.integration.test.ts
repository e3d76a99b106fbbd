// The browser bundle of the web client is small and needs no Node APIs.
import { join } from 'node:path';
import { createContext, runInContext } from 'node:vm';
import { gzipSync } from 'node:zlib';
import { type BuildOptions, build } from 'esbuild';
import { beforeAll, expect, test } from 'vitest';
import { FakeWeb } from '../support/fake-web.js';

const GZIP_BYTES_MAX = 46 * 1024;
const src = join(import.meta.dirname, '../../src');

let code: string;
beforeAll(async () => {
  const options = {
    entryPoints: [join(src, 'web.ts')],
    bundle: true,
    minify: true,
    platform: 'browser',
    target: 'es2022',
    format: 'iife',
    globalName: 'norikv',
    write: false,
  } as const satisfies BuildOptions;
  // Fails if anything imports a Node module.
  code = (await build(options)).outputFiles[0]!.text;
});

test('the bundle is small', () => {
  expect(gzipSync(code).length).toBeLessThan(GZIP_BYTES_MAX);
});

test('the bundle needs only standard web APIs, and no randomness at load time', async () => {
  const web = new FakeWeb();
  let isLoaded = false;
  const random = (bytes: Uint8Array) => {
    if (!isLoaded) throw new Error('Disallowed in global scope');
    return crypto.getRandomValues(bytes);
  };
  const globals = {
    AbortController,
    clearTimeout,
    fetch: web.fetch,
    performance,
    queueMicrotask,
    setTimeout,
    TextDecoder,
    TextEncoder,
  };
  const context = createContext({ ...globals, URL, atob, crypto: { getRandomValues: random } });
  runInContext(
    `${code}; const connected = norikv.NoriClient.connect({ endpoints: 'https://app.example/kv' });`,
    context,
  );
  isLoaded = true;
  const program = `(async () => {
    const db = await connected;
    await db.put('a', 'one');
    const keys = [];
    for await (const { key } of db.scan()) keys.push(key.length);
    return [await db.getString('a'), keys.join()].join();
  })()`;
  expect(await runInContext(program, context)).toBe('one,1');
});
