// One seed of the main profiles that seeds.test.ts leaves out. The long form runs all rotations of profiles in full.
import { availableParallelism } from 'node:os';
import { IS_LONG } from 'nori-testkit';
import { expect, test } from 'vitest';
import {
  FIRST_TXN_SEED,
  firstSeedOf,
  ONE_GROUP_ROTATION,
  PROFILES,
  type ProfileName,
  placementOf,
  profileOf,
  QUICK_PROFILES,
  seedsOf,
} from './profiles.js';
import { testSeeds } from './test-seeds.js';

/** Variants and combinations of profiles that the short form runs. */
const ONLY_LONG: readonly ProfileName[] = [
  ...(['fiveNodes', 'slowReadsAndMoves', 'slowFollower', 'corruptionAndWipes', 'thirtyNodes'] as const),
  ...(['backupsPerShard', 'backupsOfOneGroup', 'backupsAndMoves'] as const),
  ...(['txnPerShard', 'txnShortHistory', 'txnClocks', 'txnMoves', 'txnCorruption', 'txnWipes'] as const),
  ...(['txnBackups', 'txnRecovery', 'txnBrokenLink', 'txnLag', 'txnLocksUpgrade', 'txnLeaders'] as const),
  ...(['crossRetries', 'crossPerShard', 'crossShortHistory', 'crossWorkers', 'crossCorruption'] as const),
  ...(['crossOneGroup', 'crossClocks', 'crossMoves', 'crossUpgrade', 'crossWipes', 'crossRecovery'] as const),
  ...(['largeMove', 'pacedMoveGathered', 'pacedReturn', 'slowLearner', 'hopelessMove'] as const),
  ...(['crossLocks', 'crossBackups', 'scanWorkersGathered'] as const),
  ...(['viewSteps', 'viewWorkers', 'viewMoves', 'viewBackups', 'viewUpgrade', 'viewRepairs', 'viewClocks'] as const),
  ...(['viewImpaired', 'viewFullDisks', 'keylessJoins'] as const),
  ...ONE_GROUP_ROTATION.slice(1),
];
const skipped = [...QUICK_PROFILES, ...ONLY_LONG];
const others = (Object.keys(PROFILES) as ProfileName[]).filter((name) => !skipped.includes(name));
const crossGroup = seedsOf(undefined, firstSeedOf('crossMixed'), 16);
const oneGroup = IS_LONG ? seedsOf(ONE_GROUP_ROTATION, 1, ONE_GROUP_ROTATION.length) : [];
const more = IS_LONG ? [...seedsOf(undefined, 1, 50), ...seedsOf(undefined, FIRST_TXN_SEED, 16), ...crossGroup] : [];
/** Three seeds in a row have all placements. */
const placements = (IS_LONG ? ['leaders', 'txnLeaders', 'impaired'] : ['leaders', 'impaired']).flatMap((name) =>
  seedsOf([name], 1, IS_LONG ? 3 : 2),
);
const copies = IS_LONG ? seedsOf(undefined, firstSeedOf('slowLearner'), 7) : [];
const scans = IS_LONG ? [firstSeedOf('scanWorkersGathered')] : [];
const large = IS_LONG ? [firstSeedOf('thirtyNodes')] : [];
const keyless = IS_LONG ? seedsOf(['keylessJoins'], 1, 2) : [];
const views = IS_LONG ? seedsOf(undefined, firstSeedOf('viewMixed'), 16) : [];
/** The schedules need a leader for each group to reach their orders of events. */
const seedOf = (name: ProfileName): number =>
  seedsOf([name], 1, 1, (seed) => name !== 'viewSchedules' || placementOf(seed) === 'spread')[0]!;
const seeds = [
  ...new Set([
    ...large,
    ...others.map(seedOf),
    ...placements,
    ...copies,
    ...scans,
    ...keyless,
    ...views,
    ...oneGroup,
    ...more,
  ]),
];

test('the seeds select every profile of this form', () => {
  const selected = new Set(seeds.map(profileOf));
  expect([...others, ...(IS_LONG ? ONLY_LONG : [])].filter((name) => !selected.has(name))).toEqual([]);
});

testSeeds(`${seeds.length} seeds of the other profiles`, seeds, availableParallelism());
