// Finds what a caller meant by an unknown option name: a name of another store, or a typo. Released calls ignore unknown
// names, so they use this to refuse those whose loss gives a wrong result. New calls refuse every unknown name instead,
// and need no row here.
//
// Like invariants.ts, this is no entry point. Each package's build inlines it.

/**
 * The options whose loss changes a result, with their other names: patterns over names in lower case and without
 * punctuation. Some, such as `ifExists`, exist only in other stores.
 */
const ALIASES = {
  ifAbsent: [
    '(only|put|set|create|insert|add)?if(absent|not?(exists?|present)|missing|new|nonematch)',
    '(set)?nx|absent|create|(create|insert)only|(no|allow)?overwrite|replace|nodupdata',
    '(must|does|when)?notexists?|(unless|errorif|fail(if|on)|prev|skip)exist(s|ing)?',
    '(mustbe|require|when|only)(absent|new)|no(clobber|replace)',
  ],
  ifExists: ['xx|(only)?if(exists?|present)|mustexists?|updateonly|upsert'],
  ifVersion: [
    '(expect(ed)?|prev(ious)?|old|match|mod|create|cas)?(version|rev(ision)?)|versionstamp|cas|etag',
    '(current|base|check|required?|when|with|only|resource)version|versionmatch|modifyindex|castoken|compareand(swap|set)',
    '(prev|expected|match)(value|etag)|expected|previndex|(pre)?condition(s|expression)?|checks?',
    '(only)?if((eq|ne|match|value|ver|rev|seq|generation|unchanged|unmodified).*)?',
  ],
  ttlMs: [
    '(with|cache|key)?ttl.*|timetolive.*|lifetime.*|lease(id|ms)?|maxage(ms)?',
    'p?expir[eya].*|exp|[ep]x(at)?|validuntil',
  ],
  keepTtl: ['(keep|preserve|retain)(ttl|expir).*'],
  prefix: ['(key|with)?pre?fi?x|(starts|begins)with|match|pattern|recurs(iv)?e|range'],
  gte: [
    '(range|exclusive)?(start|begin|from|min|lower)(key|at|after|from|bound)?|starting(at|after)',
    'gte?|ge|greaterthan.*|after(key)?|cursor',
  ],
  lte: ['(range)?(end|stop|to|max|upper)(key|at|before|bound)?|(ending)?before(key)?', 'lte?|le|lessthan.*|until'],
  limit: ['count|take|max(count|keys|results|entries|items)'],
  offset: ['skip'],
  reverse: ['rev|desc(ending)?|backwards?|(sort)?order|sort|direction'],
  withExpiry: ['(with|include)(ttl|expir.*)'],
  maxStalenessMs: ['(max)?staleness.*'],
  snapshot: ['(use|with)?snapshot'],
} as const;

/** The aliases of conditions that are common enough to be mistyped too. */
const MISTYPED_ALIASES: Readonly<Record<string, readonly string[]>> = {
  ifAbsent: ['ifNotExists', 'ifNotPresent', 'onlyIfAbsent'],
  ifVersion: ['expectedVersion', 'expectedRevision', 'onlyIfVersion'],
};

/** An option of the shared table. */
export type KnownOption = keyof typeof ALIASES;

/** Stands for any condition that NoriKV lacks, such as `ifEmpty`. */
export const OTHER_CONDITION = 'if';

/** A name in lower case and without punctuation. */
export const plainName = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

/** Whether at most `edits` insertions, deletions, replacements or swaps of letters turn `a` into `b`. */
export const isWithinEdits = (a: string, b: string, edits: number): boolean => {
  if (a === b) return true;
  if (a[0] === b[0]) return isWithinEdits(a.slice(1), b.slice(1), edits);
  const skip = (inA: number, inB: number): boolean => isWithinEdits(a.slice(inA), b.slice(inB), edits - 1);
  return edits > 0 && (skip(1, 1) || skip(1, 0) || skip(0, 1) || (a[0] === b[1] && a[1] === b[0] && skip(2, 2)));
};

/** Short names allow fewer edits: `id` is not `lt`, `items` is not `ttlMs`, and `prefs` is not `prefix`. */
const isTypoOf = (name: string, option: string): boolean => {
  const given = plainName(name);
  const allowsTwo = given[0] === option[0] && (option.length > 6 || name.endsWith('Ms'));
  return option.length > 2 && isWithinEdits(given, plainName(option), allowsTwo ? 2 : 1);
};

/** Returns the first of `options` that `name` spells in another case or with a typo. */
export const misspelledOption = <Option extends string>(name: string, options: readonly Option[]): Option | undefined =>
  options.find((option) => plainName(name)[0] === option[0] && isTypoOf(name, option)) ??
  options.find((option) => isTypoOf(name, option));

/**
 * Returns the first of `options` that `name` stands for. An alias takes precedence over a typo. If `options` include
 * {@link OTHER_CONDITION}, that is the result for any other name that reads like a condition.
 *
 * @param ownAliases further patterns, for names that have this meaning only in the caller's package
 */
export const intendedOption = <Option extends string>(
  name: string,
  options: readonly Option[],
  ownAliases: (option: Option) => readonly string[] | undefined,
): Option | undefined => {
  const given = plainName(name);
  const isAlias = (option: Option): boolean => {
    const patterns = [plainName(option), ...(ALIASES[option as KnownOption] ?? []), ...(ownAliases(option) ?? [])];
    return new RegExp(`^(${patterns.join('|')})$`).test(given);
  };
  // As in `ifEmpty` and `putIfNewer`, but not `retryIfBusy`.
  const readsLikeCondition =
    /^((only|put|set|create|insert|add|write|update|delete)_?)?(([iI]f|unless)[A-Z_-]|IF_)/.test(name);
  return (
    options.find(isAlias) ??
    misspelledOption(name, options) ??
    options.find((option) => MISTYPED_ALIASES[option]?.some((alias) => isTypoOf(name, alias))) ??
    options.find((option) => readsLikeCondition && option === OTHER_CONDITION)
  );
};

/** Among the names of conditions, those that a record would not have as a field, unlike `revision` or `etag`. */
export const PLAINLY_CONDITION = /if|^fi|expect/i;

const gettersByPrototype = new WeakMap<object, readonly string[]>();

/** The getters of an instance's class that plainly stand for a condition. */
export const conditionGetters = (options: object): readonly string[] => {
  const prototype = Object.getPrototypeOf(options) as object | null;
  if (prototype === null) return [];
  const isCondition = (name: string): unknown =>
    PLAINLY_CONDITION.test(name) &&
    Object.getOwnPropertyDescriptor(prototype, name)!.get &&
    intendedOption(name, ['ifAbsent', 'ifVersion', 'ifExists', OTHER_CONDITION], () => undefined);
  const names = gettersByPrototype.get(prototype) ?? [
    ...Object.getOwnPropertyNames(prototype).filter(isCondition),
    ...conditionGetters(prototype),
  ];
  gettersByPrototype.set(prototype, names);
  return names;
};

/** The names to check: those of `for … in`, and the {@link conditionGetters}, which that skips. */
export const namesOf = (options: object): string[] => {
  const names = [...conditionGetters(options)];
  for (const name in options) names.push(name);
  return names;
};

/** Whether the value of a misnamed option asks for nothing, so that ignoring it is right. */
export const isSwitchedOff = (name: string, value: unknown, option: string): boolean => {
  // In Deno KV, a null version requires an absent key.
  if (value === null) return option !== 'ifVersion';
  const given = plainName(name);
  // In etcd, each of its two values is a condition.
  if (given.startsWith('prevexist')) return false;
  return value === /^((allow)?overwrite|replace|upsert)$/.test(given);
};

/** The length of the longest sequence of characters that both texts have in the same order. */
const commonLength = (a: string, b: string): number => {
  let row: number[] = new Array(b.length + 1).fill(0);
  for (const letter of a) {
    const next = [0];
    for (let i = 0; i < b.length; i++) next.push(letter === b[i] ? row[i]! + 1 : Math.max(next[i]!, row[i + 1]!));
    row = next;
  }
  return row[b.length]!;
};

/** Messages show this much of a name, and comparisons read no more. */
const NAME_LENGTH_MAX = 64;

/** The known name that resembles `name` most, if they share at least half of their letters. Case does not count. */
export const nearestName = (name: string, known: Iterable<string>): string | undefined => {
  const given = plainName(name.slice(0, NAME_LENGTH_MAX));
  let nearest: string | undefined;
  let highest = 0;
  for (const candidate of known) {
    const plain = plainName(candidate);
    const share = (2 * commonLength(given, plain)) / (given.length + plain.length);
    if (share < 0.5 || share <= highest) continue;
    nearest = candidate;
    highest = share;
  }
  return nearest;
};

/** The getters of an instance's classes, which `for … in` skips. Object's own prototype has none that matters. */
const gettersOf = (instance: object): string[] => {
  const prototype = Object.getPrototypeOf(instance) as object | null;
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return [];
  const properties = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  return [...properties.flatMap(([name, { get }]) => (get ? [name] : [])), ...gettersOf(prototype)];
};

/** The first property that `known` lacks, whatever its value. Allocates nothing for a plain object. */
export const unknownName = (options: object, known: ReadonlySet<string>): string | undefined => {
  for (const name in options) if (!known.has(name)) return name;
  return options.constructor === Object ? undefined : gettersOf(options).find((name) => !known.has(name));
};

const escapeUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * Describes what is wrong with the options of `call`, in sentences without the last full stop. Shows no value, which
 * may be a secret. Options may be an instance of the caller's class or an object of another realm, but no built-in that
 * hides its content, such as a `Map`.
 *
 * @param shown the names that the message offers, if `known` also has some that the call only tolerates
 */
export const optionsProblem = (
  call: string,
  options: unknown,
  known: ReadonlySet<string>,
  shown: Iterable<string> = known,
): string | undefined => {
  if ((options as object | undefined)?.constructor !== Object) {
    const kind = Object.prototype.toString.call(options).slice(8, -1);
    const isOpaque = /(Array|ArrayBuffer|Map|Set|^(DataView|Date|Promise|RegExp|String|URL|URLSearchParams))$/.test(
      kind,
    );
    if (typeof options !== 'object' || options === null || isOpaque || kind === 'AbortSignal')
      return `The options of ${call} must be an object, not ${kind}`;
  }
  const name = unknownName(options as object, known);
  if (name === undefined) return undefined;
  const names = [...shown];
  const nearest = nearestName(name, names);
  // JSON leaves some characters unescaped that terminals and log viewers interpret.
  const quoted = JSON.stringify(name.slice(0, NAME_LENGTH_MAX)).replace(/[^ -~]/g, escapeUnit);
  return `${call} has no option ${quoted}.${nearest ? ` Did you mean ${nearest}?` : ''} It takes ${names.join(', ') || 'none'}`;
};
