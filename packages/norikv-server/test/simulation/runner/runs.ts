// A run of the simulation is a profile and a seed.
import { PROFILES, type Profile, type ProfileName } from './profiles.js';

export interface Run {
  readonly profile: ProfileName;
  readonly seed: number;
}

const PLACEMENTS = ['spread', 'auto', 'gather'] as const;
export type Placement = (typeof PLACEMENTS)[number];

/** The value of `leader-placement`. Three seeds in a row have all values, unless the profile fixes one. */
export const placementOf = ({ profile, seed }: Run): Placement => {
  const { settings }: Profile = PROFILES[profile];
  return settings?.leaderPlacement ?? PLACEMENTS[seed % PLACEMENTS.length]!;
};

/** Whether keys are flushed often, and read asynchronously through a tiny cache. */
export const hasColdReads = ({ seed }: Run): boolean => seed % 11 < 4;

/** @param patterns names, separated by commas. One that ends with `*` is a prefix. */
export const profilesMatching = (patterns: string): ProfileName[] =>
  patterns.split(',').flatMap((text) => {
    const pattern = text.trim();
    const names = Object.keys(PROFILES) as ProfileName[];
    const found = names.filter((name) =>
      pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern,
    );
    if (found.length === 0) throw new Error(`No profile matches "${pattern}". Use one of ${names.join(', ')}.`);
    return found;
  });

/** Takes the profiles in turn. Each gets consecutive seeds, and starts one later than the profile before it. */
export const runsInTurn = (profiles: readonly ProfileName[], firstSeed: number, count: number): Run[] =>
  Array.from({ length: count }, (_, i) => {
    const position = i % profiles.length;
    return { profile: profiles[position]!, seed: firstSeed + position + Math.floor(i / profiles.length) };
  });
