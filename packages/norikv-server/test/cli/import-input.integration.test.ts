import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ImportInput } from '../../src/cli/transfer/import-input.js';

const collect = async (chunks: AsyncIterable<Uint8Array>): Promise<string> => {
  let text = '';
  for await (const chunk of chunks) text += Buffer.from(chunk).toString();
  return text;
};

const targetOf = (descriptor: string): string => {
  try {
    return readlinkSync(descriptor);
  } catch {
    return '';
  }
};

test.runIf(process.platform === 'linux')('the temporary copy of a pipe is encrypted, and reads back', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-import-test-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const rows = Array.from({ length: 70_000 }, (_, i) => `secret row ${i}\n`).join('');
  const written = writeFile(pipe, rows);
  const input = await ImportInput.open(pipe);
  onTestFinished(() => input.close());
  expect((await collect(input.firstPass(dir))) === rows).toBe(true);
  await written;

  const descriptors = readdirSync('/proc/self/fd').map((name) => `/proc/self/fd/${name}`);
  const stored = readFileSync(descriptors.find((each) => targetOf(each).startsWith(`${dir}/norikv-import-`))!);
  expect([stored.length, stored.includes('secret')]).toEqual([rows.length, false]);
  expect((await collect(input.secondPass())) === rows).toBe(true);
});
