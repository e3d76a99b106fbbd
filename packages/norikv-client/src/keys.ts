// `norikv/keys`: readable keys that sort like the values in them. docs/formats/key-format.md specifies their bytes.
// biome-ignore-all lint/style/noRestrictedGlobals: Date is only a value here, never the clock
import { NOT_FOR_DELETE } from 'nori-observe/option-names';
import { invalidArgument, NoriError } from './common/errors.js';

/** A type of value in a key. It keeps the order of its values, and no encoded value is a prefix of another. */
export interface KeyPart<Value> {
  /** A regular expression for the encoded values, without groups. */
  readonly pattern: string;
  /** The lowest and the highest encoded value, as far as the type has them. */
  readonly lowest?: string;
  readonly highest?: string;
  /** @throws NoriError `INVALID_ARGUMENT` for a value of another type */
  encode(value: Value): string;
  /** The inverse of `encode`. */
  decode(encoded: string): Value;
}

/** Limits the part that follows those of a range. */
export interface KeyBounds<Value> {
  /** The lowest value. */
  readonly from?: Value | undefined;
  /** The highest value. */
  readonly to?: Value | undefined;
  /** The value above the highest. It excludes `to`. */
  readonly before?: Value | undefined;
}

/** The first elements of `Values`, but not all. */
export type Leading<Values> = Values extends readonly [...infer First, unknown] ? First | Leading<First> : never;

/** The types of the values in a layout. */
export type ValuesOf<Layout> = Layout extends readonly [infer First, ...infer Rest]
  ? First extends KeyPart<infer Value>
    ? [Value, ...ValuesOf<Rest>]
    : ValuesOf<Rest>
  : [];

/** One kind of key. Its methods throw `INVALID_ARGUMENT` for a wrong type or number of values. */
export interface KeyFormat<Values extends unknown[]> {
  /** Returns the key of these values. */
  key(...values: Values): string;
  /**
   * Returns the options that select the keys that begin with `values`, for a client or for nori-lsm. A bound that is
   * missing is that of the next part's type.
   */
  range<Given extends Leading<Values> & unknown[]>(
    values: readonly [...Given],
    bounds?: KeyBounds<Values[Given['length']]>,
  ): { prefix?: string; gte?: string; lt?: string };
  /** Returns the values of a key. It refuses a key of another format. */
  parse(key: string | Uint8Array): Values;
}

/** A part may be a secret, such as a session ID, so messages give only its type. */
const kindOf = (value: unknown): string =>
  value === undefined || value === null ? `${value}` : `an unfit ${typeof value}`;

const check = (holds: boolean, value: unknown, expected: string): void => {
  if (!holds) throw invalidArgument(`A key part must be ${expected}, but is ${kindOf(value)}`);
};

/** A lone surrogate has no UTF-8 form. */
const isText = (value: unknown): boolean => typeof value === 'string' && !/\p{Surrogate}/u.test(value);

const percentEncode = (character: string): string =>
  `%${character.charCodeAt(0).toString(16).padStart(2, '0').toUpperCase()}`;

/** Any text, in the order of its code points. */
export const text: KeyPart<string> = {
  pattern: '[^!]*!',
  lowest: '!',
  encode(value) {
    check(isText(value), value, 'well-formed text');
    return `${value.replace(/[^&-\uffff]/g, percentEncode).replace(/[{|]/g, (found) => `|${percentEncode(found)}`)}!`;
  },
  decode: (encoded) => decodeURIComponent(encoded.slice(0, -1).replaceAll('|', '')),
};

/** Text that is also the key's hash tag. Use it once, before the parts that you scan by. It takes no bounds. */
export const tag: KeyPart<string> = {
  pattern: '\\{[^}]+\\}',
  encode(value) {
    check(isText(value) && value !== '', value, 'well-formed text that is not empty');
    return `{${value.replace(/[%{}]/g, percentEncode)}}`;
  },
  decode: (encoded) => decodeURIComponent(encoded.slice(1, -1)),
};

const encodeDecimal = (value: bigint, digits: number): string =>
  (value < 0n ? '-' : '') + String(value < 0n ? 10n ** BigInt(digits) + value : value).padStart(digits, '0');

const decodeDecimal = (encoded: string): bigint =>
  encoded.startsWith('-') ? BigInt(encoded.slice(1)) - 10n ** BigInt(encoded.length - 1) : BigInt(encoded);

/** A safe integer. */
export const integer: KeyPart<number> = {
  pattern: '-?\\d{16}',
  lowest: '-0992800745259009',
  highest: '9007199254740991',
  encode(value) {
    check(Number.isSafeInteger(value), value, 'a safe integer');
    return value < 0 ? encodeDecimal(BigInt(value), 16) : String(value).padStart(16, '0');
  },
  decode: (encoded) => Number(encoded.startsWith('-') ? decodeDecimal(encoded) : encoded),
};

/** A signed 64-bit integer, such as a Snowflake ID or a time in nanoseconds. */
export const int64: KeyPart<bigint> = {
  pattern: '-?\\d{19}',
  lowest: '-0776627963145224192',
  highest: '9223372036854775807',
  encode(value) {
    check(typeof value === 'bigint' && BigInt.asIntN(64, value) === value, value, 'a bigint that fits in 64 bits');
    return encodeDecimal(value, 19);
  },
  decode: decodeDecimal,
};

const SIGN_BIT = 1n << 63n;
const ALL_BITS = (1n << 64n) - 1n;
const bits = new DataView(new ArrayBuffer(8));

/** Any number but NaN. It is not readable in the key. */
export const float: KeyPart<number> = {
  pattern: '[0-9a-f]{16}',
  lowest: '000fffffffffffff',
  highest: 'fff0000000000000',
  encode(value) {
    check(typeof value === 'number' && !Number.isNaN(value), value, 'a number');
    bits.setFloat64(0, value === 0 ? 0 : value);
    return (bits.getBigUint64(0) ^ (value < 0 ? ALL_BITS : SIGN_BIT)).toString(16).padStart(16, '0');
  },
  decode(encoded) {
    const stored = BigInt(`0x${encoded}`);
    bits.setBigUint64(0, stored ^ (stored < SIGN_BIT ? ALL_BITS : SIGN_BIT));
    return bits.getFloat64(0);
  },
};

/** An instant in the years 0 to 9999. JSON turns a Date into a string, so pass `new Date(value)` for one of those. */
export const date: KeyPart<Date> = {
  pattern: '.{24}',
  lowest: '0000-01-01T00:00:00.000Z',
  highest: '9999-12-31T23:59:59.999Z',
  encode(value) {
    // Fake timers and jest replace the class Date.
    const year = Object.prototype.toString.call(value) === '[object Date]' ? value.getUTCFullYear() : Number.NaN;
    check(year >= 0 && year <= 9999, value, 'a Date in the years 0 to 9999');
    return value.toISOString();
  },
  decode: (encoded) => new Date(encoded),
};

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const UNSET_BOUND = 'A bound of the range is undefined, so nothing was deleted. For an open end, omit it';
const NO_NAME =
  'The key format starts with no fixed name, so other keys may sort among its own, and nothing was deleted. Give ' +
  'the range both bounds, or the format a name';

/**
 * Defines one kind of key from fixed names and types of parts, as in `keyFormat('shop', tag, 'order', date, integer)`.
 * Keys sort by their first part, then by their second, and so on.
 *
 * @throws NoriError `INVALID_ARGUMENT` if a name has anything but ASCII letters, digits, `_` and `-`
 */
export const keyFormat = <const Layout extends readonly (string | KeyPart<unknown>)[]>(
  ...layout: Layout
): KeyFormat<ValuesOf<Layout>> => {
  for (const each of layout)
    check(typeof each === 'string' ? /^[\w-]+$/.test(each) : each?.encode !== undefined, each, 'a type or a word');
  const parts = layout.filter((each) => typeof each !== 'string');
  const pattern = new RegExp(
    `^${layout.map((each) => (typeof each === 'string' ? each : `(${each.pattern})`)).join(':')}$`,
  );

  const encodeAll = (values: readonly unknown[]): string[] =>
    Array.from(values, (value, at) => parts[at]!.encode(value));

  /** The key up to the first part that has no value, with its separator. */
  const prefixOf = (encoded: readonly string[]): string => {
    let prefix = '';
    let used = 0;
    for (const each of layout) {
      if (typeof each === 'string') prefix += `${each}:`;
      else if (used < encoded.length) prefix += `${encoded[used++]}:`;
      else break;
    }
    return prefix;
  };

  const key = (...values: unknown[]): string => {
    if (values.length !== parts.length)
      throw invalidArgument(`The key has ${parts.length} parts, not ${values.length}`);
    return prefixOf(encodeAll(values)).slice(0, -1);
  };

  const range = (values: readonly unknown[], bounds: KeyBounds<unknown> = {}): object => {
    if (!Array.isArray(values) || values.length >= parts.length)
      throw invalidArgument(`A range takes an array of fewer than ${parts.length} parts`);
    const isPlain = Object.prototype.toString.call(bounds) === '[object Object]';
    if (!isPlain || !/^(?:from)?(?:to|before)?(?:from)?$/.test(Object.keys(bounds).join('')))
      throw invalidArgument('The bounds of a range are an object with from, and either to or before');
    const leading = encodeAll(values);
    const prefix = prefixOf(leading);
    const part = parts[values.length]!;
    const { from, to, before } = bounds;
    if (part === tag && (from ?? to ?? before) !== undefined)
      throw invalidArgument('A tag has no order, so it takes no bounds');
    const lowest = from === undefined || from === Number.NEGATIVE_INFINITY ? part.lowest : part.encode(from);
    const highest = to === undefined || to === Number.POSITIVE_INFINITY ? part.highest : part.encode(to);
    // The keys with a value of the last part are one key. Otherwise they continue with ':', which ';' follows.
    const [first, beyond] = values.length + 1 === parts.length ? ['', '\0'] : [':', ';'];
    const bound = (encoded: string | undefined, suffix: string): string | undefined =>
      encoded && prefixOf([...leading, encoded]).slice(0, -1) + suffix;
    const gte = part === tag ? `${prefix}{` : bound(lowest, first);
    const lt =
      part === tag ? `${prefix}|` : before === undefined ? bound(highest, beyond) : prefix + part.encode(before);
    const isClosed = prefix !== '' || (from !== undefined && (to ?? before) !== undefined);
    const problem = Object.values(bounds).includes(undefined) ? UNSET_BOUND : !isClosed && NO_NAME;
    return {
      ...(prefix !== '' && { prefix }),
      ...(gte && { gte }),
      ...(lt && { lt }),
      ...(problem && { [NOT_FOR_DELETE]: problem }),
    };
  };

  const parse = (given: string | Uint8Array): unknown[] => {
    let found = given;
    try {
      found = typeof given === 'string' ? given : UTF8.decode(given);
      const match = pattern.exec(found);
      const values = match && parts.map((part, at) => part.decode(match[at + 1]!));
      if (values && key(...values) === found) return values;
    } catch {
      // The key has invalid UTF-8, an invalid escape or a value out of range.
    }
    throw new NoriError('INVALID_ARGUMENT', 'The key has another format', { key: found });
  };

  return { key, range, parse } as unknown as KeyFormat<ValuesOf<Layout>>;
};
