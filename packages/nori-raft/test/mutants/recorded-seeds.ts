// The seeds that catch each mutant, as recorded by hunt.mjs, and how far a test run searches.
import { readFileSync } from 'node:fs';

export const SEEDS_FILE = new URL('./seeds.json', import.meta.url);

/** By mutant ID; null if no seed caught it. */
export const recordedSeeds = (): Map<string, number | null> =>
  new Map(Object.entries(JSON.parse(readFileSync(SEEDS_FILE, 'utf8')) as Record<string, number | null>));

const SETTING = process.env.NORI_RAFT_MUTANT_SEEDS;

/** How many seeds to search from seed 1 on. Undefined: each mutant starts with its recorded seed. */
export const SEEDS_MAX: number | undefined =
  SETTING === undefined || SETTING === 'recorded' ? undefined : Number(SETTING);
