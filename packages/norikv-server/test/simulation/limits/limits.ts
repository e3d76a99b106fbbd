// Gives the variables that the patches of this folder have put into the source their values for one run.
import type { Profile } from '../runner/profile.js';
import { scaleAgeingLimits } from './ageing-patches.js';
import { useConstants } from './constants.js';

export const useLimits = ({ sizeDivisor, keptBytesMax, tables, constants, has }: Profile): void => {
  for (const set of globalThis.NORI_SIZE_SETTERS) set(sizeDivisor);
  Object.assign(globalThis, {
    NORI_SIZE_DIVISOR: sizeDivisor,
    NORI_KEPT_BYTES: keptBytesMax,
    NORI_TABLE_OPTIONS: tables,
  });
  useConstants(constants);
  scaleAgeingLimits(has.ageing === true);
};
