import { afterEach, expect, test } from 'vitest';
import { mustAscend, mustHold } from '../src/invariants.js';

afterEach(() => {
  globalThis.NORI_VIOLATION = undefined;
});

test('invariants are checked in tests', () => {
  expect(globalThis.NORI_CHECKS).toBe(true);
});

test('a violated invariant is reported with its values', () => {
  expect(() => mustHold('one vote a term', false, 7, 1, 2)).toThrow('one vote a term (7, 1, 2)');
  expect(() => mustAscend('0 <= pending bytes', 0, -4)).toThrow('0 <= pending bytes (0, -4)');
  expect(() => mustAscend('applied <= committed <= last', 3, 5, 4)).toThrow('applied <= committed <= last (3, 5, 4)');
});

test('NaN violates an ordering invariant', () => {
  expect(() => mustAscend('0 <= pending bytes', 0, Number.NaN)).toThrow('NaN');
});

test('a satisfied invariant passes', () => {
  mustHold('one vote a term', true);
  mustAscend('applied <= committed <= last', 3, 3, 4);
});

test('the first violation is kept although its error is caught', () => {
  globalThis.NORI_VIOLATION = undefined;
  for (const what of ['the cause', 'a consequence']) expect(() => mustHold(what, false)).toThrow(what);
  expect(globalThis.NORI_VIOLATION.message).toBe('Invariant violated: the cause.');
});
