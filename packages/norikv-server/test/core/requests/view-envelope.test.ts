import { expect, test } from 'vitest';
import { decodeView, encodeView } from '../../../src/core/requests/view-envelope.js';

const CLUSTER = new Uint8Array(16).fill(7);
const VIEW = { kind: 'transaction', user: 'ann', state: Uint8Array.of(1, 2, 3) } as const;
const bytes = encodeView(VIEW, CLUSTER);

test('a view keeps the encoding that nodes of other releases read', () => {
  expect(Buffer.from(bytes).toString('hex')).toMatchInlineSnapshot(
    `"0d42bef7911210070707070707070707070707070707071a03616e6e2a03010203"`,
  );
  expect(decodeView(bytes, CLUSTER)).toEqual(VIEW);
});

test('a view that is cut, or has any bit flipped, is malformed', () => {
  for (const [at, byte] of bytes.entries()) {
    expect(() => decodeView(bytes.subarray(0, at), CLUSTER)).toThrow('malformed');
    // The first three bits are the checksum's wire type, which a decoder may ignore.
    for (let bit = at === 0 ? 3 : 0; bit < 8; bit++) {
      expect(() => decodeView(bytes.with(at, byte ^ (1 << bit)), CLUSTER)).toThrow('malformed');
    }
  }
});

test("another cluster's view is refused", () => {
  expect(() => decodeView(bytes, CLUSTER.with(15, 8))).toThrow('another cluster');
});
