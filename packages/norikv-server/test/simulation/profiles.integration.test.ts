// One seed of the main profiles that seeds.test.ts leaves out. The long form runs both rotations of profiles in full.
import { availableParallelism } from 'node:os';
import { IS_LONG } from 'nori-testkit';
import { FIRST_TXN_SEED, firstSeedOf, PROFILES, type ProfileName, QUICK_PROFILES, seedsOf } from './profiles.js';
import { testSeeds } from './test-seeds.js';

/** Variants and combinations of profiles that the short form runs. */
const ONLY_LONG: readonly ProfileName[] = [
  ...(['fiveNodes', 'slowReadsAndMoves', 'slowFollower', 'corruptionAndWipes'] as const),
  ...(['backupsPerShard', 'backupsOfOneGroup', 'backupsAndMoves'] as const),
  ...(['txnPerShard', 'txnShortHistory', 'txnClocks', 'txnMoves', 'txnCorruption', 'txnWipes'] as const),
  ...(['txnBackups', 'txnRecovery', 'txnBrokenLink', 'txnLag', 'txnLocksUpgrade'] as const),
];
const skipped = [...QUICK_PROFILES, ...ONLY_LONG];
const others = (Object.keys(PROFILES) as ProfileName[]).filter((name) => !skipped.includes(name));
const more = IS_LONG ? [...seedsOf(undefined, 1, 50), ...seedsOf(undefined, FIRST_TXN_SEED, 16)] : [];
const seeds = [...new Set([...others.map(firstSeedOf), ...more])];

testSeeds(`${seeds.length} seeds of the other profiles`, seeds, availableParallelism());
