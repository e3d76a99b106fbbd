// What the runs of a hunt have covered.
import { FEATURES } from '../features/features.js';
import { exclusionOf, FEATURE_NAMES, permittedSets, subsetsOf } from '../runner/combinations.js';
import { type Coverage, totalCoverage } from '../runner/coverage.js';

export interface HuntedRun {
  readonly seed: number;
  readonly hasFailed: boolean;
}

export interface ClusterRun extends HuntedRun {
  readonly features: readonly string[];
  readonly coverage: Coverage;
  /** Absent if the thread crashed or timed out. */
  readonly cpuMs?: number;
  readonly isRepeated?: boolean;
}

/** The pairs of a short hunt are listed by what it has covered, and those of a long one by what it has not. */
const listPairs = (covered: readonly string[], missing: readonly string[]): string[] => {
  if (missing.length === 0 || covered.length === 0) return [];
  return [covered.length < missing.length ? `covered: ${covered.join(' ')}` : `not covered: ${missing.join(' ')}`];
};

const split = (runs: readonly ClusterRun[], size: number): { covered: string[]; missing: string[] } => {
  const seen = new Set(runs.flatMap(({ features }) => subsetsOf(features, size).map(String)));
  const all = permittedSets(size).map(String);
  return { covered: all.filter((set) => seen.has(set)), missing: all.filter((set) => !seen.has(set)) };
};

const shareOf = ({ covered, missing }: ReturnType<typeof split>): string => {
  const all = covered.length + missing.length;
  return `${covered.length} of ${all} (${Math.floor((100 * covered.length) / all)} %)`;
};

/** @param runs those of consecutive seeds, in any order */
export const describeSeeds = (simulation: string, runs: readonly HuntedRun[]): string => {
  const sorted = runs.toSorted((a, b) => a.seed - b.seed);
  let [streak, longest] = [0, 0];
  for (const { hasFailed } of sorted) {
    streak = hasFailed ? 0 : streak + 1;
    longest = Math.max(longest, streak);
  }
  const failed = runs.filter(({ hasFailed }) => hasFailed).length;
  const seeds = `${runs.length} seeds (${sorted[0].seed} to ${sorted.at(-1)!.seed})`;
  return `${simulation}: ${seeds}, ${failed} failed, at most ${longest} in a row passed`;
};

export const describeCoverage = (runs: readonly ClusterRun[]): string[] => {
  const times = runs.flatMap(({ cpuMs }) => cpuMs ?? []);
  const meanMs = times.reduce((sum, ms) => sum + ms, 0) / Math.max(1, times.length);
  const pairs = split(runs, 2);
  const total = totalCoverage(runs);
  const unreached = Object.entries(FEATURES).flatMap(([name, { events: { common = [], rare = [] } = {} }]) => {
    const own = runs.filter(({ features }) => features.includes(name)).length;
    const events = [...common, ...rare].filter((event) => total[event] === undefined);
    return own > 0 && events.length > 0 ? `  ${name} (runs: ${own}): ${events.join(', ')}` : [];
  });
  const unused = FEATURE_NAMES.filter((name) => !runs.some(({ features }) => features.includes(name)));
  return [
    `mean CPU time of a seed's thread: ${(meanMs / 1000).toFixed(2)} s`,
    `seeds that ran twice: ${runs.filter(({ isRepeated }) => isRepeated).length}`,
    `permitted pairs of features: ${shareOf(pairs)}`,
    ...listPairs(pairs.covered, pairs.missing).map((line) => `  ${line}`),
    `permitted triples: ${shareOf(split(runs, 3))}`,
    `features that no run had: ${unused.join(', ') || 'none'}`,
    `events of the others that no run reached:${unreached.length > 0 ? '' : ' none'}`,
    ...unreached,
  ];
};

/** Each reason, followed by the pairs of features that it excludes, and then the faults that features exclude. */
export const describeExclusions = (): string[] => {
  const pairs = subsetsOf(FEATURE_NAMES, 2).map(([one, other]) => [`${one},${other}`, exclusionOf(one, other)]);
  const faults = Object.entries(FEATURES).flatMap(([name, { excludesFaults = {} }]) =>
    Object.entries(excludesFaults).map(([fault, reason]) => [`${name},fault:${fault}`, reason]),
  );
  const excluded = [...pairs, ...faults].filter(([, reason]) => reason !== undefined);
  return [...Map.groupBy(excluded, ([, reason]) => reason)].flatMap(([reason, all]) => [
    `${reason}:`,
    `  ${all.map(([pair]) => pair).join(' ')}`,
  ]);
};
