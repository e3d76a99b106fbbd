import { correctByte, crc32c, encryptedFileSystem, withCorrectedHeaders, writeU32LE } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { A, B, flipAt, idOf, readFile, writeAt } from './helpers.js';

const stored = async (keys: string[] | undefined, content = 'content'.repeat(20)) => {
  const base = new MemoryFileSystem();
  await writeAt(keys ? encryptedFileSystem(base, keys) : base, '/file', Buffer.from(content));
  const read = (given = [B, A]) => readFile(withCorrectedHeaders(encryptedFileSystem(base, given)), '/file').toString();
  return { base, content, read };
};

test('correctByte corrects every error within one byte', () => {
  const rng = new Rng(seedFromEnv());
  const record = Uint8Array.from({ length: 88 }, () => rng.int(256));
  writeU32LE(record, 84, crc32c(record, 0, 84));
  const missed: string[] = [];
  for (let at = 0; at < record.length; at++) {
    for (let bits = 0; bits < 256; bits++) {
      const copy = record.slice();
      copy[at]! ^= bits;
      if (!correctByte(copy, 84) || Buffer.compare(copy, record) !== 0) missed.push(`${at}:${bits}`);
    }
  }
  expect(missed).toEqual([]);
  expect(correctByte(record.fill(1, 10, 20), 84)).toBe(false);
});

test.each([[[B, A]], [['plaintext', A]]])('a file is read after any flipped bit in its header (%#)', async (keys) => {
  const { base, content, read } = await stored([A]);
  for (let bit = 0; bit < 512; bit++) {
    await flipAt(base, '/file', bit >> 3, 1 << (bit & 7));
    expect(read(keys), `bit ${bit}`).toBe(content);
    expect(() => readFile(keys ? encryptedFileSystem(base, keys) : base, '/file')).toThrow('is damaged');
    await flipAt(base, '/file', bit >> 3, 1 << (bit & 7));
  }
});

test.each([
  ['everything before the salt', 0, 28],
  ['the magic and the format', 0, 12],
  ['the CRC', 60, 4],
])('a file is read after the loss of %s', async (_, offset, length) => {
  const { base, content, read } = await stored([A]);
  await writeAt(base, '/file', new Uint8Array(length), offset);
  expect(read()).toBe(content);
});

test('a damaged header still names its missing key', async () => {
  const { base, read } = await stored([A]);
  await flipAt(base, '/file', 20);
  expect(() => read([B])).toThrow(expect.objectContaining({ code: 'IO_KEY_MISSING', keyId: idOf(A) }));
});

test.each([[[A]], [undefined]])('an intact file is not reported as corrected (%#)', async (keys) => {
  const { base, content, read } = await stored(keys);
  const file = await withCorrectedHeaders(encryptedFileSystem(base, [A])).open('/file', 'read');
  expect([read(), file.encryption?.isCorrected ?? false]).toEqual([content, false]);
  await file.close();
});
