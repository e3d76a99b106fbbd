// Applied states of each format, as nodes have written them, decode to the same meaning and re-encode byte for byte.
import { expect, test } from 'vitest';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { MULTI_SHARD_LIMITS, SINGLE_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import type { Storage } from '../../../src/ports/storage.js';
import { utf8 } from '../fixture.js';
import { check, deleteOf, incrementOf, putOf, touchOf, txnOf } from '../txns.js';

const GROUP = asGroupId(7);
const FIRST_MS = 1_700_000_600_000;
const SECOND_MS = FIRST_MS + 5;

/**
 * All are of one group. Client 0b: writes 1, 4 and 5, a delete of a missing key, and a conflict. Client 0c: a batch and
 * a conflict.
 */
const MARKS = [
  {
    format: 2,
    hex:
      '0203af02c59fbaffbc31010003010204000000a0f4bdffbc31020b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b01c59fbaffbc3100' +
      '0005010003ae02c09fbaffbc31000101020003ae02c09fbaffbc3100010003020246c09fbaffbc310000040003af02c59fba' +
      'ffbc31000101050003af02c59fbaffbc310001010c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c08c59fbaffbc3100a0f4bdffbc31' +
      '02090003af02c59fbaffbc3100030100010a010246c59fbaffbc310000',
  },
  {
    format: 3,
    hex:
      '0303af02c59fbaffbc3101000301020400000000020b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b01c59fbaffbc31000005010003' +
      'ae02c09fbaffbc31000101020003ae02c09fbaffbc3100010003020246c09fbaffbc310000040003af02c59fbaffbc310001' +
      '01050003af02c59fbaffbc310001010c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c08c59fbaffbc31000002090003af02c59fbaff' +
      'bc3100030100010a010246c59fbaffbc310000c09fbaffbc310080d095ffbc31010a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a05' +
      '80d095ffbc3100',
  },
  {
    format: 4,
    hex:
      '0403af02c59fbaffbc3101000301020400000000020b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b01c59fbaffbc31000005010003' +
      'ae02c09fbaffbc3102000003ae02c09fbaffbc310001000200020246c09fbaffbc31000005000201e901050c0c0c0c0c0c0c' +
      '0c0c0c0c0c0c0c0c0c08c59fbaffbc3100000202010003af02c59fbaffbc3100030100010200010246c59fbaffbc310000c0' +
      '9fbaffbc310080d095ffbc31010a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a050000',
  },
];

const storage = { get: () => undefined, stagePut: () => {}, stageDelete: () => {}, commit: () => {} };

/** The result of retrying a put. */
const retried = (machine: GroupStateMachine, client: string, sequence: number) =>
  machine.apply(
    { group: GROUP, term: 4, index: machine.index + 1 },
    SECOND_MS + 1000,
    2,
    [
      {
        identity: { clientId: client.repeat(16), sequence, floor: 1, ageMs: 1000 },
        operations: [
          {
            ...{ kind: 'put', key: utf8('k'), value: utf8('again') },
            ...{ ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag: 0 },
          },
        ],
      },
    ],
    storage as unknown as Storage,
  )[0];

test.each(MARKS)('an applied state of format $format', ({ format, hex }) => {
  const mark = Buffer.from(hex, 'hex');
  const machine = GroupStateMachine.fromAppliedState(GROUP, mark);
  expect([mark[0], machine.term, machine.index, machine.timeMs]).toEqual([format, 3, 303, SECOND_MS]);
  expect(machine.config?.voters).toEqual([1, 2, 4]);
  const writer = new ByteWriter();
  machine.encodeAppliedState(writer);
  expect(Buffer.from(writer.view()).toString('hex')).toBe(hex);

  const done = { status: 'done', term: 3, index: 302, existed: [true], failedOperation: 0, timeMs: FIRST_MS };
  const conflict = { ...done, status: 'already_exists', term: 2, index: 70, existed: [] };
  expect(retried(machine, '0b', 1)).toEqual(done);
  expect(retried(machine, '0b', 2)).toEqual({ ...done, existed: [false] });
  expect(retried(machine, '0b', 3)).toEqual(conflict);
  for (const sequence of [4, 5]) {
    expect(retried(machine, '0b', sequence)).toEqual({ ...done, index: 303, timeMs: SECOND_MS });
  }
  expect(retried(machine, '0c', 9)).toEqual({ ...done, index: 303, timeMs: SECOND_MS, existed: [true, false, true] });
  expect(retried(machine, '0c', 10)).toEqual({ ...conflict, status: 'version_mismatch', timeMs: SECOND_MS });
  // A client that the group has evicted.
  expect(retried(machine, '0a', 5)).toBe('unknown');
  expect(retried(machine, '0b', 6)).toMatchObject({ status: 'done', term: 4 });
});

/** One of each verdict, as the writes 1 to 8 of client 0d. */
const TXNS = [
  { reads: ['text', 'none'], writes: [putOf('a', 'v', 5), deleteOf('text'), incrementOf('b', -2n), touchOf('max')] },
  { checks: [check('none', 'present')], writes: [deleteOf('a')] },
  { writes: [incrementOf('max', 1n, { max: 0n })] },
  { writes: [deleteOf('a'), touchOf('none')] },
  { writes: [incrementOf('text')] },
  { writes: [incrementOf('max')] },
  { writes: [touchOf('large')] },
  { reads: ['large'], writes: [deleteOf('a')] },
].map((parts, i) => ({
  identity: { clientId: '0d'.repeat(16), sequence: i + 1, floor: 1, ageMs: 0 },
  operations: [],
  txn: txnOf(parts),
}));
const VALUES: Record<string, Uint8Array> = {
  text: utf8('abc'),
  max: utf8(`${2n ** 63n - 1n}`),
  large: new Uint8Array(2 ** 21),
};

const hexOf = (machine: GroupStateMachine): string => {
  const writer = new ByteWriter();
  machine.encodeAppliedState(writer);
  return Buffer.from(writer.view()).toString('hex');
};

test.each([
  {
    limits: SINGLE_SHARD_LIMITS,
    hex:
      '05010308c09fbaffbc310000010d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d01c09fbaffbc310000080103c09fbaffbc31000201' +
      '0246c59fbaffbc31036162630004000301c59fbaffbc3101030100020301feffffffffffffff00000246000203c09fbaffbc' +
      '310100000303c09fbaffbc3102000102460403c09fbaffbc310301000503c09fbaffbc3104000102460603c09fbaffbc3105' +
      '000102460703c09fbaffbc3106000102460803c09fbaffbc310700010246c09fbaffbc3100c09fbaffbc3100c09fbaffbc31' +
      '00',
  },
  {
    limits: MULTI_SHARD_LIMITS,
    hex:
      '05020308c09fbaffbc310000010d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d01c09fbaffbc31000008020003c09fbaffbc310002' +
      '010246c59fbaffbc31036162630004000301c59fbaffbc3101030100020301feffffffffffffff0000024600020003c09fba' +
      'ffbc31010000020003c09fbaffbc310200010246020003c09fbaffbc31030100020003c09fbaffbc310400010246020003c0' +
      '9fbaffbc310500010246020003c09fbaffbc310600010246020003c09fbaffbc310700010246c09fbaffbc310000000000',
  },
])('an applied state of format 5 under rules $limits.rules', ({ limits, hex }) => {
  const get = (_group: unknown, key: Uint8Array) => {
    const value = VALUES[Buffer.from(key).toString()];
    return value && { value, term: 2, index: 70, expiresAtMs: SECOND_MS };
  };
  const applyAll = (machine: GroupStateMachine, timeMs: number) =>
    TXNS.flatMap((command) => {
      const position = { group: GROUP, term: 3, index: machine.index + 1 };
      return machine.apply(position, timeMs, 3, [command], { ...storage, get });
    });
  const original = new GroupStateMachine(GROUP, limits);
  const outcomes = applyAll(original, FIRST_MS);
  expect(hexOf(original)).toBe(hex);

  const restored = GroupStateMachine.fromAppliedState(GROUP, Buffer.from(hex, 'hex'));
  expect(hexOf(restored)).toBe(hex);
  // A leader that learns the feature level late still writes format 2.
  expect(retried(restored, '0e', 1)).toMatchObject({ status: 'done' });
  expect(hexOf(restored).slice(0, 4)).toBe(hex.slice(0, 4));
  // The expiry of a refused increment is not stored.
  const stored = outcomes.map((each) => ({ ...each, verdict: { ...each.verdict, expiresAtMs: undefined } }));
  expect(applyAll(restored, SECOND_MS + 2000)).toEqual(stored);
  for (let length = 0; length < hex.length; length += 2) {
    const truncated = Buffer.from(hex.slice(0, length), 'hex');
    expect(() => GroupStateMachine.fromAppliedState(GROUP, truncated)).toThrow(RangeError);
  }
});
