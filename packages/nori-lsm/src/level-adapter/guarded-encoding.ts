// Refuses the keys, values and bounds whose content the built-in encodings of abstract-level would lose.
import { AbstractLevel } from 'abstract-level';
import { checkJson } from 'nori-observe/json';
import { invalid } from '../base/errors.js';
import { levelErrorOf } from './level-error.js';

interface Encoding {
  readonly name: string;
  encode(data: unknown): unknown;
}

const refuse = (problem: string): never => {
  throw levelErrorOf(invalid(`Nothing was read or written: ${problem}`));
};

const requireJson = (data: unknown): void => {
  try {
    checkJson(data);
  } catch (error) {
    refuse(`a key, value or bound has no JSON form (${(error as Error).message})`);
  }
};

/** abstract-level's conformance suite requires an array of numbers to be stored as `1,2`. */
const losesStructure = (data: unknown): boolean =>
  Array.isArray(data) ? data.some((each) => typeof each !== 'number') : /\[object \w+\]/.test(String(data));

const guarded = (encoding: Encoding): Encoding => {
  const encode = (data: unknown): unknown => {
    // abstract-level has already refused such a key or value.
    if (data === undefined || data === null) refuse('a bound is undefined or null. For none, omit it');
    if (encoding.name === 'json') requireJson(data);
    else if (typeof data === 'object' && !ArrayBuffer.isView(data) && losesStructure(data))
      refuse(`the encoding ${encoding.name} cannot store an object or array. Use the encoding json`);
    return encoding.encode(data);
  };
  return Object.assign(Object.create(encoding), { encode });
};

/** By identity, because a custom encoding may have a built-in one's name. Only a database reveals the built-in ones. */
const GUARDED = new Map<unknown, Encoding>();
const probe: { keyEncoding(name: string): Encoding } = Reflect.construct(AbstractLevel, [
  { encodings: { buffer: true, utf8: true, view: true } },
]);
for (const name of ['utf8', 'json', 'buffer', 'view', 'hex', 'base64']) {
  GUARDED.set(probe.keyEncoding(name), guarded(probe.keyEncoding(name)));
}

/** Wraps the method `keyEncoding` or `valueEncoding`, from which abstract-level gets the encoding of every call. */
export const guardEncoding = (resolve: (encoding: never) => unknown) =>
  function (this: unknown, encoding?: unknown): unknown {
    const resolved = resolve.call(this, encoding as never);
    return GUARDED.get(resolved) ?? resolved;
  };
