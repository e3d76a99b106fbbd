// Checks the names in an options object. Released versions ignore unknown names, so one is refused only if ignoring it
// gives a wrong result: a bound that leaves a range open, a limit on a range delete, or a condition. Any other causes
// one process warning.
import { isBytes } from 'nori-io';
import { conditionGetters, isSwitchedOff, namesOf, PLAINLY_CONDITION } from 'nori-observe/option-names';
import { type CallShape, DELETE, GET, KEY_OPERATION } from './call-shapes.js';
import { invalid } from './errors.js';
import { adviceFor, type Meaning, meaningOf } from './option-meanings.js';
import { quote } from './quote.js';
import type { KeyBounds } from './read-types.js';

type Properties = Readonly<Record<string, unknown>>;

/** These bound the memory and the warnings of a program that passes ever new names. */
const NAMES_KEPT_MAX = 100;
const NAME_LENGTH_MAX = 64;

/** An unknown name of one call. */
interface UnknownName {
  readonly meaning: Meaning | undefined;
  isReported: boolean;
}

const unknownNames = new Map<CallShape, Map<string, UnknownName>>();
const warnings = new Set<string>();

/** For tests. */
export const forgetWarnings = (): void => {
  unknownNames.clear();
  warnings.clear();
};

const hasConditionGetter = (options: object | null): boolean =>
  options !== null && options.constructor !== Object && conditionGetters(options).length > 0;

/** Whether `call` has every name in `options`. Allocates nothing for a plain object. */
export const hasKnownNames = (options: object, { names }: CallShape): boolean => {
  for (const name in options) if (names[name] !== true) return false;
  return !hasConditionGetter(options) || conditionGetters(options).every((name) => names[name] === true);
};

/**
 * @param range the call's range, if that is another argument
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const checkOptions = (options: unknown, call: CallShape, range?: KeyBounds): void => {
  // `keys.map(db.get, db)` passes an index.
  if (options === undefined || options === null || typeof options === 'number') return;
  if (!isRecord(options)) warn(`${call.title} ignores its ${kindOf(options)} argument, which is not an options object`);
  else if (!hasKnownNames(options, call)) checkUnknown(options, call, range ?? options);
};

/**
 * As {@link checkOptions}, but also refuses a key, an array and the like, which would select everything.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const checkRange = (range: unknown, call: CallShape): void => {
  if (!isRecord(range)) {
    throw invalid(`In ${call.title}, the range or options must be an object such as { gte, lt }, not ${kindOf(range)}`);
  }
  if (!hasKnownNames(range, call)) checkUnknown(range, call, range);
};

// The next three run once per key. Comparing with literals is several times cheaper than a lookup in `names`.

/** {@link checkOptions} for a point read. */
export const checkReadOptions = (options: object): void => {
  let isKnown = typeof options === 'object';
  for (const name in options) if (name !== 'snapshot') isKnown = false;
  if (!isKnown) checkOptions(options, GET);
};

/** {@link checkOptions} for a put or delete. */
export const checkWriteOptions = (options: object, call: CallShape): void => {
  let isKnown = !hasConditionGetter(options);
  for (const name in options) {
    if (name !== 'ttlMs' && name !== 'durability' && name !== 'ifVersion' && name !== 'ifAbsent') isKnown = false;
  }
  if (!isKnown) checkOptions(options, call);
};

/** {@link checkOptions} for a put, delete or check in a batch. */
export const checkKeyOperation = (operation: object, call: CallShape = KEY_OPERATION): void => {
  for (const name in operation) {
    if (name === 'type' || name === 'key' || name === 'value' || name === 'ttlMs' || call.names[name] === true)
      continue;
    checkOptions(operation, call);
    return;
  }
  if (hasConditionGetter(operation)) checkOptions(operation, call);
};

const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** Accepts instances of the caller's classes and objects of other realms, but no built-in that hides its content. */
const isRecord = (value: unknown): value is Properties =>
  typeof value === 'object' &&
  value !== null &&
  (value.constructor === Object || !/(Array|ArrayBuffer|^(Date|Map|Set|Promise|RegExp|String))$/.test(kindOf(value)));

/** A refused call causes no warning. */
const checkUnknown = (options: Properties, call: CallShape, range: KeyBounds): void => {
  let unreported: [string, UnknownName][] | undefined;
  for (const name of namesOf(options)) {
    if (call.names[name] === true || name in Object.prototype) continue;
    if (options[name] === undefined && !meansVersion(name, call)) continue;
    const unknown = lookUp(name, options[name], call);
    if (changesResult(options, name, call, range)) refuse(name, call, adviceFor(unknown.meaning, call));
    if (/^(opt(ion)?s|where|query|selector)$/.test(name)) checkNested(options[name], name, call, range);
    if (!unknown.isReported) (unreported ??= []).push([name, unknown]);
  }
  for (const [name, unknown] of unreported ?? []) {
    const { meaning } = unknown;
    unknown.isReported = true;
    if (call.isExtensible && !(meaning && (meaning.hazard !== undefined || call.names[meaning.option]))) continue;
    warn(`${call.title} ignores the option ${quote(name)}. ${adviceFor(meaning, call)}`);
  }
};

/** `ifVersion: entry?.version` is refused for an absent key, so its misspellings must be too. */
const meansVersion = (name: string, call: CallShape): boolean =>
  call.names.ifVersion === true &&
  PLAINLY_CONDITION.test(name) &&
  lookUp(name, undefined, call).meaning?.option === 'ifVersion';

/** Refuses a bound or condition that is one level too deep, as in `{ options: { ifAbsent: true } }`. */
const checkNested = (nested: unknown, name: string, call: CallShape, range: KeyBounds): void => {
  if (isRecord(nested) && Object.keys(nested).some((inner) => changesResult(nested, inner, call, range))) {
    refuse(name, call, 'Pass its properties directly');
  }
};

const lookUp = (given: string, value: unknown, call: CallShape): UnknownName => {
  // With a number, these are counts and not keys.
  const isCount = typeof value === 'number' && /^(max|first|last)$/.test(given);
  // A part of a long string would keep all of it in memory.
  const name = given.length > NAME_LENGTH_MAX ? '' : isCount ? `${given} count` : given;
  const seen = unknownNames.get(call) ?? new Map<string, UnknownName>();
  let unknown = seen.get(name);
  if (unknown === undefined) {
    unknown = { meaning: meaningOf(isCount ? 'limit' : name, call), isReported: false };
    if (seen.size < NAMES_KEPT_MAX) unknownNames.set(call, seen.set(name, unknown));
  }
  return unknown;
};

/** Whether ignoring a property gives another result than the caller intends. */
const changesResult = (options: Properties, name: string, call: CallShape, range: KeyBounds): boolean => {
  const value = options[name];
  const { meaning } = lookUp(name, value, call);
  if (value === undefined && !meansVersion(name, call)) return false;
  if (meaning?.hazard === undefined || !call.refused?.includes(meaning.hazard)) return false;
  if (meaning.hazard === 'condition') return losesCondition(options, name, meaning.option, call);
  if (value === null || typeof value === 'boolean' || typeof value === 'function') return false;
  if (meaning.hazard === 'bound') return leavesOpen(range, meaning.option, value);
  return meaning.option === 'offset' ? value !== 0 : value !== -1 && value !== Infinity;
};

const leavesOpen = (range: KeyBounds & { readonly reverse?: unknown }, option: string, value: unknown): boolean => {
  const lower = range.gte?.length === 0 ? undefined : (range.gte ?? range.gt);
  const upper = range.lte ?? range.lt;
  if (lower !== undefined && upper !== undefined) return false;
  if (option === 'prefix') return value !== '' && value !== '*' && value !== range.prefix;
  // In reverse, `start` is the upper bound in some stores and the lower bound in others.
  if (range.reverse) return value !== lower && value !== upper;
  return option === 'gte' ? lower === undefined && value !== '' : upper === undefined;
};

const losesCondition = (options: Properties, name: string, option: string, call: CallShape): boolean => {
  if (isSwitchedOff(name, options[name], option) || call.tolerated?.test(name)) return false;
  // Deleting an absent key changes nothing.
  if (option === 'ifExists') return call !== DELETE && options.type !== 'delete' && !options.ifVersion;
  // The right option is there too, as in { ...entry, ifVersion: entry.version }.
  if (name !== option && call.names[option] && (options[option] ?? false) !== false) return false;
  // A copied entry brings its version along.
  return !(name === 'version' && ('expiresAtMs' in options || isBytes(options.value)));
};

const refuse = (name: string, { title }: CallShape, advice: string): never => {
  throw invalid(`Nothing was read or written: ${title} has no option ${quote(name)}. ${advice}`);
};

const warn = (message: string): void => {
  if (warnings.size >= NAMES_KEPT_MAX || warnings.has(message)) return;
  warnings.add(message);
  process.emitWarning(`nori-lsm: ${message}.`, { type: 'NoriWarning', code: 'LSM_UNKNOWN_OPTION' });
};
