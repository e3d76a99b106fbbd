import { expect, test } from 'vitest';
import { CI_RUNS, QUICK_RUNS, RELEASE_RUNS } from './fixed-runs.js';
import { PROFILES } from './profiles.js';
import { hasColdReads, placementOf, profilesMatching, runsInTurn } from './runs.js';

test('runs in turn give every profile each placement, with and without cold reads', () => {
  const profiles = profilesMatching('*');
  const runs = runsInTurn(profiles, 1, 33 * profiles.length);
  for (const [name, { settings }] of Object.entries(PROFILES)) {
    const variants = runs
      .filter((run) => run.profile === name)
      .map((run) => `${placementOf(run)} ${hasColdReads(run)}`);
    expect.soft(new Set(variants).size, name).toBe(settings?.leaderPlacement ? 2 : 6);
  }
});

test('one profile and one seed select exactly that run', () => {
  expect(runsInTurn(profilesMatching('scans'), 513, 1)).toEqual([{ profile: 'scans', seed: 513 }]);
});

test('profiles are selected by name or prefix, and an unknown one is refused', () => {
  expect(profilesMatching('mixed, txnLocks*')).toEqual(['mixed', 'txnLocks', 'txnLocksUpgrade']);
  expect(() => profilesMatching('mixed,txn')).toThrow('No profile matches "txn"');
});

test('the quick runs have each placement, and cold reads', () => {
  expect([new Set(QUICK_RUNS.map(placementOf)).size, QUICK_RUNS.some(hasColdReads)]).toEqual([3, true]);
});

test('the tiers together run every profile', () => {
  const tested = new Set([...QUICK_RUNS, ...CI_RUNS, ...RELEASE_RUNS].map(({ profile }) => profile));
  expect([...tested].sort()).toEqual(Object.keys(PROFILES).sort());
});
