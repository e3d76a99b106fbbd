// Checks the property names of a call's options. An unknown property is rejected if ignoring it would give a wrong
// result: a condition, TTL or range under another name or in the wrong place. Any other is ignored, with one warning.
// Strict calls reject every unknown property, because each of their options changes the result.
import {
  intendedOption,
  isSwitchedOff,
  type KnownOption,
  misspelledOption,
  namesOf,
  OTHER_CONDITION,
} from 'nori-observe/option-names';
import { invalidArgument, valueText } from './errors.js';

export const NO_OPTIONS = Object.freeze({});

/** An option whose loss changes a result. */
type Meaning = KnownOption | typeof OTHER_CONDITION;

/** A version that is passed in place of the options has a `term`. */
const meaningOf = (name: string, candidates: readonly Meaning[]): Meaning | undefined =>
  intendedOption(name, candidates, (option) => (option === 'ifVersion' ? ['term'] : undefined));

/** The options of one kind of call. */
export interface CallShape {
  /** A correct call, for messages. */
  readonly form: string;
  readonly names: ReadonlySet<string>;
  /** What an unknown property must not stand for. Plain strings, because published types cannot import their table. */
  readonly refused: readonly string[];
  /** Properties that are ignored although they match `refused`. */
  readonly tolerated: RegExp | undefined;
  /** What to do about a refused option that the call does not have. */
  readonly advice: string;
  readonly isStrict?: boolean;
}

const CONDITIONS: readonly Meaning[] = ['ifAbsent', 'ifVersion', 'ifExists', OTHER_CONDITION];
const WRITE: readonly Meaning[] = ['ttlMs', 'keepTtl', ...CONDITIONS];
const RANGE: readonly Meaning[] = ['prefix', 'gte', 'lte', 'offset'];
const CONDITIONS_AND_RANGE: readonly Meaning[] = [...CONDITIONS, ...RANGE];

const shape = (
  form: string,
  names: string,
  refused: readonly Meaning[],
  advice = '',
  tolerated?: RegExp,
): CallShape => ({
  form,
  names: new Set(names.match(/\w+/g)),
  refused,
  tolerated,
  advice,
});

const strict = (form: string, names: string): CallShape => ({ ...shape(form, names, []), isStrict: true });

export const PUT = shape(
  'put(key, value, { ttlMs: 60_000 })',
  'ttlMs keepTtl ifAbsent ifVersion timeoutMs signal',
  WRITE,
);
export const GET = shape(
  "get(key, { consistency: 'stale' })",
  'consistency maxStalenessMs as timeoutMs signal',
  ['maxStalenessMs', 'snapshot', 'ttlMs', 'keepTtl', 'ifVersion', ...RANGE],
  'Conditions and TTLs belong to put, and ranges to scan',
  // Programs pass one object to get and put. Common words such as `from` mean a range only in a scan or delete.
  /^(ttlMs|keepTtl|(if|onlyIf).*|checks?|expectedValue|from|to|min|max)$/,
);
export const DELETE = shape(
  'delete(key, { ifVersion: version })',
  'ifVersion timeoutMs signal',
  CONDITIONS_AND_RANGE,
  'It deletes one key, and its only condition is ifVersion. For a prefix, use deletePrefix',
);
export const UPDATE = shape(
  'update(key, (entry) => value, { ttlMs: 60_000 })',
  'ttlMs keepTtl maxAttempts timeoutMs signal',
  WRITE,
  'It sets its own condition; check the entry in the function',
);

export type RangeShapes = Readonly<Record<'scan' | 'page' | 'count', CallShape>>;
export type ViewShapes = RangeShapes & { readonly get: CallShape };

/** The reads of `owner`. All of them take the options in `common`, and scans also those in `more`. */
const readShapes = (owner: string, common: string, more: string): ViewShapes => {
  const bounds = 'prefix gte gt lte lt';
  const scan = `${bounds} limit reverse keysOnly ${more} as ${common}`;
  return {
    get: strict(`${owner}get(key, { as: 'json' })`, `as ${common}`),
    scan: strict(`${owner}scan({ prefix: 'user:' })`, scan),
    page: strict(`${owner}page({ prefix: 'user:', limit: 20, cursor })`, `cursor ${scan}`),
    count: strict(`${owner}count({ prefix: 'user:' })`, `${bounds} ${common}`),
  };
};
const READS = readShapes('', 'snapshot consistency maxStalenessMs timeoutMs signal', 'withExpiry');
export const SCAN: CallShape = {
  ...READS.scan,
  isStrict: false,
  refused: [...RANGE, 'limit', 'reverse', 'withExpiry', 'maxStalenessMs', 'snapshot'],
};
export const CLIENT_READS: RangeShapes = { ...READS, scan: SCAN };
export const SNAPSHOT = strict('snapshot({ prefix })', 'prefix timeoutMs signal');
export const SNAPSHOT_READS = readShapes('snapshot.', 'timeoutMs signal', 'withExpiry');
export const TRANSACT = strict(
  'transact(async (tx) => { … }, { timeoutMs })',
  'maxAttempts withVersions timeoutMs signal',
);
export const TX_READS: ViewShapes = {
  ...readShapes('tx.', '', 'withExpiry'),
  get: strict("tx.get(key, { as: 'json' })", 'as withExpiry'),
};
export const TX_PUT = strict('tx.put(key, value, { ttlMs: 60_000 })', 'ttlMs keepTtl');
export const TX_DELETE = strict('tx.delete(key)', '');
export const TX_INCREMENT = strict('tx.increment(key, { by: 1 })', 'by min max ttlMs');
export const TX_TOUCH = strict('tx.touch(key, { ttlMs: 60_000 })', 'ttlMs');
export const DELETE_PREFIX = strict("deletePrefix('user:', { timeoutMs })", 'all timeoutMs signal');
export const BATCH = /* @__PURE__ */ shape(
  'batch(operations, { atomic: false })',
  'atomic timeoutMs signal',
  WRITE,
  "Set it on each operation, as in { type: 'put', key, value, ttlMs, ifVersion }",
);
export const BATCH_PUT = /* @__PURE__ */ shape(
  "batch([{ type: 'put', key, value, ttlMs: 60_000 }])",
  'type key value ttlMs keepTtl ifAbsent ifVersion',
  WRITE,
);
export const BATCH_DELETE = /* @__PURE__ */ shape(
  "batch([{ type: 'delete', key, ifVersion: version }])",
  'type key ifVersion',
  CONDITIONS_AND_RANGE,
  DELETE.advice,
);
export const WATCH_CLUSTER = /* @__PURE__ */ shape('watchCluster({ signal })', 'signal', []);

const USE_CHECKS = 'Conditions belong in checks, as in { key, version }, and a TTL on its write';
export const TXN = strict('txn({ checks, reads, writes }, { timeoutMs })', 'checks reads writes');
export const TXN_OPTIONS = shape(TXN.form, 'timeoutMs signal', WRITE, USE_CHECKS);
export const TXN_CHECK = strict('txn({ checks: [{ key, version }] })', 'key version absent present');
export const TXN_PUT = shape(
  "txn({ writes: [{ type: 'put', key, value }] })",
  'type key value ttlMs keepTtl',
  WRITE,
  USE_CHECKS,
);
export const TXN_DELETE = shape(
  "txn({ writes: [{ type: 'delete', key }] })",
  'type key',
  CONDITIONS_AND_RANGE,
  USE_CHECKS,
);
export const TXN_INCREMENT = strict("txn({ writes: [{ type: 'increment', key, by }] })", 'type key by min max ttlMs');
export const TXN_TOUCH = strict("txn({ writes: [{ type: 'touch', key, ttlMs }] })", 'type key ttlMs');
export const INCREMENT = strict('increment(key, { by: 1 })', 'by min max ttlMs withExpiry timeoutMs signal');
export const WATCH = strict(
  "watch({ prefix: 'user:' })",
  'key keys prefix prefixes initial expiries cursor progressIntervalMs as signal',
);
export const LOCK = strict('lock(key, { ttlMs: 10_000 })', 'ttlMs value timeoutMs signal');
export const LIVE_MAP = strict(
  "liveMap({ prefix: 'user:', onChange })",
  'key keys prefix prefixes onChange onError as signal',
);
export const TOUCH = strict('touch(key, { ttlMs: 60_000 })', 'ttlMs ifVersion timeoutMs signal');

const RIGHT_FORMS: Partial<Record<Meaning, string>> = {
  ttlMs: '{ ttlMs: 60_000 }, in milliseconds from now',
  ifVersion: '{ ifVersion: version }',
  prefix: "{ prefix: 'user:' }",
  gte: '{ gte: key } or { gt: key }',
  lte: '{ lt: key } or { lte: key }',
  limit: '{ limit: 100 }',
  maxStalenessMs: '{ maxStalenessMs: 1000 }',
};

/** Bounds the memory and the warnings of a program that passes ever new names. */
const NAMES_KEPT_MAX = 100;
const NAME_LENGTH_MAX = 64;

type Properties = Readonly<Record<string, unknown>>;

export const methodOf = ({ form }: CallShape): string => form.slice(0, form.indexOf('('));

/** Whether ignoring a property that stands for `meaning` leaves the result as the caller intends it. */
const isHarmless = (options: Properties, name: string, meaning: Meaning, { names }: CallShape): boolean => {
  if (isSwitchedOff(name, options[name], meaning)) return true;
  // The caller also passes the right option, as in { ...entry, ifVersion: entry.version }.
  const rightNames = meaning === 'lte' ? ['lt', 'lte'] : [meaning === 'offset' ? 'gte' : meaning];
  const isGiven = (right: string): boolean =>
    CONDITIONS.includes(meaning) ? Boolean(options[right]) : options[right] !== undefined;
  if (rightNames.some((right) => names.has(right) && isGiven(right))) return true;
  // An entry of a scan or get that is spread into a batch operation brings its version and expiry along.
  const isEntry = 'value' in options && (ArrayBuffer.isView(options.key) || ArrayBuffer.isView(options.value));
  if (name === 'expiresAtMs') return isEntry && 'version' in options;
  return name === 'version' && names.has('type') && isEntry;
};

const adviceFor = (meaning: Meaning, { names, advice }: CallShape): string => {
  if (names.has(meaning)) return `Use ${RIGHT_FORMS[meaning] ?? `{ ${meaning}: true }`}`;
  if (meaning === 'offset' && names.has('gt')) return 'To continue a scan, pass its last key as gt, or use page';
  if (meaning === 'snapshot') return 'Open one with snapshot(), and call its get or getMany';
  return advice || 'Read the key and pass { ifVersion: version }, or use update';
};

/** Checks the property names of `options`, and returns it. */
export type CallChecker = <Options>(options: Options, call: CallShape, extra?: unknown) => Options;

/**
 * Returns the function that checks a call's options and returns them. Valid options cost one set lookup per property.
 * Its third argument is whatever the caller passed after the options.
 *
 * @param warn reports ignored properties, once per name and kind of call
 */
export const optionChecker = (warn: (message: string) => void): CallChecker => {
  const meanings = new Map<CallShape, Map<string, Meaning | undefined>>();
  const warned = new Set<string>();

  const cachedMeaning = (name: string, call: CallShape): Meaning | undefined => {
    const known = meanings.get(call) ?? new Map<string, Meaning | undefined>();
    if (known.has(name) || name.length > NAME_LENGTH_MAX) return known.get(name);
    const meaning = call.tolerated?.test(name) ? undefined : meaningOf(name, call.refused as readonly Meaning[]);
    if (known.size < NAMES_KEPT_MAX) meanings.set(call, known.set(name, meaning));
    return meaning;
  };

  const checkUnknown = (options: Properties, call: CallShape): void => {
    const method = methodOf(call);
    const refuse = (name: string, advice: string): never => {
      throw invalidArgument(`${method} has no option ${valueText(name)}, so nothing was sent. ${advice}`);
    };
    const ignored = new Map<string, string>();
    for (const name of namesOf(options)) {
      const value = call.names.has(name) || name in Object.prototype ? undefined : options[name];
      if (value === undefined) continue;
      if (call.isStrict) refuse(name, `It takes ${[...call.names].join(', ') || 'none'}, as in ${call.form}`);
      const meaning = cachedMeaning(name, call);
      if (meaning !== undefined && !isHarmless(options, name, meaning, call)) refuse(name, adviceFor(meaning, call));
      if (/^opt(ion)?s$/.test(name) && Object.keys(value ?? {}).some((inner) => cachedMeaning(inner, call))) {
        refuse(name, `Pass its properties directly, as in ${call.form}`);
      }
      const id = `${method} ${name.slice(0, NAME_LENGTH_MAX)}`;
      if (!warned.has(id) && warned.size + ignored.size < NAMES_KEPT_MAX) ignored.set(id, valueText(name));
    }
    if (ignored.size === 0) return;
    for (const id of ignored.keys()) warned.add(id);
    warn(`NoriKV: ${method} ignores ${[...ignored.values()].join(', ')}; it takes ${[...call.names].join(', ')}`);
  };

  return <Options>(options: Options, call: CallShape, extra?: unknown): Options => {
    // As in `keys.map(db.get, db)`, which passes an index and the array.
    if (typeof options === 'number' && Array.isArray(extra)) return {} as Options;
    let isKnown = typeof options === 'object' && options?.constructor === Object;
    if (!isKnown) checkKind(options, call);
    if (extra !== undefined && extra !== null) {
      throw invalidArgument(`${methodOf(call)} got too many arguments; pass one options object, as in ${call.form}`);
    }
    for (const name in options) isKnown &&= call.names.has(name);
    if (!isKnown) checkUnknown(options as Properties, call);
    return options;
  };
};

/** Accepts instances of the caller's classes and objects from other realms, but no built-in that hides its content. */
const checkKind = (options: unknown, { form }: CallShape): void => {
  const isObject = typeof options === 'object' && options !== null;
  const primitive = options === null ? 'null' : typeof options;
  const kind = isObject ? Object.prototype.toString.call(options).slice(8, -1) : primitive;
  if (isObject && !/(Array|Date|Map|Promise|RegExp)$/.test(kind)) return;
  throw invalidArgument(`The options must be an object, not ${kind}, as in ${form}`);
};

/**
 * Rejects every unknown option of `connect`: a misspelt security option must not be ignored.
 *
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const checkConnectNames = (options: object, names: readonly string[]): void => {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || names.includes(name)) continue;
    const nearest = misspelledOption(name, names);
    let advice = nearest === undefined ? '' : `. Did you mean ${nearest}?`;
    if (advice === '' && meaningOf(name.replace(/^default/, ''), [...WRITE, 'prefix']) !== undefined) {
      advice = `. Pass conditions, TTLs and ranges to each call, as in ${PUT.form}`;
    }
    const text = valueText(name).replace(/^"(\w+)"$/, '$1');
    throw invalidArgument(`Unknown option ${text}; valid options are ${names.join(', ')}${advice}`);
  }
};
