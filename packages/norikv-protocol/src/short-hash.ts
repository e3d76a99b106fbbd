// xxHash64 with seed 0 for inputs under 32 bytes: steps 1, 5, 6 and 7 of
// https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md. Both client and node hash the key of every operation,
// and keys are usually short. WebAssembly takes three times as long for those, mostly in call overhead.
//
// A 64-bit number is passed as two 32-bit halves, high first. Destructuring a pair would allocate.

/** The exclusive upper bound on the input length. */
export const SHORT_HASH_BYTES_END = 32;

const PRIME_1_HIGH = 0x9e3779b1 | 0;
const PRIME_1_LOW = 0x85ebca87 | 0;
const PRIME_2_HIGH = 0xc2b2ae3d | 0;
const PRIME_2_LOW = 0x27d4eb4f | 0;
const PRIME_3_HIGH = 0x165667b1 | 0;
const PRIME_3_LOW = 0x9e3779f9 | 0;
const PRIME_4_HIGH = 0x85ebca77 | 0;
const PRIME_4_LOW = 0xc2b2ae63 | 0;
const PRIME_5_HIGH = 0x27d4eb2f | 0;
const PRIME_5_LOW = 0x165667c5 | 0;

/** The accumulator is module state, because allocating a pair would cost as much as the arithmetic. */
let high = 0;
let low = 0;

/** The upper half of the last hash, signed. */
export const shortHashHigh = (): number => high;

/** Returns the lower half of the hash of `bytes`, signed; {@link shortHashHigh} has the other. */
export const shortHash = (bytes: Uint8Array): number => {
  const { length } = bytes;
  high = PRIME_5_HIGH;
  low = PRIME_5_LOW + length;
  let at = 0;
  for (; at + 8 <= length; at += 8) {
    const h = high;
    const l = low;
    multiply(word(bytes, at + 4), word(bytes, at), PRIME_2_HIGH, PRIME_2_LOW);
    multiply((high << 31) | (low >>> 1), (low << 31) | (high >>> 1), PRIME_1_HIGH, PRIME_1_LOW);
    mix(h, l, 27, PRIME_1_HIGH, PRIME_1_LOW);
    add(PRIME_4_HIGH, PRIME_4_LOW);
  }
  if (at + 4 <= length) {
    const h = high;
    const l = low;
    multiply(0, word(bytes, at), PRIME_1_HIGH, PRIME_1_LOW);
    mix(h, l, 23, PRIME_2_HIGH, PRIME_2_LOW);
    add(PRIME_3_HIGH, PRIME_3_LOW);
    at += 4;
  }
  for (; at < length; at++) {
    const h = high;
    const l = low;
    multiply(0, bytes[at]!, PRIME_5_HIGH, PRIME_5_LOW);
    mix(h, l, 11, PRIME_1_HIGH, PRIME_1_LOW);
  }
  multiply(high, low ^ (high >>> 1), PRIME_2_HIGH, PRIME_2_LOW);
  multiply(high ^ (high >>> 29), low ^ ((high << 3) | (low >>> 29)), PRIME_3_HIGH, PRIME_3_LOW);
  low ^= high;
  return low;
};

/** Reads a little-endian 32-bit word. */
const word = (bytes: Uint8Array, at: number): number =>
  bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);

/** Sets the accumulator to rotl(accumulator ^ (h, l), by) * prime. */
const mix = (h: number, l: number, by: number, primeHigh: number, primeLow: number): void => {
  const a = high ^ h;
  const b = low ^ l;
  multiply((a << by) | (b >>> (32 - by)), (b << by) | (a >>> (32 - by)), primeHigh, primeLow);
};

const add = (h: number, l: number): void => {
  low = (low + l) | 0;
  high = (high + h + (low >>> 0 < l >>> 0 ? 1 : 0)) | 0;
};

const multiply = (h: number, l: number, byHigh: number, byLow: number): void => {
  // The upper half of the product of the lower halves is built from 16-bit parts.
  const a = l & 0xffff;
  const b = l >>> 16;
  const c = byLow & 0xffff;
  const d = byLow >>> 16;
  const middle = b * c + ((a * c) >>> 16);
  const cross = a * d + (middle & 0xffff);
  const carry = b * d + (middle >>> 16) + (cross >>> 16);
  high = (Math.imul(h, byLow) + Math.imul(l, byHigh) + carry) | 0;
  low = Math.imul(l, byLow);
};
