// The outcome of a command as 32 bits, by which a member compares it with its peers and with its own earlier run
// (docs/formats/raft-node.md). Members of all versions must compute the same bits.
import { types } from 'node:util';
import { crc32c } from 'nori-io';
import { isBytes } from '../../realms.js';

const RESULT_BITS = 21;
const RESULT_MASK = 2 ** RESULT_BITS - 1;
const ENTRY_TAGS = 2 ** (32 - RESULT_BITS) - 1;
export const REJECTED = 1;
/** Accepted, with a result that is not compared. */
export const ACCEPTED = 2;
/** Limits of what is hashed of one result, so that returning a large value costs no more than a small one. */
const VALUES_MAX = 64;
const CHARACTERS_MAX = 128;
const BYTES_MAX = 1024;
const KEYS_MAX = 256;

/** `command`: the members have applied different entries. `rejection`: only one has rejected the command. */
export type Difference = 'command' | 'rejection' | 'result';

export function mix(hash: number, value: number): number {
  const mixed = Math.imul(hash ^ value, 0x9e3779b1);
  return (Math.imul(mixed ^ (mixed >>> 15), 0x85ebca6b) + 1) >>> 0;
}

/** The high bits of the outcomes of an entry's commands. Add {@link REJECTED}, {@link ACCEPTED} or a {@link hashResult}. */
export const entryTagOf = (entryChecksum: number): number => ((entryChecksum % ENTRY_TAGS) + 1) << RESULT_BITS;

export function differenceOf(a: number, b: number): Difference | undefined {
  if (a === b || a === 0 || b === 0) return undefined;
  if (a >>> RESULT_BITS !== b >>> RESULT_BITS) return 'command';
  const lower = Math.min(a & RESULT_MASK, b & RESULT_MASK);
  if (lower === ACCEPTED) return undefined;
  return lower === REJECTED ? 'rejection' : 'result';
}

export const wasRejected = (outcome: number): boolean => (outcome & RESULT_MASK) === REJECTED;

/** Listing the keys of an object takes time for all of them, so these are not listed again. */
const wideObjects = new WeakSet<object>();
const float = new DataView(new ArrayBuffer(8));
let valuesLeft = 0;
let isComparable = true;

const resultBits = (hash: number): number => Math.max(ACCEPTED + 1, hash >>> (32 - RESULT_BITS));

export function hashResult(result: unknown): number {
  if (typeof result !== 'object') return resultBits(hashScalar(0, result));
  valuesLeft = VALUES_MAX;
  isComparable = true;
  try {
    const hash = hashValue(0, result);
    return isComparable ? resultBits(hash) : ACCEPTED;
  } catch {
    // A getter has thrown.
    return ACCEPTED;
  }
}

/** Hashes a value that has no fields or elements. */
export function hashScalar(hash: number, value: unknown): number {
  if (value === undefined) return mix(hash, -2);
  if (typeof value === 'number') {
    if (value === (value | 0)) return mix(hash, value);
    float.setFloat64(0, Number.isNaN(value) ? 0.1 : value);
    return mix(mix(hash, float.getUint32(0)), float.getUint32(4));
  }
  if (isBytes(value)) return mix(mix(hash, value.length), crc32c(value, 0, Math.min(value.length, BYTES_MAX)));
  if (types.isDate(value)) return hashScalar(mix(hash, 1), value.getTime());
  const text = typeof value === 'function' ? '' : String(value);
  const step = Math.ceil(text.length / CHARACTERS_MAX);
  let result = mix(hash, typeof value === 'string' ? text.length : -1);
  for (let at = text.length - 1; at >= 0; at -= step) result = mix(result, text.charCodeAt(at));
  return result;
}

function hashValue(hash: number, value: unknown): number {
  valuesLeft--;
  if (typeof value !== 'object' || value === null || isBytes(value)) return hashScalar(hash, value);
  if (Array.isArray(value)) return hashElements(mix(hash, value.length), value);
  if (types.isMap(value) || types.isSet(value)) return hashElements(mix(hash, ~value.size), value);
  if (types.isDate(value)) return hashScalar(hash, value);
  const keys = wideObjects.has(value) || ArrayBuffer.isView(value) ? undefined : Object.keys(value);
  if (keys === undefined || keys.length > KEYS_MAX) {
    wideObjects.add(value);
    isComparable = false;
    return hash;
  }
  let result = mix(hash, keys.length);
  for (const key of keys) {
    if (valuesLeft <= 0) break;
    result = hashValue(hashScalar(result, key), (value as Record<string, unknown>)[key]);
  }
  return result;
}

function hashElements(hash: number, elements: Iterable<unknown>): number {
  let result = hash;
  for (const element of elements) {
    if (valuesLeft <= 0) break;
    result = hashValue(result, element);
  }
  return result;
}
