// Starting takes as long as loading modules does, so these tests limit what the built programs load.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { root } from '../support/workspace.js';

let scratch: string;
let node: NodeProcess;
beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-start-up-'));
  node = await NodeProcess.start(join(scratch, 'data'));
});
afterAll(async () => {
  await node.stop();
  rmSync(scratch, { recursive: true, force: true });
});

/** Runs Node.js, and returns the URLs of all scripts that it has run. V8's coverage lists them. */
const scriptsOf = async (...args: string[]): Promise<string[]> => {
  const dir = mkdtempSync(join(scratch, 'coverage-'));
  const env = { ...process.env, NODE_V8_COVERAGE: dir, NORIKV_ENDPOINTS: node.rpc };
  await promisify(execFile)(process.execPath, args, { env });
  const { result } = JSON.parse(readFileSync(join(dir, readdirSync(dir)[0]!), 'utf8'));
  const urls = result.map(({ url }: { url: string }) => url);
  expect(urls).toContain('node:http2');
  expect(urls.filter((url: string) => url.includes('undici'))).toEqual([]);
  return urls.filter((url: string) => url.includes('/packages/') || url.includes('/node_modules/'));
};

test.each([
  ['-o json put k v', 'cli-keys.cjs'],
  ['export', 'cli-tools.cjs'],
])('norikv %s loads three files, and not fetch', async (line, program) => {
  const files = await scriptsOf(join(root, 'packages/norikv-server/bin/norikv.js'), ...line.split(' '));
  expect(files.map((url) => basename(url))).toEqual(['norikv.js', 'launch.cjs', program]);
});

test("the client's first call loads a few files, no other package's, and not fetch", async () => {
  const program = `import { NoriClient } from '${pathToFileURL(join(root, 'packages/norikv-client/dist/index.js'))}';
    const db = await NoriClient.connect({ endpoints: '${node.rpc}' });
    await db.get('k');
    await db.close();`;
  const files = await scriptsOf('--input-type=module', '--eval', program);
  expect(files.filter((url) => url.includes('/node_modules/'))).toEqual([]);
  expect(files.length).toBeLessThan(15);
});
