// What the feature `ageing` changes in the simulator's bundle. It has no effect on other runs.
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';
import { lsm, patch } from '../mutants/mutant.js';

/** Divides the limits that a memtable of 1 MiB does not scale by itself. */
export const AGEING_DIVISOR = 1000;

const globals = globalThis as { NORI_AGEING_DIVISOR?: number; NORI_EXAMINED?: number };

export const AGEING_PATCHES: readonly Patch[] = [
  patch('core/store/flush-trigger', '>= UNFLUSHED_ENTRIES_MAX', '>= UNFLUSHED_ENTRIES_MAX / NORI_AGEING_DIVISOR'),
  lsm('manifest/manifest', 'Math.max(bytesMin', 'Math.max(bytesMin / NORI_AGEING_DIVISOR'),
  lsm(
    'read/merged/merged-cursor',
    '#examine(top: EntrySource): void {',
    '#examine(top: EntrySource): void { NORI_EXAMINED++;',
  ),
];

/** Call it before each run. */
export const scaleAgeingLimits = (ages: boolean): void => {
  globals.NORI_AGEING_DIVISOR = ages ? AGEING_DIVISOR : 1;
  globals.NORI_EXAMINED = 0;
};

/** The entries, live or not, that the scans of all nodes have examined in this run. */
export const examinedEntries = (): number => globals.NORI_EXAMINED!;
