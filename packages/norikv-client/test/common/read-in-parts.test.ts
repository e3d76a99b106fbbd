import { expect, test } from 'vitest';
import { readInParts } from '../../src/common/view-reader.js';

test('large values at the start do not keep the later requests small', async () => {
  const keys = new Array(5000).fill(new Uint8Array(1));
  let requests = 0;
  const send = async ({ length }) => ({ ok: true, reads: new Array(++requests === 1 ? 1 : length), writes: [] });
  expect(await readInParts(keys, send)).toHaveLength(keys.length);
  expect(requests).toBe(15);
});
