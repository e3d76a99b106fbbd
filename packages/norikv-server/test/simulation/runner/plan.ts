// The profile, faults and callers of one run, drawn from its seed in advance. A failing run can then be repeated with
// fewer.
import { Rng } from 'nori-testkit';
import type { CallerKind } from '../clients/caller.js';
import { FAULTS_OF_PEERS, GENERAL_FAULTS } from '../faults/faults.js';
import { FEATURES } from '../features/features.js';
import { featuresOf, parseFeatures } from './combinations.js';
import { drawProfile, type Profile } from './profile.js';

export interface Run {
  readonly seed: number;
  /** Names, separated by commas. Default: the seed draws them. */
  readonly features?: string;
}

/** One injected fault. It has its own seed, so it draws the same numbers whatever else happens. */
export interface PlannedFault {
  /** After the end of the previous fault of its sequence. */
  readonly afterMs: number;
  readonly fault: string;
  readonly seed: number;
}

export interface Plan {
  readonly seed: number;
  readonly features: readonly string[];
  readonly profile: Profile;
  /** Virtual time with faults. */
  readonly forMs: number;
  /** Sequences of faults that run concurrently. */
  readonly sequences: readonly (readonly PlannedFault[])[];
  /** They run after the healing, one at a time. */
  readonly isolated: readonly PlannedFault[];
  readonly callers: readonly { readonly number: number; readonly kind: CallerKind; readonly workload: string }[];
}

/** The default of `forMs`. */
export const SHORT_MS = 3_000;
/** The chances that a run has a general fault. A run without some faults reaches states that those would undo. */
const FAULT_SHARES = [0.25, 0.5, 1];

export const planOf = (run: Run, baseMs = SHORT_MS): Plan => {
  const { seed } = run;
  const features = run.features === undefined ? featuresOf(seed) : parseFeatures(run.features);
  const declared = features.map((name) => FEATURES[name]);
  const rng = new Rng(seed);
  const profile = drawProfile(features, rng);
  const forMs = profile.stretch * baseMs;
  const permitted = (faults: object): string[] =>
    Object.keys(faults).filter(
      (name) =>
        !declared.some(({ excludesFaults }) => excludesFaults?.[name]) &&
        (profile.hosts > 1 || !FAULTS_OF_PEERS.has(name)),
    );
  const sequenceOf = (names: readonly string[]): PlannedFault[] => {
    const planned: PlannedFault[] = [];
    for (let leftMs = forMs; names.length > 0;) {
      const afterMs = rng.range(50, profile.faultPauseMs);
      leftMs -= afterMs;
      if (leftMs < 0 && planned.length > 0) break;
      planned.push({ afterMs, fault: rng.pick(names), seed: rng.uint32() });
    }
    return planned;
  };
  const share = rng.pick(FAULT_SHARES);
  const general = permitted(GENERAL_FAULTS).filter(() => rng.chance(share));
  const isScripted = declared.some(({ kind }) => kind === 'script');
  const lists = [
    ...new Array<string[]>(profile.faultSequences).fill(general),
    ...declared.flatMap(({ faults = [] }) => faults.map(permitted)),
  ];
  const isolated = declared.flatMap(({ isolatedFaults = {} }) => sequenceOf(permitted(isolatedFaults)).slice(0, 1));
  const others = declared.flatMap(({ workloads = {} }) =>
    Object.entries(workloads).flatMap(([workload, { callers }]) =>
      callers.filter((_, at) => at === 0 || rng.chance(0.6)).map((kind) => ({ kind, workload })),
    ),
  );
  const callers = [...profile.writers.map((kind) => ({ kind, workload: 'plain' })), ...others];
  return {
    seed,
    features,
    profile,
    forMs,
    sequences: isScripted ? [] : lists.map(sequenceOf),
    isolated: isScripted ? [] : isolated,
    callers: callers.map((caller, at) => ({ number: at + 1, ...caller })),
  };
};

export const needsReleasedBuild = ({ features }: Plan): boolean => features.some((name) => name.endsWith('Upgrade'));
