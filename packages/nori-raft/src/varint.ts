// Unsigned LEB128 varints below 2^53, without BigInt. Each format has its own reader, which reports its own errors.
import { RaftError } from './errors.js';

/** @throws RaftError RAFT_MISUSE unless `value` is an integer from 0 to 2^53 - 1 */
export function varintSize(value: number): number {
  // Fast path: most numbers are small.
  const small = value >>> 0;
  if (small === value && small < 0x1000_0000) return small < 0x80 ? 1 : small < 0x4000 ? 2 : small < 0x20_0000 ? 3 : 4;
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RaftError('RAFT_MISUSE', `A frame cannot hold the number ${value}.`);
  }
  if (value < 2 ** 35) return 5;
  if (value < 2 ** 42) return 6;
  return value < 2 ** 49 ? 7 : 8;
}

/** Returns the offset after the varint. `value` is validated by {@link varintSize}, not here. */
export function writeVarint(target: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  // Shifts work on 32 bits only.
  while (rest >= 0x8000_0000) {
    target[at++] = (rest % 0x80) + 0x80;
    rest = Math.floor(rest / 0x80);
  }
  while (rest >= 0x80) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[at++] = rest;
  return at;
}
