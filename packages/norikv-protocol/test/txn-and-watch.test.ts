// Compares the hand-written codecs of transactions and watch with protobuf-es.
import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary, toJson } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  decodeTxnRequest,
  decodeTxnResponse,
  decodeWatchResponse,
  encodeTxnRequest,
  encodeTxnResponse,
  encodeWatchResponse,
  LIMITS,
  ProtocolError,
  type TxnFields,
  TxnRequestSchema,
  TxnResponseSchema,
  type TxnResultFields,
  type VersionFields,
  type WatchBatchFields,
  WatchResponseSchema,
} from '../src/index.js';
import published from '../vectors.json' with { type: 'json' };

const few = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 3 });
const optional = <T>(item: fc.Arbitrary<T>) => fc.option(item, { nil: undefined, freq: 2 });
const bytes = fc.oneof(fc.uint8Array({ maxLength: 3 }), fc.uint8Array({ minLength: 120, maxLength: 130 }));
const someBytes = bytes.filter(({ length }) => length > 0);
const number = fc.oneof(fc.nat(2), fc.maxSafeNat());
const int64 = fc.oneof(fc.constantFrom(0n, -1n, 64n, -(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(-(2n ** 62n), 2n ** 62n));
const version = fc.record({ term: number, index: number });

const txns: fc.Arbitrary<TxnFields> = fc.record({
  checks: few(
    fc.oneof(
      fc.record({ kind: fc.constant('version'), key: bytes, version }),
      fc.record({ kind: fc.constantFrom('absent', 'present'), key: bytes }),
    ),
  ),
  reads: few(bytes),
  lock: optional(fc.record({ waiter: bytes, ticket: number, waitMs: fc.nat(), leave: fc.boolean() })),
  getMany: optional(fc.constantFrom('keep', 'last')),
  deleteRange: optional(
    fc.record({
      prefix: bytes,
      start: optional(bytes),
      startExclusive: fc.boolean(),
      end: optional(bytes),
      endInclusive: fc.boolean(),
      step: optional(someBytes),
    }),
  ),
  writes: few(
    fc.oneof(
      fc.record({ kind: fc.constant('put'), key: bytes, value: bytes, ttlMs: number }),
      fc.record({ kind: fc.constant('delete'), key: bytes }),
      fc.record({ kind: fc.constant('touch'), key: bytes, ttlMs: number }),
      fc.record({
        kind: fc.constant('increment'),
        key: bytes,
        by: int64,
        min: optional(int64),
        max: optional(int64),
        ttlMs: number,
      }),
    ),
  ),
});

const results: fc.Arbitrary<TxnResultFields> = fc.oneof(
  fc.record({
    ok: fc.constant(true),
    reads: few(optional(fc.record({ value: bytes, version, expiresAtMs: number }))),
    writes: few(fc.record({ version, deleted: fc.boolean(), value: int64, expiresAtMs: number })),
    deleted: optional(fc.integer({ min: 1, max: 10_000 })),
    nextStep: optional(someBytes),
  }),
  fc.record(
    {
      ok: fc.constant(false),
      reason: fc.constantFrom('check', 'bounds', 'absent'),
      index: fc.nat(999),
      current: optional(version),
      ticket: number.filter((ticket) => ticket > 0),
    },
    { requiredKeys: ['ok', 'reason', 'index', 'current'] },
  ),
);

const batchFields = {
  changes: few(
    fc.record({
      kind: fc.constantFrom('put', 'delete', 'touch'),
      key: bytes,
      value: bytes,
      version,
      expiresAtMs: number,
    }),
  ),
  cursor: fc.string(),
  synced: fc.boolean(),
  reset: fc.boolean(),
  unreachableGroups: fc.nat(1024),
};
const batches: fc.Arbitrary<WatchBatchFields> = fc.oneof(
  fc.record(batchFields),
  fc.record({ ...batchFields, resume: fc.string({ minLength: 1 }), whole: fc.constant(true) }),
);

const encoded = <D extends DescMessage>(schema: D, init: object): Uint8Array =>
  toBinary(schema, create(schema, init as MessageInitShape<D>));

const wide = (from: VersionFields | undefined) => from && { term: BigInt(from.term), index: BigInt(from.index) };
const wideResult = <T extends { version: VersionFields; expiresAtMs: number }>(from: T) => ({
  ...from,
  version: wide(from.version),
  expiresAtMs: BigInt(from.expiresAtMs),
});

const txnMessage = ({ checks, reads, writes, lock, getMany, deleteRange }: TxnFields): object => ({
  getMany: getMany && { keep: 1, last: 2 }[getMany],
  deleteRange,
  lock: lock && { ...lock, ticket: BigInt(lock.ticket) },
  checks: checks.map((check) => ({
    kind: { version: 1, absent: 2, present: 3 }[check.kind],
    key: check.key,
    version: wide('version' in check ? check.version : undefined),
  })),
  reads,
  writes: writes.map((write) => ({
    ...write,
    kind: { put: 1, delete: 2, increment: 3, touch: 4 }[write.kind],
    ttlMs: BigInt('ttlMs' in write ? write.ttlMs : 0),
  })),
});

const resultMessage = (result: TxnResultFields): object => {
  if (result.ok) {
    const reads = result.reads.map((read) => (read === undefined ? {} : { found: true, ...wideResult(read) }));
    return { reads, writes: result.writes.map(wideResult), deleted: result.deleted, nextStep: result.nextStep };
  }
  const reason = { check: 1, bounds: 2, absent: 3 }[result.reason];
  return {
    failure: { reason, index: result.index, current: wide(result.current), ticket: BigInt(result.ticket ?? 0) },
  };
};

const batchMessage = ({ changes, ...rest }: WatchBatchFields): object => ({
  ...rest,
  kinds: Uint8Array.from(changes, ({ kind }) => ({ put: 1, delete: 2, touch: 3 })[kind]),
  keys: changes.map(({ key }) => key),
  values: changes.map(({ value }) => value),
  terms: changes.map((change) => change.version.term),
  indexes: changes.map((change) => change.version.index),
  expiriesMs: changes.some(({ expiresAtMs }) => expiresAtMs > 0) ? changes.map(({ expiresAtMs }) => expiresAtMs) : [],
});

const describeCodec = <T>(
  schema: DescMessage,
  values: fc.Arbitrary<T>,
  toMessage: (value: T) => object,
  encode: (value: T) => Uint8Array,
  decode: (message: Uint8Array) => T,
) =>
  describe(schema.name, () => {
    test('encodes to the bytes of protobuf-es, and decodes them despite an unknown field', async () => {
      await fc.assert(
        fc.property(values, (value) => {
          const message = encode(value);
          expect(message).toEqual(encoded(schema, toMessage(value)));
          expect(decode(Uint8Array.of(0, 0xf8, 0x07, 1, ...message).subarray(1))).toEqual(value);
        }),
        { seed: 1 },
      );
    });

    test('decodes damaged bytes as protobuf-es does, or throws a ProtocolError', async () => {
      await fc.assert(
        fc.property(values, few(fc.tuple(fc.nat(), fc.nat(255))), fc.nat(), (value, changes, cut) => {
          const whole = encode(value);
          for (const [at, byte] of changes) whole[at % whole.length] = byte;
          const message = whole.subarray(0, cut % (4 * whole.length));
          let decoded: T;
          let normalized: Uint8Array;
          try {
            decoded = decode(message);
          } catch (error) {
            expect(error).toBeInstanceOf(ProtocolError);
            return;
          }
          try {
            normalized = toBinary(schema, fromBinary(schema, message, { readUnknownFields: false }));
          } catch {
            // protobuf-es is stricter about field numbers, text and the fields that the codec skips.
            return;
          }
          expect(decoded).toEqual(decode(normalized));
        }),
        { numRuns: 300, seed: 1 },
      );
    });

    test('matches the published vectors', () => {
      const vectors = published.messages.filter(({ type }) => type === schema.typeName);
      expect(vectors.length).toBeGreaterThan(0);
      for (const { json, bytes: hex } of vectors) {
        const message = new Uint8Array(Buffer.from(hex, 'hex'));
        expect(toJson(schema, fromBinary(schema, message))).toEqual(json);
        expect(encode(decode(message))).toEqual(message);
      }
    });
  });

describeCodec(TxnRequestSchema, txns, txnMessage, encodeTxnRequest, decodeTxnRequest);
describeCodec(TxnResponseSchema, results, resultMessage, encodeTxnResponse, decodeTxnResponse);
describeCodec(WatchResponseSchema, batches, batchMessage, encodeWatchResponse, decodeWatchResponse);

const key = Uint8Array.of(1);

test.each([
  [{ checks: [{ kind: 2 }, { key }] }, /^checks\[1\].kind is 0/],
  [{ checks: [{ kind: 1 }] }, /^checks\[0\].version is missing/],
  [{ checks: [{ kind: 2, version: {} }] }, /^checks\[0\].version is not allowed/],
  [{ checks: [{ kind: 1, version: { index: 2n ** 53n } }] }, /version.index is not below 2\^53/],
  [{ getMany: 3 }, /^get_many is 3: allowed are 1 \(keep\), 2 \(last\)/],
  [{ writes: [{ kind: 7 }] }, /^writes\[0\].kind is 7/],
  [{ writes: [{ kind: 6 }] }, /expires_at_ms is required/],
  [{ writes: [{ kind: 1, expiresAtMs: 1n }] }, /expires_at_ms .* not allowed for any other/],
  [{ writes: [{ kind: 6, expiresAtMs: 1n, ttlMs: 1n }] }, /ttl_ms is not allowed for a put with an absolute expiry/],
  [{ writes: [{ kind: 5, ttlMs: 1n }] }, /ttl_ms is not allowed for a put that keeps the TTL/],
  [{ writes: [{ kind: 4, value: key }] }, /^writes\[0\].value is not allowed for the kind touch/],
  [{ writes: [{ kind: 1, min: 0n }] }, /by, min and max are not allowed for the kind put/],
  [{ writes: [{ kind: 2, ttlMs: 1n }] }, /^writes\[0\].ttl_ms is not allowed/],
  [{ writes: [{ kind: 1, ttlMs: 2n ** 63n }] }, /ttl_ms is not below 2\^53/],
  [{ reads: new Array(LIMITS.txnOperationsMax).fill(key), writes: [{ kind: 2 }] }, /over 1000 checks/],
])('an invalid transaction is rejected, and the error names the field (%#)', (init, expected) => {
  expect(() => decodeTxnRequest(encoded(TxnRequestSchema, init))).toThrow(expected);
});

test('the view and the next step of a result outlive a Buffer that it was decoded from', () => {
  const message = Buffer.from(encoded(TxnResponseSchema, { view: key, nextStep: key }));
  const result = decodeTxnResponse(message);
  message.fill(0);
  expect(result).toMatchObject({ view: key, nextStep: key });
});

test('a rejection with an unknown reason is not mistaken for a result', () => {
  expect(() => decodeTxnResponse(encoded(TxnResponseSchema, { failure: { reason: 9 } }))).toThrow(/reason is 9/);
});

test('a watch response drops unknown kinds, and needs columns of one length', () => {
  const init = { kinds: Uint8Array.of(9, 2), keys: [key, key], values: [key, key], terms: [1, 2], indexes: [3, 4] };
  const decode = (more: object) => decodeWatchResponse(encoded(WatchResponseSchema, { ...init, ...more }));
  expect(decode({ expiriesMs: [5, 6] }).changes).toEqual([
    { kind: 'delete', key, value: key, version: { term: 2, index: 4 }, expiresAtMs: 6 },
  ]);
  expect(() => decode({ values: [] })).toThrow(/values has 0 elements for 2 kinds/);
  expect(() => decode({ expiriesMs: [5] })).toThrow(/expiries_ms has 1 elements/);
});
