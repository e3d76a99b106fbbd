// abstract-level passes unknown options on to hooks and plugins, so NoriLevel ignores them. These are the exceptions: the
// arguments whose loss would overwrite, delete or reveal data.
import { invalid } from '../base/errors.js';
import { levelErrorOf } from './level-error.js';

type Options = Readonly<Record<string, unknown>>;
type Method = (...call: unknown[]) => unknown;
type Hooked = { readonly hooks: { readonly prewrite: { readonly noop: boolean } } };
type Encoded = { keyEncoding(encoding: never): { readonly commonName: string } };

const BOUNDS = ['gte', 'gt', 'lte', 'lt'] as const;
/** Another encoding, such as charwise, may give null and undefined a place in the order of keys. */
const BUILT_IN_ENCODINGS = ['utf8', 'json', 'buffer', 'view', 'hex', 'base64'];

const refusal = (problem: string): unknown => levelErrorOf(invalid(problem));

const refuseOption = (name: string, advice: string): never => {
  throw refusal(`NoriLevel has no option "${name}". ${advice}. Nothing was read or written.`);
};

export const checkOpen = (options: Options): void => {
  if ('encryptionKey' in options) refuseOption('encryptionKey', 'Pass encryptionKeys: [key]');
};

/** For the options of a write, or one of its operations. */
export const checkWrite = (options: object): void => {
  const { ifAbsent, ifVersion, ttl } = options as Options;
  if (ifAbsent || ifVersion !== undefined)
    refuseOption(ifAbsent ? 'ifAbsent' : 'ifVersion', 'For a conditional write, use db.lsm');
  if (ttl !== undefined) refuseOption('ttl', 'Pass ttlMs');
};

/** For an iterator or `clear`. */
export const checkPrefix = (options: unknown): void => {
  if ((options as Options | null | undefined)?.prefix !== undefined) refuseOption('prefix', 'Use a sublevel or bounds');
};

/** A promise, a `Map` or an array has no options, so it would select everything. */
const isObject = (options: unknown): options is Options =>
  Object.prototype.toString.call(options) === '[object Object]';

const isLimit = (limit: unknown): boolean => limit === Number.POSITIVE_INFINITY || Number.isInteger(limit);

/** abstract-level would encode an undefined bound as text, and take an invalid range or limit for none. */
export const checkClear = (db: Encoded, options: unknown): void => {
  if (options === undefined || options === null) return;
  if (!isObject(options)) throw refusal('Nothing was deleted: the range of clear must be an object');
  checkPrefix(options);
  for (const name of ['start', 'end']) if (options[name] !== undefined) refuseOption(name, 'Pass gte and lt');
  if (!isLimit(options.limit ?? -1)) throw refusal('Nothing was deleted: the limit of clear must be an integer');
  const unset = BOUNDS.find((name) => name in options && options[name] == null);
  if (unset && BUILT_IN_ENCODINGS.includes(db.keyEncoding(options.keyEncoding as never).commonName))
    throw refusal(`Nothing was deleted: the bound ${unset} is undefined or null. For none, omit it`);
};

/**
 * Only a batch's operations honour `sublevel`. Any other write would go to the parent.
 * @param db the receiver of a put or delete, which a prewrite hook turns into a batch
 */
export const writeRefusal = (options: unknown, db?: object): Promise<never> | undefined => {
  if ((options as Options | null | undefined)?.sublevel == null) return undefined;
  if ((db as Hooked | undefined)?.hooks.prewrite.noop === false) return undefined;
  return Promise.reject(refusal("Nothing was written: only a batch's operations take a sublevel. Write through it"));
};

/** A sublevel has normalized the range of a `clear` by the time it calls the database. */
export const guardSublevel = <Sublevel extends Encoded>(sublevel: Sublevel): Sublevel => {
  const { clear, sublevel: nested } = sublevel as unknown as Record<'clear' | 'sublevel', Method>;
  return Object.assign(sublevel, {
    clear: async (options: unknown) => {
      checkClear(sublevel, options);
      return clear.call(sublevel, options);
    },
    sublevel: (...call: unknown[]) => guardSublevel(nested.apply(sublevel, call) as Sublevel),
  });
};
