// Makes constants of the source adjustable in the simulator's bundle. With their real values, the few dozen keys of a
// run would never fill a sweep, a page of the expiry index or a range of a split's copy.
import type { Rng } from 'nori-testkit';
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';
import { patch } from '../mutants/mutant.js';

const INDEX = 'adapters/storage/lsm-expiry-index';

/** The smallest values of top-level constants, by file. The seed multiplies those of one file by the same factor. */
const SMALLEST: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'core/expiry/sweeper': {
    SWEEP_KEYS: 3,
    SWEEP_KEYS_MAX: 8,
    SWEEP_BYTES_MAX: 16,
    CONCURRENT_READS: 2,
    OUTDATED_MAX: 4,
  },
  'core/expiry/due-keys': { AHEAD_MS: 1500, PAGE_ENTRIES: 4 },
  'core/expiry/expiries': { TRIM_INTERVAL_MS: 2000, BUILD_MARGIN_MS: 1000, SHRINK_WRITES: 8 },
  [INDEX]: { BUILD_BATCH_ENTRIES: 4, TRIM_ENTRIES_MIN: 4, SHRINK_BYTES_MIN: 512, SMALL_GROUP_BYTES: 4096 },
  'adapters/storage/lsm-split-copy': { SLICE_BYTES: 512, RANGE_SLICES_MAX: 3, WAITING_BYTES_MAX: 4096 },
  'core/split/split-coordinator': { BACKOFF_MS: 50 },
  'core/changes/history-retention': { TRIM_INTERVAL_MS: 1000 },
};
const FACTORS = [1, 1, 1, 2, 3, 8];

const globals = globalThis as { NORI_SETTERS?: Record<string, (value: number) => void> };

export const CONSTANT_PATCHES: readonly Patch[] = [
  ...Object.entries(SMALLEST).flatMap(([path, values]) =>
    Object.keys(values).map((name) =>
      patch(
        path,
        `const ${name} = `,
        `let ${name}; (globalThis.NORI_SETTERS ??= {})['${path} ${name}'] = (value) => { ${name} = value; }; ${name} = `,
      ),
    ),
  ),
  patch('core/expiry/expiries', 'limitsOf(deps).dueKeyBytes', '8192'),
  // A scan's snapshot whose close was lost stays for an hour. The oracle of pins waits for two minutes.
  patch('core/snapshots/held-cuts', 'BLOCKED_MS = 3_600_000', 'BLOCKED_MS = 90_000'),
  // No simulated index outgrows its group's keys.
  patch(INDEX, '2 * keyBytes', '0'),
  // A slice takes no virtual time, and writes must meet the open cursors.
  patch('adapters/storage/lsm-split-copy', '1 + sliceMs *', '10 + sliceMs *'),
];

/** Without `rng`, the smallest values. */
export const drawConstants = (rng?: Rng): Record<string, number> =>
  Object.fromEntries(
    Object.entries(SMALLEST).flatMap(([path, values]) => {
      const factor = rng?.pick(FACTORS) ?? 1;
      return Object.entries(values).map(([name, value]) => [`${path} ${name}`, factor * value]);
    }),
  );

export const useConstants = (constants: Readonly<Record<string, number>>): void => {
  for (const [name, value] of Object.entries(constants)) globals.NORI_SETTERS![name](value);
};
