import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asGroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import {
  decodeReadIndexes,
  decodeReadIndexRequest,
  encodeReadIndexes,
  encodeReadIndexRequest,
} from '../../../src/domain/peer-calls/read-indexes.js';

test('requests and responses have the documented bytes', () => {
  expect([...encodeReadIndexRequest('lease'), ...encodeReadIndexRequest('linearizable')]).toEqual([0, 1]);
  expect(decodeReadIndexRequest(Uint8Array.of(1))).toBe('linearizable');
  expect([...encodeReadIndexes([{ group: asGroupId(3), index: 300, timeMs: 5 }])]).toEqual([1, 3, 0xac, 2, 5]);
});

test('responses round-trip, and truncated ones are rejected', async () => {
  const group = fc.integer({ min: 1, max: SHARD_COUNT }).map(asGroupId);
  const response = fc.array(fc.record({ group, index: fc.maxSafeNat(), timeMs: fc.maxSafeNat() }));
  await fc.assert(
    fc.property(response, fc.nat(), (indexes, cut) => {
      const bytes = encodeReadIndexes(indexes);
      expect(decodeReadIndexes(bytes)).toEqual(indexes);
      expect(() => decodeReadIndexes(bytes.subarray(0, cut % bytes.length))).toThrow(RangeError);
    }),
  );
});

test('the decoders accept arbitrary bytes or throw a RangeError', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      for (const decode of [decodeReadIndexRequest, decodeReadIndexes]) {
        try {
          decode(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }
    }),
    { numRuns: 1000 },
  );
});
