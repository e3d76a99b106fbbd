// The MessagePack library refuses to decode the keys `constructor` and `prototype`. Stored commands and snapshots may
// have them, and as own properties they are harmless. So the decoder reads each under an alias, which is renamed after.
import { Buffer } from 'node:buffer';
import type { DecoderOptions } from '@msgpack/msgpack';

const RESERVED: readonly string[] = ['constructor', 'prototype'];
/** Starts an alias. No key of a MessagePack map starts with it, because an extension carries such an object. */
const MARK = '\uFEFF';

/** The objects that an extension has decoded. Their keys are final. */
const finished = new WeakSet<object>();
let aliasCount = 0;

export const aliasingKeyDecoder: NonNullable<DecoderOptions['keyDecoder']> = {
  canBeCached: (length: number): boolean => RESERVED.some((key) => key.length === length),
  decode(bytes: Uint8Array, at: number, length: number): string {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset + at, length).toString();
    if (!RESERVED.includes(key)) return key;
    aliasCount++;
    return MARK + key;
  },
};

export function withFinalKeys<T extends object>(object: T): T {
  finished.add(object);
  return object;
}

function renamed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(renamed);
  if (typeof value !== 'object' || value === null) return value;
  if (Object.getPrototypeOf(value) !== Object.prototype || finished.has(value)) return value;
  const pairs = Object.entries(value).map(([key, child]) => [
    key.startsWith(MARK) ? key.slice(1) : key,
    renamed(child),
  ]);
  return withFinalKeys(Object.fromEntries(pairs));
}

/** Call it before a value is decoded. The result gives that value its true keys. */
export function keyRestorer(): (decoded: unknown) => unknown {
  const before = aliasCount;
  return (decoded) => (aliasCount === before ? decoded : renamed(decoded));
}
