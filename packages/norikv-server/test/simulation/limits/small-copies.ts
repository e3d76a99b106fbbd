// Shrinks the ranges of a split's copy in the simulator's bundle, so that a few dozen keys need many, and shortens the
// wait after a failed attempt.
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';
import { patch } from '../mutants/mutant.js';

/** Top-level constants, by file. */
const LIMITS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'adapters/storage/lsm-split-copy': { SLICE_BYTES: 512, RANGE_SLICES_MAX: 3, WAITING_BYTES_MAX: 4096 },
  'core/split/split-coordinator': { BACKOFF_MS: 50 },
};

export const SMALL_COPY_PATCHES: readonly Patch[] = [
  ...Object.entries(LIMITS).flatMap(([path, limits]) =>
    Object.entries(limits).map(([name, value]) =>
      patch(path, `const ${name} = `, `const ${name} = ${value}; const ${name}_FULL = `),
    ),
  ),
  // A slice takes no virtual time, and writes must meet the open cursors.
  patch('adapters/storage/lsm-split-copy', '1 + sliceMs *', '10 + sliceMs *'),
];
