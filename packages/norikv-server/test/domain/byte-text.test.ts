import { expect, test } from 'vitest';
import { keyText } from '../../src/domain/codec/byte-text.js';

test('the text of a key has one character for each byte, at every length', () => {
  const bytes = Uint8Array.from({ length: 400 }, (_, at) => at * 7);
  const keys = [0, 1, 2, 63, 64, 65, 130].flatMap((length) =>
    Array.from({ length: 256 }, (_, at) => bytes.subarray(at, at + length)),
  );
  expect(keys.map(keyText)).toEqual(keys.map((key) => Buffer.from(key).toString('latin1')));
});
