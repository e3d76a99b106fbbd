// Shrinks the limits of sweeps and of the expiry index in the simulator's bundle, so that a few dozen keys reach them.
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';
import { patch } from '../mutants/mutant.js';

const INDEX = 'adapters/storage/lsm-expiry-index';

/** Top-level constants, by file. */
const LIMITS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'core/expiry/sweeper': {
    SWEEP_KEYS: 3,
    SWEEP_KEYS_MAX: 8,
    SWEEP_BYTES_MAX: 16,
    CONCURRENT_READS: 2,
    OUTDATED_MAX: 4,
  },
  'core/expiry/due-keys': { AHEAD_MS: 1500, PAGE_ENTRIES: 4 },
  'core/expiry/expiries': { TRIM_INTERVAL_MS: 2000, BUILD_MARGIN_MS: 1000, SHRINK_WRITES: 8 },
  [INDEX]: { BUILD_BATCH_ENTRIES: 4, TRIM_ENTRIES_MIN: 4, SHRINK_BYTES_MIN: 512 },
};

export const SMALL_SWEEP_PATCHES: readonly Patch[] = [
  ...Object.entries(LIMITS).flatMap(([path, limits]) =>
    Object.entries(limits).map(([name, value]) =>
      patch(path, `const ${name} = `, `const ${name} = ${value}; const ${name}_FULL = `),
    ),
  ),
  patch('core/expiry/expiries', 'limitsOf(deps).dueKeyBytes', '8192'),
  // No simulated index outgrows its group's keys.
  patch(INDEX, '2 * keyBytes', '0'),
];
