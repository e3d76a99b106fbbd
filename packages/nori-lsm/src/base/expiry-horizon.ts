import { keyCodecOf, keyspaceOf } from './key-codec.js';
import type { ExpiryHorizon } from './task.js';

/** True if an entry expired at or before the horizon of its stored key, which is `length` bytes at `start`. */
export const isPastHorizon = (
  bytes: Uint8Array,
  start: number,
  length: number,
  expiresAtMs: number,
  horizon: ExpiryHorizon,
  hasMappedKeys: boolean,
): boolean => {
  if (typeof horizon === 'number') return expiresAtMs <= horizon;
  if (hasMappedKeys && bytes[start] === 0xff && length > 1) {
    // Horizons are indexed by the prefix of the caller's key, not of the stored key.
    const key = keyCodecOf(keyspaceOf(bytes, start, length)).toKey(bytes.subarray(start, start + length), length);
    return isPastHorizon(key, 0, key.length, expiresAtMs, horizon, false);
  }
  if (length < 2) return false;
  const prefix = (bytes[start]! << 8) | bytes[start + 1]!;
  return prefix < horizon.length && expiresAtMs <= horizon[prefix]!;
};
