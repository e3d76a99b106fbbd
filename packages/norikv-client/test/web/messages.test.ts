// The hand-written codecs of the web client agree with protobuf-es.
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import {
  DeleteRequestSchema,
  DeleteResponseSchema,
  ErrorDetailSchema,
  GetRequestSchema,
  GetResponseSchema,
  PutRequestSchema,
  PutResponseSchema,
  ScanResponseSchema,
} from 'norikv-protocol';
import { expect, test } from 'vitest';
import { deleteRequest, getRequest, putRequest, responses } from '../../src/web/messages.js';

const integer = fc.maxSafeNat();
const bytes = fc.uint8Array({ maxLength: 300 });
const version = fc.record({ term: integer, index: integer });
const identity = fc.record({ clientId: bytes, sequence: integer, floor: integer, ageMs: integer });
const row = fc.record({
  kind: fc.constantFrom(2, 7, 8),
  key: bytes,
  value: bytes,
  ttlMs: integer,
  ifAbsent: fc.boolean(),
  ifVersion: fc.option(version, { nil: undefined }),
});

/** Converts numbers to the bigints that protobuf-es uses for 64-bit fields. */
const big = (numbers: object): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(numbers).map(([name, each]) => [name, typeof each === 'number' ? BigInt(each) : each]),
  );
const asVersion = (each: object | undefined) => (each === undefined ? {} : { ifVersion: big(each) });

test('get, put and delete requests decode to their inputs', async () => {
  await fc.assert(
    fc.property(row, identity, fc.nat(), (each, writer, small) => {
      const { kind, key, value, ttlMs, ifAbsent, ifVersion } = each;
      const expiry = kind === 7 ? { keepTtl: true } : big(kind === 8 ? { expiresAtMs: ttlMs } : { ttlMs });
      const fields = { key, ...asVersion(ifVersion), identity: big(writer) };
      expect(fromBinary(PutRequestSchema, putRequest(each, writer))).toEqual(
        create(PutRequestSchema, { ...fields, value, ...expiry, ifAbsent } as never),
      );
      expect(fromBinary(DeleteRequestSchema, deleteRequest(each, writer))).toEqual(
        create(DeleteRequestSchema, fields as never),
      );
      expect(fromBinary(GetRequestSchema, getRequest(key, 3, small))).toEqual(
        create(GetRequestSchema, { key, consistency: 3, maxStalenessMs: small }),
      );
    }),
  );
});

test('responses decode to their inputs', async () => {
  await fc.assert(
    fc.property(
      bytes,
      version,
      fc.boolean(),
      fc.constantFrom(undefined, 0, 999),
      (value, each, isThere, writeIndex) => {
        const of = { version: big(each) } as never;
        const got = toBinary(GetResponseSchema, create(GetResponseSchema, { found: true, value, ...(of as object) }));
        expect(responses.get(got)).toEqual({ value, version: each });
        expect(responses.put(toBinary(PutResponseSchema, create(PutResponseSchema, of)))).toEqual({ version: each });
        const deleted = create(DeleteResponseSchema, { deleted: isThere, ...(of as object) });
        expect(responses.delete(toBinary(DeleteResponseSchema, deleted))).toEqual({ deleted: isThere, version: each });
        const page = create(ScanResponseSchema, {
          entries: [{ key: value, value, ...(of as object) }, {}],
          nextToken: value,
        });
        expect(responses.scan(toBinary(ScanResponseSchema, page))).toEqual({
          entries: [
            { key: value, value, version: each },
            { key: new Uint8Array(), value: new Uint8Array(), version: { term: 0, index: 0 } },
          ],
          nextToken: value,
        });
        const detail = {
          code: 9,
          message: 'é',
          leaderId: 'n1',
          retryAfterMs: 7,
          current: big(each),
          writeIndex,
        } as never;
        expect(responses.error(toBinary(ErrorDetailSchema, create(ErrorDetailSchema, detail)))).toEqual({
          code: 9,
          message: 'é',
          retryAfterMs: 7,
          current: each,
          writeIndex,
        });
      },
    ),
  );
  expect(responses.get(new Uint8Array())).toBeUndefined();
});

test('malformed responses are rejected', () => {
  expect(() => responses.get(Uint8Array.of(0x12, 9, 1))).toThrow(/announces 9 bytes, 1 are left/);
  expect(() => responses.get(new Uint8Array(9).fill(0xff).fill(0x08, 0, 1))).toThrow(/2\^53/);
  expect(() => responses.get(Uint8Array.of(0x08, 0xff))).toThrow(/is cut off/);
});
