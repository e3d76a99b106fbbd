import fc from 'fast-check';
import { expect, test } from 'vitest';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { asGroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import {
  decodeCopyReport,
  decodeRepairOffer,
  decodeRepairStep,
  encodeCopyReport,
  encodeRepairOffer,
  encodeRepairStep,
  type RepairOffer,
  type RepairStep,
} from '../../../src/domain/peer-calls/repair-step.js';

const group = fc.integer({ min: 1, max: SHARD_COUNT }).map(asGroupId);
const number = fc.maxSafeNat();
const step = fc.oneof<fc.Arbitrary<RepairStep>[]>(
  fc.record({ kind: fc.constant('probe'), group }),
  fc.record({ kind: fc.constant('open'), group, indexMin: number }),
  fc.record({ kind: fc.constant('read'), session: number, offset: number }),
  fc.record({ kind: fc.constant('close'), session: number }),
  fc.record({ kind: fc.constant('report'), group, verification: number }),
);
const position = fc.record({ term: number, index: number, config: fc.array(fc.nat()).map(votersOnly) });
const offer = fc.oneof<fc.Arbitrary<RepairOffer>[]>(
  fc.record({ kind: fc.constant('ready'), isLeader: fc.boolean(), session: number, position }),
  fc.record({ kind: fc.constantFrom('damaged', 'stateless', 'behind', 'busy') }),
);

test('steps and offers have the documented bytes', () => {
  expect([...encodeRepairStep({ kind: 'probe', group: asGroupId(3) })]).toEqual([0, 3]);
  expect([...encodeRepairStep({ kind: 'open', group: asGroupId(3), indexMin: 300 })]).toEqual([1, 3, 0xac, 2]);
  expect([...encodeRepairStep({ kind: 'read', session: 9, offset: 0 })]).toEqual([2, 9, 0]);
  expect([...encodeRepairStep({ kind: 'close', session: 9 })]).toEqual([3, 9]);
  expect([...encodeRepairStep({ kind: 'report', group: asGroupId(3), verification: 300 })]).toEqual([4, 3, 0xac, 2]);
  const at = { term: 5, index: 6, config: votersOnly([7]) };
  const ready = encodeRepairOffer({ kind: 'ready', isLeader: true, session: 9, position: at });
  expect([...ready]).toEqual([0, 1, 9, 5, 6, 0, 1, 7, 0, 0, 0]);
  const refusals = (['damaged', 'stateless', 'behind', 'busy'] as const).map((kind) => [
    ...encodeRepairOffer({ kind }),
  ]);
  expect(refusals).toEqual([[1], [2], [3], [4]]);
});

test('steps and offers round-trip, and truncated ones are rejected', async () => {
  await fc.assert(
    fc.property(step, offer, fc.nat(), (request, response, cut) => {
      const [requestBytes, responseBytes] = [encodeRepairStep(request), encodeRepairOffer(response)];
      expect([decodeRepairStep(requestBytes), decodeRepairOffer(responseBytes)]).toEqual([request, response]);
      expect(() => decodeRepairStep(requestBytes.subarray(0, cut % requestBytes.length))).toThrow(RangeError);
      expect(() => decodeRepairOffer(responseBytes.subarray(0, cut % responseBytes.length))).toThrow(RangeError);
    }),
  );
});

test.each([
  ['intact', votersOnly([7]), [0, 9, 0, 1, 7, 0, 0, 0]],
  ['damaged', undefined, [1, 9]],
  ['stateless', undefined, [2, 9]],
  ['behind', undefined, [3, 9]],
  ['busy', undefined, [4, 9]],
  ['unverified', votersOnly([7]), [5, 9, 0, 1, 7, 0, 0, 0]],
  ['emptied', undefined, [6, 9]],
] as const)('the report %s has the documented bytes, and is rejected if truncated', (state, config, bytes) => {
  const report = { state, replicaId: 9, config };
  expect([...encodeCopyReport(report)]).toEqual(bytes);
  expect(decodeCopyReport(Uint8Array.from(bytes))).toEqual(report);
  for (const length of bytes.keys()) {
    expect(() => decodeCopyReport(Uint8Array.from(bytes.slice(0, length)))).toThrow(RangeError);
  }
});

test('the decoders accept arbitrary bytes or throw a RangeError', async () => {
  await fc.assert(
    fc.property(fc.nat(7), fc.uint8Array({ maxLength: 40 }), (first, rest) => {
      for (const decode of [decodeRepairStep, decodeRepairOffer, decodeCopyReport]) {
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
