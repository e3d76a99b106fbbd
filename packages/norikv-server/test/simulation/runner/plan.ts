// The faults and callers of one run, drawn from its seed in advance, so that a failing run can be repeated with fewer.
import { Rng } from 'nori-testkit';
import type { CallerKind } from '../clients/caller.js';
import type { FaultName } from '../faults/faults.js';
import { type Job, PROFILES, type Profile } from './profiles.js';
import type { Run } from './runs.js';

/** One injected fault. It has its own seed, so it draws the same numbers whatever else happens. */
export interface PlannedFault {
  /** After the end of the previous fault of its sequence. */
  readonly afterMs: number;
  readonly fault: FaultName;
  readonly seed: number;
}

export interface Plan extends Run {
  /** Virtual time with faults. */
  readonly forMs: number;
  /** Initial members. */
  readonly nodes: number;
  /** Sequences of faults that run concurrently. */
  readonly sequences: readonly (readonly PlannedFault[])[];
  readonly callers: readonly { readonly number: number; readonly kind: CallerKind; readonly job: Job }[];
}

/** The default of `forMs`. The recorded seeds of mutants are valid for this value. */
export const SHORT_MS = 3_000;
/** Between two faults of a sequence. */
const PAUSE_MS_MAX = 1500;

export const planOf = ({ profile, seed }: Run, baseMs: number): Plan => {
  const rng = new Rng(seed);
  const { nodes = [3], faults, changesMembers, callers, stretch = 1 }: Profile = PROFILES[profile];
  const forMs = stretch * baseMs;
  const sequence = (ms: number, names: readonly FaultName[]): PlannedFault[] => {
    const planned: PlannedFault[] = [];
    for (let left = ms; ;) {
      const afterMs = rng.range(50, PAUSE_MS_MAX);
      left -= afterMs;
      if (left < 0 && planned.length > 0) return planned;
      planned.push({ afterMs, fault: rng.pick(names), seed: rng.uint32() });
    }
  };
  const sequences = faults.map((names) => sequence(forMs, names));
  if (changesMembers) sequences.push(sequence(forMs / 10, ['nodeReplaced', 'diskReplaced']));
  return {
    seed,
    profile,
    forMs,
    nodes: rng.pick(nodes),
    sequences,
    callers: Object.entries(callers)
      .flatMap(([job, all]) => all.map((kind) => ({ kind, job: job as Job })))
      .map((caller, i) => ({ number: i + 1, ...caller })),
  };
};
