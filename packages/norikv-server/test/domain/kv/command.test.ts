import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { type Command, decodeCommands, decodeEntryFormat, encodeCommands } from '../../../src/domain/kv/command.js';

const count = fc.maxSafeNat();
const operation = fc.record({
  kind: fc.constantFrom('put' as const, 'delete' as const),
  key: fc.uint8Array({ minLength: 1, maxLength: 40 }),
  value: fc.uint8Array({ maxLength: 300 }),
  ttlMs: fc.oneof(fc.constant(0), count),
  ifAbsent: fc.boolean(),
  ifVersion: fc.option(fc.record({ term: count, index: count }), { nil: undefined }),
  tag: fc.constant(0),
});
const identity = fc.record({
  clientId: fc
    .uint8Array({ minLength: 16, maxLength: 16 })
    .map((bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')),
  sequence: count,
  floor: count,
  ageMs: count,
});
const command: fc.Arbitrary<Command> = fc.record({
  operations: fc.array(operation, { maxLength: 5 }),
  identity: fc.option(identity, { nil: undefined }),
});

const decode = (reader: ByteReader): Command[] => {
  decodeEntryFormat(reader);
  return decodeCommands(reader);
};

describe('log entry bodies', () => {
  test('round-trip', async () => {
    await fc.assert(
      fc.property(fc.array(command, { maxLength: 8 }), fc.constantFrom(1, 2), (commands, format) => {
        const writer = new ByteWriter(16);
        encodeCommands(commands, writer, format);
        const reader = new ByteReader(writer.view());
        const expected = commands.map((one) => ({
          ...one,
          operations: one.operations.map((op) => (op.kind === 'delete' ? { ...op, value: new Uint8Array(0) } : op)),
        }));
        expect(decodeEntryFormat(reader)).toBe(format);
        expect(decodeCommands(reader)).toEqual(expected);
        expect(reader.remaining).toBe(0);
      }),
    );
  });

  test('round-trip with a sweep and a put that keeps the expiry, and throw when truncated', async () => {
    const bytes = fc.uint8Array({ maxLength: 8 });
    const sweeps = fc.record({ horizonMs: count, keys: fc.array(bytes, { maxLength: 4 }) });
    await fc.assert(
      fc.property(sweeps, bytes, bytes, (sweep, key, value) => {
        const txn = { checks: [], reads: [], writes: [{ kind: 'put', key, value, ttlMs: 0, keepTtl: true }] };
        const commands = [
          { operations: [], txn },
          { operations: [], sweep },
        ];
        const writer = new ByteWriter(16);
        encodeCommands(commands, writer, 4);
        expect(decode(new ByteReader(writer.view()))).toEqual(commands);
        for (let length = 0; length < writer.length; length++) {
          expect(() => decode(new ByteReader(writer.view(), 0, length))).toThrow(RangeError);
        }
      }),
      { numRuns: 30 },
    );
  });

  test('decode from arbitrary bytes to commands or a RangeError', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), fc.boolean(), (bytes, plausible) => {
        if (plausible && bytes.length > 0) bytes[0] = 1;
        try {
          expect(Array.isArray(decode(new ByteReader(bytes)))).toBe(true);
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }),
      { numRuns: 2000 },
    );
  });

  test('throw a RangeError when truncated at any offset', () => {
    const writer = new ByteWriter();
    encodeCommands(
      [
        {
          identity: { clientId: '00'.repeat(16), sequence: 7, floor: 3, ageMs: 1 },
          operations: [
            {
              kind: 'put',
              key: new Uint8Array([1, 2]),
              value: new Uint8Array(9),
              ttlMs: 500,
              ifAbsent: false,
              ifVersion: { term: 1, index: 300 },
              tag: 0,
            },
          ],
        },
      ],
      writer,
      1,
    );
    const whole = writer.view();
    for (let length = 0; length < whole.length; length++) {
      expect(() => decode(new ByteReader(whole, 0, length))).toThrow(RangeError);
    }
  });
});
