// Lets a profile set the sizes of nori-lsm's tables and levels, for which the server has no settings.
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';

const FIRST_STATEMENT = 'const fs = fileSystemOf(options);';

export const TABLE_OPTIONS_PATCH: Patch = {
  file: '../nori-lsm/src/context/options.ts',
  find: FIRST_STATEMENT,
  replace: `options = { ...options, ...globalThis.NORI_TABLE_OPTIONS }; ${FIRST_STATEMENT}`,
};
