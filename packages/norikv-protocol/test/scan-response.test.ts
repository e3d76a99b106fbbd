import { create, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeScanResponse, ProtocolError, ScanResponseDecoder, ScanResponseSchema } from '../src/index.js';

const bytes = fc.uint8Array({ maxLength: 200, size: 'max' });
const number = fc.oneof(fc.nat(200), fc.maxSafeNat());
const version = fc.oneof(fc.record({ term: number, index: number }), fc.constant({ term: 0, index: 0 }));
const entry = fc.record(
  { key: bytes, value: bytes, version, expiresAtMs: number },
  { requiredKeys: ['key', 'value', 'version'] },
);
const cursor = fc.stringMatching(/^[\w-]{1,200}$/, { size: 'max' });
const pages = fc.record(
  {
    entries: fc.array(entry, { maxLength: 4 }),
    nextToken: bytes,
    count: number.filter((count) => count > 0),
    cursor,
    previous: cursor,
    backward: fc.constant(true),
  },
  { requiredKeys: ['entries', 'nextToken'] },
);

test('a page encodes to the bytes of protobuf-es, and decodes to buffers of its own', async () => {
  await fc.assert(
    fc.property(pages, (page) => {
      const entries = page.entries.map(({ key, value, version: { term, index }, expiresAtMs }) => {
        const expiry = expiresAtMs === undefined ? {} : { expiresAtMs: BigInt(expiresAtMs) };
        return {
          key,
          value,
          version: term + index === 0 ? undefined : { term: BigInt(term), index: BigInt(index) },
          ...expiry,
        };
      });
      const encoded = encodeScanResponse(page);
      expect(encoded).toEqual(
        toBinary(ScanResponseSchema, create(ScanResponseSchema, { ...page, entries, count: BigInt(page.count ?? 0) })),
      );
      const decoded = new ScanResponseDecoder().decode(Buffer.from(encoded.buffer));
      encoded.fill(0);
      expect(decoded).toEqual(page);
      for (const { value } of decoded.entries) expect(value.buffer.byteLength).toBe(value.length);
    }),
  );
});

test('unknown fields are skipped at every depth', () => {
  const unknown = [0x78, 1];
  const message = Uint8Array.of(...unknown, 0x0a, 11, ...unknown, 0x0a, 1, 9, 0x1a, 4, ...unknown, 0x10, 7);
  expect(new ScanResponseDecoder().decode(message).entries).toEqual([
    { key: Uint8Array.of(9), value: new Uint8Array(0), version: { term: 0, index: 7 } },
  ]);
});

test('a damaged page decodes or throws a ProtocolError', async () => {
  const decoder = new ScanResponseDecoder();
  await fc.assert(
    fc.property(pages, fc.array(fc.tuple(fc.nat(), fc.nat(255))), fc.nat(), (page, changes, cut) => {
      const message = encodeScanResponse(page);
      for (const [at, byte] of changes) message[at % message.length] = byte;
      try {
        decoder.decode(message.subarray(0, cut % (2 * message.length)));
      } catch (error) {
        expect(error).toBeInstanceOf(ProtocolError);
      }
    }),
    { numRuns: 300 },
  );
});
