// The options of every call. A call refuses any other name, and a condition or prefix that is given without a value:
// ignoring either could overwrite or reveal data.
import { optionsProblem } from 'nori-observe/option-names';
import { invalidArgument } from './errors.js';

export const NO_OPTIONS = Object.freeze({});

/** The options of one kind of call. */
export interface CallShape {
  readonly method: string;
  /** A correct call, for messages. */
  readonly form: string;
  readonly names: readonly string[];
  /** `names`, and those of a put that the call ignores, so that one object can serve both. */
  readonly accepted: ReadonlySet<string>;
  /** The conditions and prefixes among `names`. Their default would hide that a value is missing. */
  readonly restrictions: readonly string[];
}

/** Within one list, an option may be undefined if another one restricts the call. */
const ALTERNATIVES = [['ifAbsent', 'ifVersion'], ['key', 'keys', 'prefix', 'prefixes'], ['checks'], ['min'], ['max']];
const RESTRICTIONS = /* @__PURE__ */ ALTERNATIVES.flat();

export const shape = (form: string, own: string, ignored = ''): CallShape => {
  const names = own.match(/\w+/g) ?? [];
  return {
    method: form.slice(0, form.indexOf('(')),
    form,
    names,
    accepted: new Set(`${own} ${ignored}`.match(/\w+/g)),
    restrictions: names.filter((name) => RESTRICTIONS.includes(name)),
  };
};

export const PUT = shape(
  'put(key, value, { ttlMs: 60_000 })',
  'ttlMs expiresAtMs keepTtl ifAbsent ifVersion timeoutMs signal',
);
export const GET = shape(
  "get(key, { consistency: 'stale' })",
  'consistency maxStalenessMs as timeoutMs signal',
  'ttlMs expiresAtMs keepTtl ifAbsent ifVersion',
);
export const GET_MANY = shape(
  'getMany(keys, { snapshot: false })',
  'snapshot consistency maxStalenessMs as timeoutMs signal',
  'ttlMs expiresAtMs keepTtl ifAbsent ifVersion',
);
export const DELETE = shape(
  'delete(key, { ifVersion: version })',
  'ifVersion timeoutMs signal',
  'ttlMs expiresAtMs keepTtl',
);
export const UPDATE = shape(
  'update(key, (entry) => value, { ttlMs: 60_000 })',
  'ttlMs expiresAtMs keepTtl maxAttempts consistency timeoutMs signal',
);

export type RangeShapes = Readonly<Record<'scan' | 'page' | 'count', CallShape>>;
export type ViewShapes = RangeShapes & { readonly get: CallShape };

/** The reads of `owner`. All of them take the options in `common`. */
const readShapes = (owner: string, common: string): ViewShapes => {
  const bounds = 'prefix gte gt lte lt';
  const scan = `${bounds} limit reverse keysOnly withExpiry as ${common}`;
  return {
    get: shape(`${owner}get(key, { as: 'json' })`, `as ${common}`),
    scan: shape(`${owner}scan({ prefix: 'user:' })`, scan),
    page: shape(`${owner}page({ prefix: 'user:', limit: 20, cursor })`, `cursor ${scan}`),
    count: shape(`${owner}count({ prefix: 'user:' })`, `${bounds} ${common}`),
  };
};
export const CLIENT_READS: RangeShapes = readShapes('', 'snapshot consistency maxStalenessMs timeoutMs signal');
export const SNAPSHOT = shape('snapshot({ prefix })', 'prefix consistency timeoutMs signal');
export const SNAPSHOT_READS = readShapes('snapshot.', 'timeoutMs signal');
export const TRANSACT = shape(
  'transact(async (tx) => { … }, { timeoutMs })',
  'maxAttempts withVersions consistency timeoutMs signal',
);
export const TX_READS: ViewShapes = {
  ...readShapes('tx.', ''),
  get: shape("tx.get(key, { as: 'json' })", 'as withExpiry'),
};
export const TX_PUT = shape('tx.put(key, value, { ttlMs: 60_000 })', 'ttlMs expiresAtMs keepTtl');
export const TX_DELETE = shape('tx.delete(key)', '');
export const TX_INCREMENT = shape('tx.increment(key, { by: 1 })', 'by min max ttlMs');
export const TX_TOUCH = shape('tx.touch(key, { ttlMs: 60_000 })', 'ttlMs');
export const DELETE_PREFIX = shape("deletePrefix('user:', { timeoutMs })", 'all timeoutMs signal');
export const DELETE_RANGE = shape(
  "deleteRange({ prefix: 'log:', lt: 'log:2026' })",
  'prefix gte gt lte lt timeoutMs signal',
);
export const BATCH = /* @__PURE__ */ shape(
  "batch([{ type: 'put', key, value, ttlMs }], { atomic: false })",
  'atomic timeoutMs signal',
);
export const BATCH_PUT = /* @__PURE__ */ shape(
  "batch([{ type: 'put', key, value, ttlMs: 60_000 }])",
  'type key value ttlMs expiresAtMs keepTtl ifAbsent ifVersion',
);
export const BATCH_DELETE = /* @__PURE__ */ shape(
  "batch([{ type: 'delete', key, ifVersion: version }])",
  'type key ifVersion',
);
export const WATCH_CLUSTER = /* @__PURE__ */ shape('watchCluster({ signal })', 'signal');

export const TXN = shape('txn({ checks, reads, writes }, { timeoutMs })', 'checks reads writes');
export const TXN_OPTIONS = shape(TXN.form, 'consistency timeoutMs signal');
export const TXN_CHECK = shape('txn({ checks: [{ key, version }] })', 'key version absent present');
export const TXN_PUT = shape(
  "txn({ checks: [{ key, version }], writes: [{ type: 'put', key, value }] })",
  'type key value ttlMs expiresAtMs keepTtl',
);
export const TXN_DELETE = shape("txn({ checks: [{ key, version }], writes: [{ type: 'delete', key }] })", 'type key');
export const TXN_INCREMENT = shape("txn({ writes: [{ type: 'increment', key, by }] })", 'type key by min max ttlMs');
export const TXN_TOUCH = shape("txn({ writes: [{ type: 'touch', key, ttlMs }] })", 'type key ttlMs');
export const INCREMENT = shape('increment(key, { by: 1 })', 'by min max ttlMs withExpiry timeoutMs signal');
export const WATCH = shape(
  "watch({ prefix: 'user:' })",
  'key keys prefix prefixes initial partial cursor progressIntervalMs as signal',
);
export const LOCK = shape('lock(key, { ttlMs: 10_000 })', 'ttlMs value timeoutMs signal');
export const LIVE_MAP = shape(
  "liveMap({ prefix: 'user:', onChange })",
  'key keys prefix prefixes partial onChange onError as signal',
);
export const SYNC = shape('sync({ timeoutMs })', 'timeoutMs signal');
export const TOUCH = shape('touch(key, { ttlMs: 60_000 })', 'ttlMs ifVersion timeoutMs signal');

const refuse = (problem: string, { form }: CallShape): never => {
  throw invalidArgument(`${problem}. Nothing was sent. Example: ${form}`);
};

/**
 * Checks the names in a call's options, and returns the options.
 *
 * @param extra whatever the caller passed after the options
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const checkCall = <Options>(options: Options, call: CallShape, extra?: unknown): Options => {
  // As in `keys.map(db.get, db)`, which passes an index and the array.
  if (typeof options === 'number' && Array.isArray(extra)) return NO_OPTIONS as Options;
  if (extra !== undefined && extra !== null) refuse(`${call.method} got too many arguments; pass one object`, call);
  if (options === NO_OPTIONS) return options;
  const problem = optionsProblem(call.method, options, call.accepted, call.names);
  if (problem !== undefined) refuse(problem, call);
  const given = options as Readonly<Record<string, unknown>>;
  for (const name of call.restrictions) {
    if (given[name] !== undefined || !(name in given)) continue;
    if (ALTERNATIVES.some((names) => names.includes(name) && names.some((other) => given[other]))) continue;
    const advice = name === 'ifVersion' ? 'For a key that was absent, use ifAbsent or update. ' : '';
    refuse(`${call.method} got ${name}: undefined. ${advice}For the default, omit the property`, call);
  }
  return options;
};
