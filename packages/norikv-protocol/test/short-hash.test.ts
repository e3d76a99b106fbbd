import fc from 'fast-check';
import { expect, test } from 'vitest';
import { loadKeyHasher } from '../src/index.js';
import { SHORT_HASH_BYTES_END, shortHash, shortHashHigh } from '../src/short-hash.js';

test('short inputs have the same hash as in WebAssembly', async () => {
  const { hash } = await loadKeyHasher();
  const bytes = fc.uint8Array({ maxLength: SHORT_HASH_BYTES_END - 1 });
  await fc.assert(
    fc.property(bytes, (input) => {
      const low = shortHash(input);
      expect(BigInt.asUintN(32, BigInt(shortHashHigh())) * 2n ** 32n + BigInt.asUintN(32, BigInt(low))).toBe(
        hash(input),
      );
    }),
    { numRuns: 5_000 },
  );
});
