import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asGroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import {
  type CheckStep,
  decodeCheckStep,
  decodeReplicaReport,
  encodeCheckStep,
  encodeReplicaReport,
  type ReplicaReport,
  replicaReport,
} from '../../../src/domain/peer-calls/check-step.js';

const group = fc.nat(SHARD_COUNT).map(asGroupId);
const [text, number] = [fc.string({ unit: 'grapheme' }), fc.maxSafeNat()];
const verdict = fc.constantFrom('unchecked', 'agrees', 'minority', 'disputed');
const step = fc.oneof<fc.Arbitrary<CheckStep>[]>(
  fc.record({ kind: fc.constant('arm'), session: text, group, timeMs: number }),
  fc.record({ kind: fc.constant('poll'), session: text }),
  fc.record({ kind: fc.constant('hash'), session: text, bytesPerSecond: number }),
  fc.record({ kind: fc.constant('finish'), session: text, verdict }),
  fc.record({ kind: fc.constant('rebuild'), group, sources: fc.array(text) }),
  fc.record({ kind: fc.constant('passed') }),
);
const report = fc.record<ReplicaReport>({
  state: fc.constantFrom('blank', 'waiting', 'captured', 'hashing', 'hashed', 'lost', 'failed', 'rebuilding', 'done'),
  ...{ index: number, timeMs: number, keys: number, bytes: number, hash: text, reason: text },
});

test('steps and reports have the documented bytes', () => {
  const [session, three] = ['a', asGroupId(3)];
  expect([...encodeCheckStep({ kind: 'arm', session, group: three, timeMs: 300 })]).toEqual([0, 1, 0x61, 3, 0xac, 2]);
  expect([...encodeCheckStep({ kind: 'poll', session })]).toEqual([1, 1, 0x61]);
  expect([...encodeCheckStep({ kind: 'hash', session, bytesPerSecond: 7 })]).toEqual([2, 1, 0x61, 7]);
  expect([...encodeCheckStep({ kind: 'finish', session, verdict: 'minority' })]).toEqual([3, 1, 0x61, 2]);
  expect([...encodeCheckStep({ kind: 'rebuild', group: three, sources: ['a'] })]).toEqual([4, 3, 1, 1, 0x61]);
  expect([...encodeCheckStep({ kind: 'passed' })]).toEqual([5]);
  const hashed = replicaReport('hashed', { index: 5, timeMs: 6, keys: 7, bytes: 8, hash: 'a' });
  expect([...encodeReplicaReport(hashed)]).toEqual([4, 5, 6, 7, 8, 1, 0x61, 0]);
});

test('steps and reports round-trip, and truncated ones are rejected', async () => {
  await fc.assert(
    fc.property(step, report, fc.nat(), (request, response, cut) => {
      const [requestBytes, responseBytes] = [encodeCheckStep(request), encodeReplicaReport(response)];
      expect([decodeCheckStep(requestBytes), decodeReplicaReport(responseBytes)]).toEqual([request, response]);
      expect(() => decodeCheckStep(requestBytes.subarray(0, cut % requestBytes.length))).toThrow(RangeError);
      expect(() => decodeReplicaReport(responseBytes.subarray(0, cut % responseBytes.length))).toThrow(RangeError);
    }),
  );
});

test('the decoders accept arbitrary bytes or throw a RangeError', async () => {
  await fc.assert(
    fc.property(fc.nat(9), fc.uint8Array({ maxLength: 40 }), (first, rest) => {
      for (const decode of [decodeCheckStep, decodeReplicaReport]) {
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
