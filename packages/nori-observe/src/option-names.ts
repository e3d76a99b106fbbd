// Finds the unknown names in an options object, and the known name that the caller may have meant.
//
// Like invariants.ts, this is no entry point. Each package's build inlines it.

/**
 * Marks a range that reads accept, but a delete must refuse. Its value is the reason. A key format sets it, and it
 * survives a spread.
 */
export const NOT_FOR_DELETE: unique symbol = /* @__PURE__ */ Symbol.for('norikv.notForDelete');

/** Rounds a duration up to whole milliseconds. Leaves an invalid one as it is, for the caller's check. */
export const wholeMs = <T>(ms: T): T => (typeof ms === 'number' && ms > 0 ? (Math.ceil(ms) as T) : ms);

/** A name in lower case and without punctuation. */
const plainName = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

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

/** `expectedVersion` resembles `ifVersion`, but `ttlMs` does not resemble `timeoutMs`, nor `limit` `lt`. */
const SHARE_MIN = 0.58;

/** The known name that resembles `name` most, if they share most of their letters. Case does not count. */
export const nearestName = (name: string, known: Iterable<string>, shareMin = SHARE_MIN): string | undefined => {
  const given = plainName(name.slice(0, NAME_LENGTH_MAX));
  let nearest: string | undefined;
  let highest = 0;
  for (const candidate of known) {
    const plain = plainName(candidate);
    const share = (2 * commonLength(given, plain)) / (given.length + plain.length);
    if (share < shareMin || share <= highest) continue;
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
