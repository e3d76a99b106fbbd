// Maps keys to shards ("xxh64-jump-v1"): xxHash64 with seed 0 of the hash tag or the whole key, then jump consistent
// hash (Lamping & Veach, "A Fast, Minimal Memory, Consistent Hash Algorithm") with the paper's order of operations. The
// 64-bit arithmetic uses 32-bit halves, because BigInt would cost more than the rest of routing a key. `vectors.json`
// has test vectors for implementations in other languages.
import { createXXHash64 } from 'hash-wasm';
import { SHORT_HASH_BYTES_END, shortHash, shortHashHigh } from './short-hash.js';

/** The name of this mapping, as reported in `ClusterView.key_hash`. */
export const KEY_HASH_NAME = 'xxh64-jump-v1';

const OPEN = 0x7b; // {
const CLOSE = 0x7d; // }

/**
 * Returns the part of a key that determines its shard: a view of the bytes between the first `{` and the next `}`, or
 * `key` itself if they are absent or empty. Keys with the same tag share a shard, so an atomic batch can span them.
 */
export const hashTagOf = (key: Uint8Array): Uint8Array => {
  const open = key.indexOf(OPEN);
  if (open < 0) return key;
  const close = key.indexOf(CLOSE, open + 1);
  return close > open + 1 ? key.subarray(open + 1, close) : key;
};

/**
 * Jump consistent hash of the 64-bit number `high * 2^32 + low` onto 0 … `buckets` - 1.
 *
 * @param high upper 32 bits, signed or unsigned
 * @param low lower 32 bits, signed or unsigned
 * @param buckets 1 to 2^31 - 1
 */
export const jumpHash = (high: number, low: number, buckets: number): number => {
  let hi = high | 0;
  let lo = low | 0;
  let bucket = -1;
  let next = 0;
  while (next < buckets) {
    bucket = next;
    // key = key * 0x27bb2ee687b0b0fd + 1, modulo 2^64. The carry out of the low product is built from 16-bit parts.
    const a = lo & 0xffff;
    const b = lo >>> 16;
    const aLow = a * 0xb0fd;
    const mid = b * 0xb0fd + (aLow >>> 16);
    const cross = a * 0x87b0 + (mid & 0xffff);
    const carry = b * 0x87b0 + (mid >>> 16) + (cross >>> 16);
    hi = (Math.imul(hi, 0x87b0b0fd) + Math.imul(lo, 0x27bb2ee6) + carry) | 0;
    lo = (Math.imul(lo, 0x87b0b0fd) + 1) | 0;
    if (lo === 0) hi = (hi + 1) | 0;
    next = Math.floor((bucket + 1) * (0x80000000 / ((hi >>> 1) + 1)));
  }
  return bucket;
};

/** Maps keys to shards. Synchronous; get one from {@link loadKeyHasher}. */
export interface KeyHasher {
  /** xxHash64 with seed 0 of all of `bytes`, ignoring hash tags. For tools and tests; hot paths use `shardOf`. */
  hash(bytes: Uint8Array): bigint;
  /** Shard of `key`, 0 … `shardCount` - 1, by its hash tag if it has one. */
  shardOf(key: Uint8Array, shardCount: number): number;
}

let loading: Promise<KeyHasher> | undefined;

/** Returns the process-wide key hasher, created on first use. Rejects if WebAssembly is not available. */
export const loadKeyHasher = (): Promise<KeyHasher> => {
  loading ??= createXXHash64().then((xxh64) => {
    const digest = (bytes: Uint8Array): Uint8Array => xxh64.init().update(bytes).digest('binary');
    return Object.freeze({
      hash: (bytes: Uint8Array): bigint => {
        const d = digest(bytes);
        return new DataView(d.buffer, d.byteOffset, 8).getBigUint64(0);
      },
      shardOf: (key: Uint8Array, shardCount: number): number => {
        const tag = hashTagOf(key);
        if (tag.length < SHORT_HASH_BYTES_END) {
          const low = shortHash(tag);
          return jumpHash(shortHashHigh(), low, shardCount);
        }
        const d = digest(tag);
        return jumpHash(
          (d[0]! << 24) | (d[1]! << 16) | (d[2]! << 8) | d[3]!,
          (d[4]! << 24) | (d[5]! << 16) | (d[6]! << 8) | d[7]!,
          shardCount,
        );
      },
    });
  });
  return loading;
};
