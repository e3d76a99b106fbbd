// The faults and callers of one run, drawn from its seed in advance, so that a failing run can be repeated with fewer.
import { Rng } from 'nori-testkit';
import type { Manners } from './caller.js';
import type { FaultName } from './faults.js';
import { type Job, PROFILES, type Profile, type ProfileName, profileOf } from './profiles.js';

/** One injected fault. It has its own seed, so it draws the same numbers whatever else happens. */
export interface Blow {
  /** After the end of the previous fault of its sequence. */
  readonly afterMs: number;
  readonly fault: FaultName;
  readonly seed: number;
}

export interface Plan {
  readonly seed: number;
  readonly profile: ProfileName;
  /** Virtual time with faults. */
  readonly forMs: number;
  /** Initial members. */
  readonly nodes: number;
  /** Sequences of faults that run concurrently. */
  readonly blows: readonly (readonly Blow[])[];
  readonly callers: readonly { readonly number: number; readonly manners: Manners; readonly job: Job }[];
}

/** The default of `forMs`. The recorded seeds of mutants are valid for this value. */
export const SHORT_MS = 3_000;
/** Between two faults of a sequence. */
const PAUSE_MS_MAX = 1500;

export const planOf = (seed: number, forMs: number): Plan => {
  const rng = new Rng(seed);
  const profile = profileOf(seed);
  const { nodes = [3], faults, changesMembers, callers }: Profile = PROFILES[profile];
  const sequence = (ms: number, names: readonly FaultName[]): Blow[] => {
    const blows: Blow[] = [];
    for (let left = ms; ; ) {
      const afterMs = rng.range(50, PAUSE_MS_MAX);
      left -= afterMs;
      if (left < 0 && blows.length > 0) return blows;
      blows.push({ afterMs, fault: rng.pick(names), seed: rng.uint32() });
    }
  };
  const blows = faults.map((names) => sequence(forMs, names));
  if (changesMembers) blows.push(sequence(forMs / 10, ['nodeReplaced', 'diskReplaced']));
  return {
    seed,
    profile,
    forMs,
    nodes: rng.pick(nodes),
    blows,
    callers: Object.entries(callers)
      .flatMap(([job, all]) => all.map((manners) => ({ manners, job: job as Job })))
      .map((caller, i) => ({ number: i + 1, ...caller })),
  };
};
