import { expect, test } from 'vitest';
import { FEATURES } from '../features/features.js';
import { exclusionOf, FEATURE_NAMES, featuresOf, parseFeatures, permittedSets, subsetsOf } from './combinations.js';
import { CI_RUNS, QUICK_RUNS } from './fixed-runs.js';
import { planOf } from './plan.js';

const seedsFrom = (first: number, length: number): number[] => Array.from({ length }, (_, at) => first + at);
const setsIn = (seeds: readonly number[], size: number): Set<string> =>
  new Set(seeds.flatMap((seed) => subsetsOf(featuresOf(seed), size).map(String)));

test.each([1, 3_141_592_653])('500 seeds from %i have every permitted pair of features, and no other', (first) => {
  expect(setsIn(seedsFrom(first, 500), 2)).toEqual(new Set(permittedSets(2).map(String)));
});

test('every name that a feature needs or excludes exists', () => {
  const named = Object.values(FEATURES).flatMap(({ needs = [], excludes = {} }) => [
    ...needs,
    ...Object.keys(excludes),
  ]);
  expect(named.filter((name) => !FEATURE_NAMES.includes(name))).toEqual([]);
});

test('an exclusion also holds for the features that need the excluded one', () => {
  expect(exclusionOf('restored', 'views')).toBe(FEATURES.restored.excludes.appliedLog);
  expect(exclusionOf('splits', 'groupPerShard')).toMatch('No number of groups suits both');
});

test('named features get what they need, and a wrong list is refused with the reason', () => {
  expect(parseFeatures('crossGroup, oneNode')).toEqual(['oneNode', 'appliedLog', 'transactions', 'crossGroup']);
  expect(() => parseFeatures('scans,txn')).toThrow('"txn" is no feature');
  expect(() => parseFeatures('oneNode,zones')).toThrow('No number of hosts suits both');
});

test('a plan depends on its seed alone, and survives JSON', () => {
  for (const seed of seedsFrom(1, 50)) expect(JSON.parse(JSON.stringify(planOf({ seed })))).toEqual(planOf({ seed }));
});

test('CI runs every feature', () => {
  const tested = new Set([...QUICK_RUNS, ...CI_RUNS].flatMap((run) => planOf(run).features));
  expect(FEATURE_NAMES.filter((name) => !tested.has(name))).toEqual([]);
});
