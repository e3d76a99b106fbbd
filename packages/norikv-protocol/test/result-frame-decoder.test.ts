import { create, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ErrorDetailSchema, ProtocolError, ResultFrameDecoder, ResultFrameSchema } from '../src/index.js';

const bytes = fc.uint8Array({ maxLength: 200 });
const doubles = fc.array(fc.double({ noNaN: true }), { maxLength: 8 });
const errors = fc.array(
  fc.string().map((message) => create(ErrorDetailSchema, { code: 3, message })),
  { maxLength: 3 },
);

const frames = fc.record({
  ids: fc.array(fc.integer({ min: 0, max: 0xffffffff }), { maxLength: 8 }),
  statuses: bytes,
  values: fc.array(bytes, { maxLength: 8 }),
  term: fc.integer({ min: 0, max: 0xffffffff }),
  terms: doubles,
  indexes: doubles,
  errors,
  expiryRows: fc.option(fc.array(fc.nat(), { minLength: 1 }), { nil: undefined }),
  expiriesMs: fc.option(fc.array(fc.maxSafeNat(), { minLength: 1 }), { nil: undefined }),
});

describe('the decoder of result frames', () => {
  test('reads what protobuf-es writes, frame after frame', async () => {
    const decoder = new ResultFrameDecoder();
    await fc.assert(
      fc.property(frames, (frame) => {
        const { expiryRows = [], expiriesMs = [] } = frame;
        const message = create(ResultFrameSchema, { ...frame, expiryRows, expiriesMs });
        expect(decoder.decode(toBinary(ResultFrameSchema, message))).toEqual(frame);
      }),
    );
  });

  test('keeps nothing once it is cleared', () => {
    const decoder = new ResultFrameDecoder();
    const frame = { ids: [1], statuses: new Uint8Array(1), values: [new Uint8Array(9)], term: 4, indexes: [7] };
    const columns = decoder.decode(toBinary(ResultFrameSchema, create(ResultFrameSchema, frame)));
    expect(columns.values).toHaveLength(1);
    decoder.clear();
    const nothing = new Uint8Array(0);
    expect(columns).toEqual({ ids: [], statuses: nothing, values: [], term: 0, terms: [], indexes: [], errors: [] });
  });

  test.each([
    ['a value cut off', [0x1a, 5, 1, 2], /Malformed result frame at byte 2: values announces 5 bytes, 2 are left/],
    ['an undecodable error', [0x3a, 1, 0xff], /errors does not decode/],
    ['a wrong wire type', [0x18, 1], /values has wire type 0/],
  ])('rejects %s and names the field', (_what, message, expected) => {
    expect(() => new ResultFrameDecoder().decode(new Uint8Array(message))).toThrow(expected);
  });

  test('throws only ProtocolError for arbitrary bytes', async () => {
    const decoder = new ResultFrameDecoder();
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (message) => {
        try {
          decoder.decode(message);
        } catch (error) {
          expect(error).toBeInstanceOf(ProtocolError);
        }
      }),
      { numRuns: 1000 },
    );
  });
});
