// Keys and values of the Node.js load generator.
import { randomFillSync } from 'node:crypto';

/** Key number `index`. */
export const keyAt = (index) => `bench:${String(index).padStart(12, '0')}`;

/** Returns `count` incompressible values. */
export const valuesOf = (count, bytes) => Array.from({ length: count }, () => randomFillSync(Buffer.alloc(bytes)));
