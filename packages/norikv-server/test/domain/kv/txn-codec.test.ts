import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { decodeCommands, decodeEntryFormat, encodeCommands } from '../../../src/domain/kv/command.js';
import { counterText, parseCounter } from '../../../src/domain/kv/counter.js';
import type { Txn, TxnResult } from '../../../src/domain/kv/txn.js';
import {
  decodeForwarded,
  decodeResults,
  encodeForwarded,
  encodeResults,
  isForwardedRead,
} from '../../../src/domain/peer-calls/forwarded-operation.js';
import { check, deleteOf, incrementOf, putOf, touchOf, txnOf } from '../../core/txns.js';

const count = fc.maxSafeNat();
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const optional = <T>(each: fc.Arbitrary<T>) => fc.option(each, { nil: undefined });
const list = <T>(each: fc.Arbitrary<T>) => fc.array(each, { maxLength: 3 });
const key = fc.uint8Array({ minLength: 1, maxLength: 8 });
const version = fc.record({ term: count, index: count });
const txn: fc.Arbitrary<Txn> = fc.record({
  checks: list(
    fc.oneof(
      fc.record({ kind: fc.constant('version' as const), key, version }),
      fc.record({ kind: fc.constantFrom('absent' as const, 'present' as const), key }),
    ),
  ),
  reads: list(key),
  writes: list(
    fc.oneof(
      fc.record({ kind: fc.constant('put' as const), key, value: fc.uint8Array(), ttlMs: count }),
      fc.record({ kind: fc.constant('delete' as const), key }),
      fc.record({ kind: fc.constant('touch' as const), key, ttlMs: count }),
      fc.record({
        ...{ kind: fc.constant('increment' as const), key, ttlMs: count },
        ...{ by: int64, min: optional(int64), max: optional(int64) },
      }),
    ),
  ),
});
const result: fc.Arbitrary<TxnResult> = fc.oneof(
  fc.record({
    ok: fc.constant(true as const),
    reads: list(optional(fc.record({ value: fc.uint8Array(), version, expiresAtMs: count }))),
    writes: list(fc.record({ version, deleted: fc.boolean(), value: int64, expiresAtMs: count })),
  }),
  fc.record({
    ok: fc.constant(false as const),
    reason: fc.constantFrom('check' as const, 'bounds' as const, 'absent' as const),
    index: count,
    current: optional(version),
  }),
);
const IDENTITY = { clientId: 'ab'.repeat(16), sequence: 7, floor: 3, ageMs: 12 };

const encodeEntry = (each: Txn): Uint8Array => {
  const to = new ByteWriter(16);
  encodeCommands([{ identity: IDENTITY, operations: [], txn: each }], to, 3);
  return to.view();
};

const decodeEntry = (bytes: Uint8Array) => {
  const from = new ByteReader(bytes);
  return { format: decodeEntryFormat(from), commands: decodeCommands(from) };
};

const forwardedOf = (each: Txn) =>
  ({ timeoutMs: 5, operation: { kind: 'txn', txn: each, identity: each.writes[0] && IDENTITY } }) as const;

test('transactions and results round-trip through entries and forwarded calls', async () => {
  await fc.assert(
    fc.property(txn, result, (each, response) => {
      const commands = [{ identity: IDENTITY, operations: [], txn: each }];
      expect(decodeEntry(encodeEntry(each))).toEqual({ format: 3, commands });
      const call = encodeForwarded(forwardedOf(each));
      expect([decodeForwarded(call), isForwardedRead(call)]).toEqual([forwardedOf(each), each.writes.length === 0]);
      const results = [{ kind: 'txn', result: response }] as const;
      expect(decodeResults(encodeResults(results))).toEqual(results);
    }),
  );
});

test('truncated bytes throw a RangeError, and altered ones throw nothing else', async () => {
  await fc.assert(
    fc.property(txn, result, fc.nat(), fc.nat(255), (each, response, position, byte) => {
      for (const [bytes, decode] of [
        [encodeEntry(each), decodeEntry],
        [encodeForwarded(forwardedOf(each)), decodeForwarded],
        [encodeResults([{ kind: 'txn', result: response }]), decodeResults],
      ] as const) {
        expect(() => decode(bytes.subarray(0, position % bytes.length))).toThrow(RangeError);
        bytes[position % bytes.length] = byte;
        try {
          decode(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }
    }),
    { numRuns: 300 },
  );
});

test('an entry of format 3 has the bytes of docs/formats/log-entry.md', () => {
  const all = txnOf({
    checks: [check('a', { term: 2, index: 300 }), check('b', 'absent'), check('c', 'present')],
    reads: ['d'],
    writes: [putOf('e', 'v', 5), deleteOf('f'), incrementOf('g', -1n, { min: 0n, max: 9n }), touchOf('h', 6)],
  });
  const golden = [
    `03 01 03 ${IDENTITY.clientId} 07 03 0c`,
    '03  00 0161 02 ac02  01 0162  02 0163',
    '01  0164',
    '04  00 0165 05 0176  01 0166  02 0167 00 03 ffffffffffffffff 0000000000000000 0900000000000000  03 0168 06',
  ];
  expect(Buffer.from(encodeEntry(all)).toString('hex')).toBe(golden.join('').replaceAll(' ', ''));
});

test('a counter is an optional minus and up to 20 digits, within 64 bits', async () => {
  const parse = (text: string) => parseCounter(Buffer.from(text));
  await fc.assert(fc.property(int64, (value) => parseCounter(counterText(value)) === value));
  expect(['-0', '007', '-9223372036854775808', `${'0'.repeat(19)}1`].map(parse)).toEqual([0n, 7n, -(2n ** 63n), 1n]);
  const others = ['', '-', '+1', ' 1', '1\n', '1.0', '1e3', '0x1', '--1', '١', '9223372036854775808', '0'.repeat(21)];
  expect(others.map(parse)).toEqual(others.map(() => undefined));
});
