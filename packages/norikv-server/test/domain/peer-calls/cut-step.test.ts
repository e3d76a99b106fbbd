import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asGroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import {
  type CutStep,
  decodeCutStep,
  decodeLogEnds,
  encodeCutStep,
  encodeLogEnds,
} from '../../../src/domain/peer-calls/cut-step.js';

const group = fc.integer({ min: 1, max: SHARD_COUNT }).map(asGroupId);
const ends = fc.array(fc.record({ group, term: fc.maxSafeNat(), index: fc.maxSafeNat() }));
const step = fc.oneof<fc.Arbitrary<CutStep>[]>(
  fc.record({ kind: fc.constant('locate'), start: fc.array(group) }),
  fc.record({ kind: fc.constant('pause'), attempt: fc.string() }),
  fc.record({ kind: fc.constant('resume'), attempt: fc.string(), ends }),
);

test('steps and responses have the documented bytes', () => {
  const end = { group: asGroupId(3), term: 5, index: 300 };
  expect([...encodeCutStep({ kind: 'locate', start: [end.group] })]).toEqual([0, 1, 3]);
  expect([...encodeCutStep({ kind: 'pause', attempt: 'a' })]).toEqual([1, 1, 0x61]);
  expect([...encodeCutStep({ kind: 'resume', attempt: 'a', ends: [end] })]).toEqual([2, 1, 0x61, 1, 3, 5, 0xac, 2]);
  expect([...encodeLogEnds([end])]).toEqual([1, 3, 5, 0xac, 2]);
});

test('steps and responses round-trip, and truncated ones are rejected', async () => {
  await fc.assert(
    fc.property(step, ends, fc.nat(), (request, response, cut) => {
      const [requestBytes, responseBytes] = [encodeCutStep(request), encodeLogEnds(response)];
      expect([decodeCutStep(requestBytes), decodeLogEnds(responseBytes)]).toEqual([request, response]);
      expect(() => decodeCutStep(requestBytes.subarray(0, cut % requestBytes.length))).toThrow(RangeError);
      expect(() => decodeLogEnds(responseBytes.subarray(0, cut % responseBytes.length))).toThrow(RangeError);
    }),
  );
});

test('the meta group is rejected', () => {
  expect(() => decodeCutStep(Uint8Array.of(0, 1, 0))).toThrow('0 is not a data group');
});

test('the decoders accept arbitrary bytes or throw a RangeError', async () => {
  await fc.assert(
    fc.property(fc.nat(3), fc.uint8Array({ maxLength: 40 }), (first, rest) => {
      for (const decode of [decodeCutStep, decodeLogEnds]) {
        try {
          decode(Uint8Array.of(first, ...rest));
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }
    }),
    { numRuns: 1000 },
  );
});
