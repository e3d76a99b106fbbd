import { expect, test } from 'vitest';
import {
  firstSeedOf,
  hasColdReads,
  PROFILES,
  type ProfileName,
  placementOf,
  profileOf,
  QUICK_PROFILES,
} from './profiles.js';

const variantOf = (seed: number): string => `${placementOf(seed)} ${hasColdReads(seed)}`;

test('the seeds of every profile have each placement, with and without cold reads', () => {
  const variants = new Map<ProfileName, Set<string>>();
  for (let seed = 1; seed <= 200_000; seed++) {
    const name = profileOf(seed);
    variants.set(name, (variants.get(name) ?? new Set()).add(variantOf(seed)));
  }
  for (const [name, { settings }] of Object.entries(PROFILES)) {
    expect.soft(variants.get(name)?.size, name).toBe(settings?.leaderPlacement ? 2 : 6);
  }
});

test('the quick seeds have each placement, and cold reads', () => {
  const seeds = QUICK_PROFILES.map(firstSeedOf);
  expect([new Set(seeds.map(placementOf)).size, seeds.some(hasColdReads)]).toEqual([3, true]);
});
