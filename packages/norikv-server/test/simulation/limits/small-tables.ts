// Shrinks nori-lsm's tables and levels in the simulator's bundle. The server has no settings for them, and with the
// real sizes a simulated node would hold one table of one level.
import type { LsmOptions } from 'nori-lsm';
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';
import type { Profile } from '../runner/profiles.js';

/** A table has about eight blocks, and the keys of one to three groups. */
const SMALL_TABLES: Partial<LsmOptions> = {
  blockBytes: 256,
  tableBytes: 4096,
  l0Trigger: 3,
  levelBytesBase: 8192,
  levelRatio: 3,
};

/** A quarter of a memtable, as with the real sizes. */
const AGEING_TABLES: Partial<LsmOptions> = { tableBytes: 256 * 1024 };

/** A compaction then needs only a small share of the data as free space. */
const EMPTYING_TABLES = { tableBytes: 32 * 1024, l0Trigger: 2, levelBytesBase: 64 * 1024, levelRatio: 3 };

const FIRST_STATEMENT = 'const fs = fileSystemOf(options);';

export const TABLE_OPTIONS_PATCH: Patch = {
  file: '../nori-lsm/src/context/options.ts',
  find: FIRST_STATEMENT,
  replace: `options = { ...options, ...globalThis.NORI_TABLE_OPTIONS }; ${FIRST_STATEMENT}`,
};

/** Applies to the trees that are opened from now on. */
export const useSmallTables = ({ hasSmallTables, checksScanIndexes, ages, emptiesReplicas }: Profile): void => {
  const options: Partial<LsmOptions> = { ...SMALL_TABLES, keyFiles: checksScanIndexes ? 'always' : 'auto' };
  const larger = ages ? AGEING_TABLES : emptiesReplicas ? EMPTYING_TABLES : undefined;
  Object.assign(globalThis, { NORI_TABLE_OPTIONS: hasSmallTables ? options : larger });
};
