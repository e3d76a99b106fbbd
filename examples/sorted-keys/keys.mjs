// Builds readable keys that sort like the values in them. NoriKV sorts keys by their UTF-8 bytes, so plain
// concatenation puts 10 before 9, -1 before -2, and 'Login2:' before 'Login:'.
//
// Each type of part below keeps the order of its values, and no encoded value is a prefix of another. Keys therefore
// sort by their first part, then by their second, and so on.

/**
 * @template T
 * @typedef {{ pattern: string, encode(value: T): string, decode(encoded: string): T }} Part
 */

/** @type {(holds: boolean, value: unknown, expected: string) => void} */
const check = (holds, value, expected) => {
  if (!holds) throw new TypeError(`A key part must be ${expected}, but is the ${typeof value} ${String(value)}`);
};

/** @type {(value: unknown) => boolean} A lone surrogate has no UTF-8 form. */
const isText = (value) => typeof value === 'string' && value.isWellFormed();

/** @type {(character: string) => string} */
const percentEncode = (character) => `%${character.charCodeAt(0).toString(16).padStart(2, '0').toUpperCase()}`;

/**
 * @type {Part<string>} Any text, in the order of its code points. It ends with '!', so the characters up to '%' are
 * escaped to sort above that. A '{' would begin a hash tag, so it shares an escape with its neighbour '|'.
 */
export const text = {
  pattern: '[^!]*!',
  encode(value) {
    check(isText(value), value, 'well-formed text');
    return `${value.replace(/[^&-\uffff]/g, percentEncode).replace(/[{|]/g, (found) => `|${percentEncode(found)}`)}!`;
  },
  decode: (encoded) => decodeURIComponent(encoded.slice(0, -1).replaceAll('|', '')),
};

/** @type {Part<string>} Text that is also the key's hash tag. Use it once, before the parts that you scan by. */
export const tag = {
  pattern: '\\{[^}]+\\}',
  encode(value) {
    check(isText(value) && value !== '', value, 'well-formed text that is not empty');
    return `{${value.replace(/[%{}]/g, percentEncode)}}`;
  },
  decode: (encoded) => decodeURIComponent(encoded.slice(1, -1)),
};

const TEN_TO_16 = 10n ** 16n;

/** @type {Part<number>} A safe integer, as 16 digits. A negative one is '-' and its distance from -10^16. */
export const integer = {
  pattern: '-?\\d{16}',
  encode(value) {
    check(Number.isSafeInteger(value), value, 'a safe integer');
    return value < 0 ? `-${String(TEN_TO_16 + BigInt(value)).padStart(16, '0')}` : String(value).padStart(16, '0');
  },
  decode: (encoded) => Number(encoded.startsWith('-') ? BigInt(encoded.slice(1)) - TEN_TO_16 : encoded),
};

const SIGN_BIT = 1n << 63n;
const ALL_BITS = (1n << 64n) - 1n;
const bits = new DataView(new ArrayBuffer(8));

/** @type {Part<number>} Any number but NaN, as its bits in hexadecimal. They sort once negative ones are inverted. */
export const float = {
  pattern: '[0-9a-f]{16}',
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

/** @type {Part<Date>} A time in ISO 8601 and UTC. JSON turns a Date into a string, so pass `new Date(value)`. */
export const date = {
  pattern: '.{24}',
  encode(value) {
    const year = value instanceof Date ? value.getUTCFullYear() : Number.NaN;
    check(year >= 0 && year <= 9999, value, 'a Date in the years 0 to 9999');
    return value.toISOString();
  },
  decode: (encoded) => new Date(encoded),
};

/**
 * Defines one kind of key from fixed names and types of parts, as in `keyFormat('shop', tag, 'order', date, integer)`.
 * @param {...(string | Part<any>)} layout
 */
export const keyFormat = (...layout) => {
  for (const name of layout) check(name?.encode !== undefined || /^[\w-]+$/.test(name ?? ''), name, 'a type or a word');
  const parts = layout.filter((each) => typeof each !== 'string');
  const pattern = new RegExp(`^${layout.map((each) => (each.pattern ? `(${each.pattern})` : each)).join(':')}$`);

  /** @type {(values: unknown[]) => string} The key up to the first part that has no value, with its separator. */
  const prefixOf = (values) => {
    let prefix = '';
    let used = 0;
    for (const each of layout) {
      if (typeof each === 'string') prefix += `${each}:`;
      else if (used < values.length) prefix += `${each.encode(values[used++])}:`;
      else break;
    }
    return prefix;
  };

  return {
    /** @type {(...values: unknown[]) => string} */
    key(...values) {
      if (values.length !== parts.length)
        throw new TypeError(`The key has ${parts.length} parts, not ${values.length}`);
      return prefixOf(values).slice(0, -1);
    },

    /**
     * Options for `scan`, `page` and `count`: the keys that begin with `values`, and whose next part is at least `from`
     * and at most `to`.
     * @param {unknown[]} values
     * @param {{ from?: unknown, to?: unknown }} [bounds]
     * @returns {{ prefix: string, gte?: string, lt?: string }}
     */
    range(values, { from, to } = {}) {
      if (!Array.isArray(values) || values.length >= parts.length) {
        throw new TypeError(`A range takes an array of fewer than ${parts.length} parts`);
      }
      const prefix = prefixOf(values);
      const next = parts[values.length];
      const range = { prefix };
      if (from !== undefined) range.gte = prefix + next.encode(from);
      // ';' follows ':', so this includes the keys that continue after `to`.
      if (to !== undefined) range.lt = `${prefix}${next.encode(to)};`;
      return range;
    },

    /** @type {(key: string) => any[]} The values of a key. Scan with `as`, so that keys are strings. */
    parse(key) {
      const match = pattern.exec(key);
      if (match === null) throw new TypeError(`The key ${key} has another format`);
      return parts.map((part, at) => part.decode(match[at + 1]));
    },
  };
};
