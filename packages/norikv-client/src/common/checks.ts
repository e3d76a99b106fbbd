// Validates call options and converts them to their wire values.
import { Consistency as ConsistencyNumber, LIMITS } from 'norikv-protocol';
import { invalidArgument, NoriError, valueText } from './errors.js';
import type { Consistency, FreshnessOptions, UpdateOptions, Version, VersionLike } from './types.js';

/** The longest delay that `setTimeout` accepts. */
export const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/** Throws `INVALID_ARGUMENT` unless `value` is an integer from `min` to `max`. */
export const checkInteger = (name: string, value: unknown, min: number, max: number): number => {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalidArgument(`${name} is ${valueText(value)}: it must be an integer from ${min} to ${max}`);
};

/** Returns whole milliseconds. A computed duration often has a fraction, which is rounded up. */
export const toDuration = (name: string, ms: unknown, min: number, max: number): number => {
  const whole = typeof ms === 'number' ? Math.ceil(ms) : Number.NaN;
  if (whole >= min && whole <= max) return whole;
  throw invalidArgument(`${name} is ${valueText(ms)}: it must be a number of milliseconds from ${min} to ${max}`);
};

/** Returns the timeout to use. A longer one than timers allow, such as `Infinity`, becomes their 24 days. */
export const checkTimeout = (timeoutMs: number): number =>
  typeof timeoutMs === 'number' && timeoutMs > TIMEOUT_MAX_MS
    ? TIMEOUT_MAX_MS
    : toDuration('timeoutMs', timeoutMs, 1, TIMEOUT_MAX_MS);

/** Returns how often the function of a transaction or an update may run. */
export const toMaxAttempts = (maxAttempts: number = Number.POSITIVE_INFINITY): number =>
  maxAttempts === Number.POSITIVE_INFINITY
    ? maxAttempts
    : checkInteger('maxAttempts', maxAttempts, 1, LIMITS.integerMax);

/** Returns an optional boolean, or false. */
export const checkFlag = (name: string, flag: boolean | undefined): boolean => {
  if (flag === undefined || typeof flag === 'boolean') return flag === true;
  throw invalidArgument(`${name} must be true or false`);
};

const NO_ELEMENTS: readonly never[] = [];

/** Returns an optional array, or an empty one. */
export const checkArray = <Element>(name: string, array: readonly Element[] | undefined): readonly Element[] => {
  if (array === undefined || Array.isArray(array)) return array ?? NO_ELEMENTS;
  throw invalidArgument(`${name} must be an array`);
};

/** Throws `RESOURCE_EXHAUSTED` if the keys of a `getMany` would not fit even in an empty queue. */
export const checkKeyCount = (count: number, max: number): void => {
  if (count <= max) return;
  const message = `${count} keys exceed pendingOperationsMax (${max}), so nothing was sent. Split the call`;
  throw new NoriError('RESOURCE_EXHAUSTED', message);
};

/** Duck-typed, to accept signals from other realms and from polyfills. */
const isSignal = (signal: AbortSignal | null): boolean =>
  typeof signal?.aborted === 'boolean' &&
  typeof signal.addEventListener === 'function' &&
  typeof signal.removeEventListener === 'function';

export const checkSignal = (signal: AbortSignal | undefined): AbortSignal | undefined => {
  if (signal === undefined || isSignal(signal)) return signal;
  throw invalidArgument('signal must be an AbortSignal');
};

const CONSISTENCIES: Readonly<Record<Consistency, number>> = {
  lease: ConsistencyNumber.LEASE,
  linearizable: ConsistencyNumber.LINEARIZABLE,
  stale: ConsistencyNumber.STALE_OK,
  stale_ok: ConsistencyNumber.STALE_OK,
};

/** The wire field is a uint32. */
const STALENESS_MAX_MS = 0xffff_ffff;

/** Converts a consistency level to its protobuf enum value. */
export const toConsistency = (consistency: Consistency | undefined): number => {
  if (consistency === undefined) return CONSISTENCIES.linearizable;
  if (Object.hasOwn(CONSISTENCIES, consistency)) return CONSISTENCIES[consistency];
  const allowed = Object.keys(CONSISTENCIES).join(', ');
  throw invalidArgument(`consistency is ${valueText(consistency)}; expected one of ${allowed}`);
};

/** Checks the level of a transaction, an update or a snapshot. Returns undefined for the default. */
export const toTxnConsistency = (consistency: Consistency | undefined): 'lease' | undefined => {
  if (consistency === undefined || consistency === 'linearizable') return undefined;
  if (consistency === 'lease') return consistency;
  throw invalidArgument(
    `consistency is ${valueText(consistency)}; expected linearizable or lease, because this call is never stale`,
  );
};

/** Returns the staleness bound, or 0 for none. */
export const toMaxStaleness = ({ consistency, maxStalenessMs }: FreshnessOptions): number => {
  if (maxStalenessMs === undefined) return 0;
  if (toConsistency(consistency) !== ConsistencyNumber.STALE_OK) {
    throw invalidArgument("maxStalenessMs requires consistency: 'stale'");
  }
  return toDuration('maxStalenessMs', maxStalenessMs, 1, STALENESS_MAX_MS);
};

/** Returns the time to live, or 0 for none. */
export const toTtl = (ttlMs: number | undefined): number =>
  ttlMs === undefined || ttlMs === Number.POSITIVE_INFINITY ? 0 : toDuration('ttlMs', ttlMs, 1, LIMITS.integerMax);

/** Returns whether a put keeps the key's expiry. */
export const toKeepTtl = (keepTtl: boolean | null | undefined, ttlMs: number | null | undefined): boolean => {
  if (typeof (keepTtl ?? false) !== 'boolean') throw invalidArgument('keepTtl must be true or false');
  if (keepTtl && ttlMs !== undefined) throw invalidArgument('keepTtl and ttlMs are mutually exclusive');
  return keepTtl === true;
};

/** Returns a put's absolute expiry, if it has one. The protocol takes 1 for any earlier time. */
export const toExpiresAt = ({
  expiresAtMs,
  ttlMs,
  keepTtl,
}: Pick<UpdateOptions, 'expiresAtMs' | 'ttlMs' | 'keepTtl'>): number | undefined => {
  if (expiresAtMs === undefined) return undefined;
  if (keepTtl || (ttlMs ?? undefined) !== undefined)
    throw invalidArgument('expiresAtMs, ttlMs and keepTtl are mutually exclusive');
  if (expiresAtMs === Number.POSITIVE_INFINITY) return undefined;
  if (Number.isFinite(expiresAtMs) && expiresAtMs <= LIMITS.expiresAtMsMax) return Math.max(1, Math.ceil(expiresAtMs));
  throw invalidArgument(
    `expiresAtMs is ${valueText(expiresAtMs)}; expected a number of Unix milliseconds before the year 10000, as from date.getTime()`,
  );
};

/** Returns the `clusterId` option in lower case and without surrounding white space. */
export const toClusterId = (clusterId: string | undefined): string | undefined => {
  if (clusterId === undefined) return undefined;
  if (typeof clusterId === 'string' && /^\s*[0-9a-f]{32}\s*$/i.test(clusterId)) return clusterId.trim().toLowerCase();
  throw invalidArgument('clusterId must be 32 hex digits, as norikv status shows them');
};

const VERSION_TEXT =
  /^(?:(\d+)\.(\d+)|\[ *(\d+) *, *(\d+) *\]|\{ *term *: *(\d+) *, *index *: *(\d+) *\}|\{ *index *: *(\d+) *, *term *: *(\d+) *\})$/;

const partsOfText = (text: string): number[] | undefined => {
  const match = VERSION_TEXT.exec(text.replace(/"([\w.]+)"|\s/g, ' $1 ').trim());
  const parts = match?.slice(1).filter(Boolean).map(Number);
  return match?.[7] ? parts!.reverse() : parts;
};

/** Protobuf's JSON has the parts as strings. */
const toPart = (name: string, part: unknown): number =>
  checkInteger(name, typeof part === 'string' && /^\d+$/.test(part) ? Number(part) : part, 0, LIMITS.integerMax);

/** Validates and copies a version. A number is refused, because 3.10 and 3.1 are different versions. */
export const toVersion = (version: VersionLike | undefined, name = 'ifVersion'): Version | undefined => {
  if (version === undefined) return undefined;
  const given = typeof version === 'string' ? partsOfText(version) : version;
  if (typeof given !== 'object' || given === null || (Array.isArray(given) && given.length !== 2)) {
    throw invalidArgument(`${name} is ${valueText(version)}, which is not a version like '3.14' or { term, index }`);
  }
  const [term, index] = Array.isArray(given) ? given : [(given as Version).term, (given as Version).index];
  return { term: toPart(`${name}.term`, term), index: toPart(`${name}.index`, index) };
};
