import { fromBinary } from '@bufbuild/protobuf';
import { OPERATION_KIND, OperationFrameSchema } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { WriteIdentity } from '../../src/common/write-identity.js';
import { Operation } from '../../src/operation.js';
import { FrameWriter } from '../../src/transport/frame-writer.js';

const PREFIX_BYTES = 5;

/** The encoded age of a write that was first sent at 1000 ms of the client's clock. */
const encodedAges = (nowMs: number, wallAdvancedMs: number): readonly number[] => {
  const row = { kind: OPERATION_KIND.put, key: Uint8Array.of(1), value: Uint8Array.of(2), ttlMs: 0, ifAbsent: false };
  const operation = new Operation({ ...row, ifVersion: undefined });
  operation.sequence = 1;
  operation.deadlineMs = nowMs + 10_000;
  operation.firstSentMs = 1000;
  operation.firstSentAtMs = 1_700_000_000_000;
  const writer = new FrameWriter(new WriteIdentity());
  writer.add(operation, nowMs, operation.firstSentAtMs + wallAdvancedMs);
  return fromBinary(OperationFrameSchema, writer.take(1).subarray(PREFIX_BYTES)).agesMs;
};

test.each([
  ['by the wall clock after the machine was suspended', 1500, 3_600_500, 3_600_500],
  ['by the monotonic clock after the wall clock was set back', 1500, -60_000, 500],
  ['as at least 1 ms', 1000, 0, 1],
  ['capped at the size of the field', 1500, 2 ** 40, 2 ** 32 - 1],
])('a retried write reports its age %s', (_, nowMs, wallAdvancedMs, ageMs) => {
  expect(encodedAges(nowMs, wallAdvancedMs)).toEqual([ageMs]);
});
