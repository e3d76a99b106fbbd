import fc from 'fast-check';
import { crc32c } from 'nori-io';
import { expect, test } from 'vitest';
import { decodeCursor, encodeCursor, hashOfRanges } from '../../../src/core/watch/cursor.js';
import { KeyRanges } from '../../../src/domain/watch/key-ranges.js';

const INVALID = expect.objectContaining({ code: 'INVALID_ARGUMENT' });

const cursor = fc.record({
  clusterId: fc.uint8Array({ minLength: 16, maxLength: 16 }),
  rangesHash: fc.nat(2 ** 32 - 1),
  positions: fc.array(fc.record({ term: fc.nat(), index: fc.maxSafeNat() })),
});

test('reads the cursors of format 1 that applications have stored', () => {
  const golden = 'AQcHBwcHBwcHBwcHBwcHBweShePPAQECA5ADhw-iTg';
  const stored = {
    clusterId: new Uint8Array(16).fill(7),
    rangesHash: hashOfRanges(new KeyRanges(['key'], ['prefix:'])),
    positions: [
      { term: 1, index: 2 },
      { term: 3, index: 400 },
    ],
  };
  expect(decodeCursor(golden)).toEqual(stored);
});

test('reads the cursors with times that applications have stored', () => {
  const golden = 'AW5vcmlrdi1jdXJzb3ItdjIFh46cOIeOnDiHjpw4h46cOBICgMDiheNoC5ADzw8ABa-w4oXjaABR2ewL';
  const positions = [
    { term: 9, index: 2, timeMs: 1_800_000_000_000 },
    { term: 3, index: 400, timeMs: 1_799_999_999_000 },
    { term: 3, index: 5, timeMs: undefined },
  ];
  const stored = { clusterId: new Uint8Array(16).fill(7), rangesHash: 5, positions };
  expect([encodeCursor(stored), decodeCursor(golden)]).toEqual([golden, stored]);
});

test('round-trips with times', async () => {
  const timeMs = fc.option(fc.integer({ min: 1, max: 2 ** 50 }), { nil: undefined });
  const timed = fc.array(fc.record({ term: fc.nat(), index: fc.maxSafeNat(), timeMs }));
  await fc.assert(
    fc.property(cursor, timed, (each, positions) => {
      expect(decodeCursor(encodeCursor({ ...each, positions }))).toEqual({ ...each, positions });
    }),
  );
});

test('a cursor of 1,024 long logs, last written months apart, leaves room in an HTTP header of 16 KiB', () => {
  const positions = Array.from({ length: 1024 }, (_, i) => ({
    term: 1.8e9 + (i % 50),
    index: 2e8,
    timeMs: 1.8e12 + (i % 2) * 1e10,
  }));
  expect(encodeCursor({ clusterId: new Uint8Array(16), rangesHash: 0, positions }).length).toBeLessThan(14_000);
});

test('round-trips, also with surrounding white space', async () => {
  await fc.assert(
    fc.property(cursor, (each) => void expect(decodeCursor(`\ufeff ${encodeCursor(each)}\r\n`)).toEqual(each)),
  );
});

test('rejects a cursor that is cut, or has a character changed or added', async () => {
  await fc.assert(
    fc.property(cursor, fc.nat(), fc.constantFrom(...'Aa0_-+/="é'), (each, offset, character) => {
      const text = encodeCursor(each);
      const at = offset % text.length;
      const head = text.slice(0, at);
      for (const damaged of [head, head + character + text.slice(at), head + character + text.slice(at + 1)]) {
        if (damaged !== text) expect(() => decodeCursor(damaged)).toThrow(INVALID);
      }
    }),
    { numRuns: 300 },
  );
});

test('accepts arbitrary bytes with a valid checksum, or rejects them as invalid', async () => {
  await fc.assert(
    fc.property(fc.nat(2), fc.uint8Array({ maxLength: 40, size: 'max' }), (format, rest) => {
      const bytes = Buffer.from([format, ...rest, 0, 0, 0, 0]);
      bytes.writeUInt32LE(crc32c(bytes.subarray(0, -4)), bytes.length - 4);
      try {
        decodeCursor(bytes.toString('base64url'));
      } catch (error) {
        expect(error).toEqual(INVALID);
      }
    }),
    { numRuns: 500 },
  );
});

test('reads a cursor with starts and an initial state, which is written as pairs of varints', () => {
  const golden = 'AW5vcmlrdi1jdXJzb3ItdjMFAwKHjpw4h46cOIeOnDiHjpw4EhSAwOKF42gLkAPPDwCJAwIDAWvIAQBVc3ol';
  const positions = [
    { term: 9, index: 20, timeMs: 1_800_000_000_000 },
    { term: 3, index: 400, timeMs: 1_799_999_999_000 },
  ];
  const load = { finished: 2, token: Uint8Array.of(1, 107, 200) };
  const stored = { clusterId: new Uint8Array(16).fill(7), rangesHash: 5, positions, starts: [20, 7], load };
  expect([encodeCursor(stored), decodeCursor(golden)]).toEqual([golden, stored]);
  for (const each of [
    stored,
    { ...stored, load: undefined },
    { ...stored, positions: [positions[0]], starts: undefined },
  ]) {
    expect(decodeCursor(encodeCursor(each))).toEqual(each);
    const lastBytes = Buffer.from(encodeCursor(each), 'base64url')
      .subarray(18, -4)
      .filter((byte) => byte < 128);
    expect(lastBytes.length % 2).toBe(0);
  }
});
