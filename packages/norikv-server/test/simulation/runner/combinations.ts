// Which features may run together, and which ones a seed takes.
import { Rng } from 'nori-testkit';
import { FEATURES } from '../features/features.js';

export const FEATURE_NAMES: readonly string[] = Object.keys(FEATURES);
/** Every seed that this divides takes its features from {@link coveringSets}. */
const COVERING_INTERVAL = 3;
/** A set gets no further feature once it has so many. */
const COVERING_FEATURES = 6;
/** How many features the other seeds draw, beside those that they need. */
const DRAWN_FEATURES = [2, 3, 3, 4, 4, 5];

/** The features and all that they need, in the order of {@link FEATURES}. */
export const withNeeds = (names: readonly string[]): string[] => {
  const all = new Set(names);
  for (const name of all) for (const needed of FEATURES[name].needs ?? []) all.add(needed);
  return FEATURE_NAMES.filter((name) => all.has(name));
};

/** The numbers of hosts or groups that suit all features. It is empty if `least` exceeds `most`. */
export const rangeOf = (names: readonly string[], what: 'hosts' | 'groups'): { least: number; most: number } => {
  const ranges = names.flatMap((name) => (FEATURES[name][what] ? [FEATURES[name][what]] : []));
  return { least: Math.max(1, ...ranges.map(([least]) => least)), most: Math.min(...ranges.map(([, most]) => most)) };
};

const isPartOfScript = (script: string, other: string): boolean =>
  FEATURES[other].kind === 'setting' || withNeeds([script]).includes(other);

const directExclusion = (one: string, other: string): string | undefined => {
  const { kind, excludes } = FEATURES[one];
  if (excludes?.[other] !== undefined) return excludes[other];
  if (kind === 'script' && !isPartOfScript(one, other)) {
    return `${one} checks rates, sizes or times that hold only for its own load and faults`;
  }
  for (const what of ['hosts', 'groups'] as const) {
    const { least, most } = rangeOf([one, other], what);
    if (least > most) return `No number of ${what} suits both ${one} and ${other}`;
  }
  return undefined;
};

/** Why two features cannot run together. Undefined: they can. */
export const exclusionOf = (one: string, other: string): string | undefined => {
  const all = withNeeds([one, other]);
  return all.flatMap((first) => all.map((second) => directExclusion(first, second))).find(Boolean);
};

/** Every subset of this size, each in the order of `names`. */
export const subsetsOf = (names: readonly string[], size: number): string[][] =>
  size === 0
    ? [[]]
    : names.flatMap((name, at) => subsetsOf(names.slice(at + 1), size - 1).map((rest) => [name, ...rest]));

const PERMITTED_PAIRS = subsetsOf(FEATURE_NAMES, 2).filter(([one, other]) => exclusionOf(one, other) === undefined);
const permitted = new Set(PERMITTED_PAIRS.flatMap((pair) => [`${pair}`, `${pair.toReversed()}`]));

const fits = (names: readonly string[], name: string): boolean =>
  names.every((other) => permitted.has(`${other},${name}`));

/** The subsets of all features, of this size, that may run together. */
export const permittedSets = (size: number): string[][] =>
  subsetsOf(FEATURE_NAMES, size).filter((names) => names.every((name, at) => fits(names.slice(0, at), name)));

let covering: string[][] | undefined;

/** Few sets that together have every permitted pair. Random draws would need thousands of seeds for the rare ones. */
const coveringSets = (): string[][] => {
  if (covering !== undefined) return covering;
  covering = [];
  const left = new Set(permitted);
  // The number of sets varies with this order, and at most 166 fit into 500 seeds.
  for (const pair of new Rng(22).shuffle(PERMITTED_PAIRS)) {
    if (!left.has(`${pair}`)) continue;
    let names = withNeeds(pair);
    const gainOf = (name: string): number => names.filter((other) => left.has(`${other},${name}`)).length;
    while (names.length < COVERING_FEATURES) {
      const [best] = FEATURE_NAMES.filter((name) => fits(names, name)).sort((a, b) => gainOf(b) - gainOf(a));
      if (best === undefined || gainOf(best) === 0) break;
      names = withNeeds([...names, best]);
    }
    for (const one of names) for (const other of names) left.delete(`${one},${other}`);
    covering.push(names);
  }
  return covering;
};

export const featuresOf = (seed: number): string[] => {
  if (seed % COVERING_INTERVAL === 0) return coveringSets()[(seed / COVERING_INTERVAL) % coveringSets().length];
  const rng = new Rng(seed).fork();
  let names: string[] = [];
  for (let left = rng.pick(DRAWN_FEATURES); left > 0; left--) {
    const candidates = FEATURE_NAMES.filter((name) => fits(names, name));
    const weights = candidates.map((name) => FEATURES[name].weight ?? 1);
    let roll = rng.next() * weights.reduce((sum, weight) => sum + weight, 0);
    const drawn = candidates.find((_, at) => (roll -= weights[at]) < 0);
    if (drawn !== undefined) names = withNeeds([...names, drawn]);
  }
  return names;
};

/** @param text names, separated by commas. @throws Error if one is not known, or two exclude each other */
export const parseFeatures = (text: string): string[] => {
  const names = text.split(',').flatMap((name) => name.trim() || []);
  const unknown = names.find((name) => !FEATURE_NAMES.includes(name));
  if (unknown !== undefined) throw new Error(`"${unknown}" is no feature. Use ${FEATURE_NAMES.join(', ')}.`);
  for (const [one, other] of subsetsOf(names, 2)) {
    const reason = exclusionOf(one, other);
    if (reason !== undefined) throw new Error(`${one} and ${other} cannot be combined: ${reason}.`);
  }
  return withNeeds(names);
};
