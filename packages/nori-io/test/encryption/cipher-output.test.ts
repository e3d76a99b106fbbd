import { createCipheriv } from 'node:crypto';
import { cipherInPlace, encryptedFileSystem, isTaken } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { A, readFile } from './helpers.js';

const newCipher = () => createCipheriv('aes-256-ctr', Buffer.alloc(32, 1), Buffer.alloc(16));

afterEach(() => vi.restoreAllMocks());

test.each([0, 1, 65_536, 65_537, 200_001])('%i bytes in place equal the output of one call', (length) => {
  const surrounded = Buffer.from(new Rng(1).bytes(length + 2));
  const bytes = surrounded.subarray(1, -1);
  const expected = Buffer.concat([surrounded.subarray(0, 1), newCipher().update(bytes), surrounded.subarray(-1)]);
  cipherInPlace(newCipher(), bytes);
  expect(surrounded.equals(expected)).toBe(true);
});

test('an output that shares its buffer is left to the collector', () => {
  const pool = Uint8Array.of(1, 2, 3);
  const bytes = new Uint8Array(2);
  cipherInPlace({ update: () => pool.subarray(1) }, bytes);
  expect([[...bytes], pool.length]).toEqual([[2, 3], 3]);
});

test('writes and reads free every buffer of their ciphers, and not those of their caller', async () => {
  const update = vi.spyOn(Object.getPrototypeOf(newCipher()), 'update');
  const fs = encryptedFileSystem(new MemoryFileSystem(), [A]);
  const part = Buffer.from(new Rng(2).bytes(100_000));
  const file = await fs.open('/file', 'create');
  await file.write([part, part], 0);
  file.writeSync(part, 2 * part.length);
  const first = Buffer.alloc(part.length);
  await file.read(first, 0);
  await file.close();
  expect(first.equals(part)).toBe(true);
  expect(readFile(fs, '/file').equals(Buffer.concat([part, part, part]))).toBe(true);
  expect(update.mock.results.map(({ value }) => isTaken(value))).toEqual(new Array(10).fill(true));
});
