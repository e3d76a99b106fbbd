// Jest, node:vm contexts and Electron preload scripts have their own `Uint8Array`, so `instanceof` is not enough.
import types from 'node:util/types';

/** True if `value` is a Uint8Array or Buffer from any realm. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || types.isUint8Array(value);

/**
 * True if the array's buffer is detached, because it was transferred or enqueued in a byte stream. A detached array has
 * length 0, but its methods throw.
 */
export function isTaken(bytes: Uint8Array): boolean {
  if (bytes.length > 0) return false;
  try {
    bytes.at(0);
    return false;
  } catch {
    return true;
  }
}
