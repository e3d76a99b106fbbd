// JSON that keeps its meaning: large integers keep their digits, and a value whose content would be lost is refused.
// Ordinary values take only a quick check besides the runtime's own parser and serializer.
//
// Like invariants.ts, this is no entry point. The builds of the client and of nori-lsm each inline it.

/** A double holds every shorter integer. V8 searches much faster for 16 classes than for one with a quantifier. */
const LONG_DIGITS = /* @__PURE__ */ new RegExp('\\d'.repeat(16));
/** In valid JSON: a string, which is matched only to skip it, or a number. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\deE]*/g;
const LONG_INTEGER = /^-?\d{16,}$/;
/** A deeper value may be cyclic. */
const PLAIN_DEPTH_MAX = 64;
const DATE = Date.prototype;

type Container = Record<string, unknown>;

const isObject = (value: unknown): value is Container => typeof value === 'object' && value !== null;

const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** Whether this is an instance of a class that keeps all its content in `#private` fields. */
const isPrivate = (value: Container): boolean =>
  Object.keys(value).length === 0 && /this\.#/.test(`${value.constructor}`);

/** Like `JSON.parse`, but an integer is a bigint if a number would be written back with other digits. */
export const parseJson = (text: string): unknown => {
  const value: unknown = JSON.parse(text);
  if (!LONG_DIGITS.test(text)) return value;
  const quoted = text.replace(TOKEN, (token) =>
    LONG_INTEGER.test(token) && `${Number(token)}` !== token ? `"${token}"` : token,
  );
  if (quoted.length === text.length) return value;
  // The two results differ only where one has a rounded number and the other its digits. A reviver could see the
  // digits directly, but overflows the stack on a deeply nested value.
  const root = { value };
  const pairs: [Container, Container][] = [[root, { value: JSON.parse(quoted) }]];
  for (const [rounded, exact] of pairs) {
    for (const name of Object.keys(rounded)) {
      const child = rounded[name];
      if (isObject(child)) pairs.push([child, exact[name] as Container]);
      else if (child !== exact[name]) rounded[name] = BigInt(exact[name] as string);
    }
  }
  return root.value;
};

/** Whether `JSON.stringify` certainly gives the same text as {@link serialize}. */
const isPlain = (value: unknown, depth: number): boolean => {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null || value === undefined) return true;
  if (!isObject(value)) return Number.isFinite(value);
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === DATE) return value.toJSON === DATE.toJSON && !Number.isNaN(+value);
  if (depth > PLAIN_DEPTH_MAX || value.toJSON !== undefined) return false;
  if (Array.isArray(value)) {
    for (const each of value) if (!isPlain(each, depth + 1)) return false;
    return true;
  }
  if (prototype !== Object.prototype && ('then' in value || kindOf(value) !== 'Object' || isPrivate(value)))
    return false;
  for (const name in value) if (!isPlain(value[name], depth + 1)) return false;
  return true;
};

const refuse = (path: string, what: string): never => {
  throw new TypeError(`${path.length > 200 ? `…${path.slice(-200)}` : path} is ${what}`);
};

/** Follows `JSON.stringify`. Returns undefined for what that omits from an object. */
const serialize = (given: unknown, name: string, path: string, ancestors: Set<unknown>): string | undefined => {
  let value = given;
  // A `toJSON` on `BigInt.prototype` would turn an integer that was read into a string, or round it.
  if (
    (isObject(value) || typeof value === 'function') &&
    !(value instanceof BigInt) &&
    typeof (value as Container).toJSON === 'function'
  ) {
    value = (value as { toJSON(name: string): unknown }).toJSON(name);
    if (value === null && kindOf(given) === 'Date') refuse(path, 'an invalid Date');
  }
  const kind = kindOf(value);
  if (/^(Number|String|Boolean|BigInt)$/.test(kind)) value = (value as object).valueOf();
  if (typeof value === 'bigint') return `${value}`;
  if (typeof value === 'number' && !Number.isFinite(value)) refuse(path, `${value}`);
  if (typeof value === 'function' || typeof value === 'symbol') refuse(path, `a ${typeof value}`);
  if (!isObject(value) || (JSON as { isRawJSON?(value: unknown): boolean }).isRawJSON?.(value)) {
    return JSON.stringify(value);
  }
  if (typeof value.then === 'function') refuse(path, 'a Promise; await it');
  if (ancestors.has(value)) refuse(path, 'a circular reference');
  const parts: string[] = [];
  const isArray = Array.isArray(value);
  ancestors.add(value);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++)
      parts.push(serialize(value[i], `${i}`, `${path}[${i}]`, ancestors) ?? 'null');
  } else {
    // A class with a tag of its own is an ordinary record if it has fields. Built-in ones keep their content elsewhere.
    const isOpaque = /^(Map|Set|Error)$/.test(kind) || ArrayBuffer.isView(value);
    if (isOpaque || (kind !== 'Object' && Object.keys(value).length === 0)) refuse(path, `of type ${kind}; convert it`);
    if (isPrivate(value)) refuse(path, 'an object with only private fields; give it a toJSON');
    for (const field of Object.keys(value)) {
      const quoted = JSON.stringify(field);
      const step = /^[a-z_$][\w$]*$/i.test(field) ? `.${field}` : `[${quoted}]`;
      const text = serialize(value[field], field, path + step, ancestors);
      if (text !== undefined) parts.push(`${quoted}:${text}`);
    }
  }
  ancestors.delete(value);
  return isArray ? `[${parts.join()}]` : `{${parts.join()}}`;
};

/**
 * Like `JSON.stringify`, but writes a bigint as its digits.
 *
 * @throws TypeError with the path of a value that `JSON.stringify` would drop, or replace with `null` or `{}`. An
 * undefined property or element is no such value.
 */
export const stringifyJson = (value: unknown): string =>
  (isPlain(value, 0) ? JSON.stringify(value) : serialize(value, '', '$', new Set())) ?? refuse('$', 'undefined');
