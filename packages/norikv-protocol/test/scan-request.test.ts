import { create, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeScanRequest, type ScanRequestFields, ScanRequestSchema } from '../src/index.js';

const optional = <T>(item: fc.Arbitrary<T>) => fc.option(item, { nil: undefined, freq: 2 });
const bytes = fc.oneof(fc.uint8Array({ maxLength: 2 }), fc.uint8Array({ minLength: 120, maxLength: 130 }));
const flag = fc.boolean();

const requests: fc.Arbitrary<ScanRequestFields> = fc.record({
  prefix: bytes,
  start: optional(bytes),
  startExclusive: flag,
  end: optional(bytes),
  endInclusive: flag,
  reverse: flag,
  consistency: fc.nat(3),
  maxStalenessMs: fc.nat(),
  withExpiry: flag,
  keysOnly: flag,
  countOnly: flag,
  view: optional(bytes),
  openSnapshot: optional(flag),
  limitIsTotal: optional(flag),
  cursor: optional(bytes),
  addedKeys: optional(fc.array(bytes, { maxLength: 3 })),
  removedKeys: optional(fc.array(bytes, { maxLength: 3 })),
});

test('a scan request encodes to the bytes of protobuf-es, also with an empty bound or cursor', async () => {
  await fc.assert(
    fc.property(requests, bytes, fc.nat(10_000), (fields, token, limit) => {
      const message = create(ScanRequestSchema, { ...fields, token, limit } as never);
      expect(encodeScanRequest(fields, token, limit)).toEqual(toBinary(ScanRequestSchema, message));
    }),
    { seed: 1 },
  );
});
