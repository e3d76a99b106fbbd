// Runs before each test file.
import { expect } from 'vitest';

/**
 * A fast path for equal byte arrays of one class, which vitest would compare element by element, at microseconds per
 * byte. Everything else is left to vitest, including every difference.
 */
const equalBytes = (a: unknown, b: unknown): true | undefined => {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array) || a.constructor !== b.constructor) return undefined;
  return a.length > 0 && a.length === b.length && Buffer.compare(a, b) === 0 ? true : undefined;
};

// This file is evaluated again for each test file of a shared worker, but the testers persist.
const ADDED = Symbol.for('norikv.equalBytes');
if (!Reflect.has(globalThis, ADDED)) {
  Reflect.set(globalThis, ADDED, true);
  expect.addEqualityTesters([equalBytes]);
}
