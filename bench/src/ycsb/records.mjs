// The records of the `ycsb` table, and the checks of what a store returns. go/generator/records.go uses this format.
//
// Record number n has the ID `scramble(n)`, so loading in numeric order inserts in random key order. Its key is `user`
// and the ID in hexadecimal. Its value is the ID, an offset, and the bytes at that offset in a pool of random bytes, so
// a reader can verify any value without knowing which write produced it.

export const VALUE_BYTES = 1024;
const HEADER_BYTES = 8;
const BODY_BYTES = VALUE_BYTES - HEADER_BYTES;
/** Far larger than an SSTable block, so that the values of a block rarely overlap and it does not compress. */
const POOL_BYTES = 1 << 20;
const PREFIX = 'user';
const ID_DIGITS = 8;
const DIGITS = Buffer.from('0123456789abcdef');

/** A pseudorandom permutation of the 32-bit integers. Every step is invertible, so IDs never collide. */
export const scramble = (number) => {
  let bits = Math.imul(number + 1, 0x9e3779b1);
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
};

const pool = Buffer.from(Uint8Array.from({ length: POOL_BYTES + BODY_BYTES }, (_, at) => scramble(at) >>> 24).buffer);
const key = Buffer.from(PREFIX.padEnd(PREFIX.length + ID_DIGITS));
const value = Buffer.alloc(VALUE_BYTES);

/** The key of an ID, in a buffer that the next call overwrites. */
export const keyOf = (id) => {
  for (let at = 0; at < ID_DIGITS; at++) key[PREFIX.length + at] = DIGITS[(id >>> (28 - 4 * at)) & 15];
  return key;
};

/** A new value for an ID, in a buffer that the next call overwrites. */
export const newValue = (id) => {
  const offset = Math.floor(Math.random() * POOL_BYTES);
  value.writeUInt32BE(id, 0);
  value.writeUInt32BE(offset, 4);
  pool.copy(value, HEADER_BYTES, offset, offset + BODY_BYTES);
  return value;
};

const idOf = (bytes) => {
  let id = 0;
  for (let at = PREFIX.length; at < bytes.length; at++) id = id * 16 + (bytes[at] & 15) + 9 * (bytes[at] >> 6);
  return id;
};

const wordAt = (bytes, at) => ((bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3]) >>> 0;

/** The prefix of the error codes for reads that succeeded with a wrong result. */
export const WRONG = 'WRONG_';

const wrong = (what) => Object.assign(new Error(`verification failed: ${what}`), { code: `${WRONG}${what}` });

/** Throws unless `bytes` is a value that was written for `id`. */
export const verifyValue = (id, bytes) => {
  if (bytes === undefined) throw wrong('MISSING_KEY');
  const offset = wordAt(bytes, 4);
  const hasHeader = bytes.length === VALUE_BYTES && wordAt(bytes, 0) === id && offset < POOL_BYTES;
  if (!hasHeader || pool.compare(bytes, HEADER_BYTES, VALUE_BYTES, offset, offset + BODY_BYTES) !== 0) {
    throw wrong('VALUE');
  }
};

/** Throws unless a long scan has returned the key of `id`. Comparing each value would dominate the scan's cost. */
export const verifyEntry = (id, entry, keysOnly) => {
  if (idOf(entry.key) !== id) throw wrong('SCAN_GAP');
  if (!keysOnly && (entry.value.length !== VALUE_BYTES || wordAt(entry.value, 0) !== id)) throw wrong('VALUE');
};

export const verifyCount = (expected, count) => {
  if (count !== expected) throw wrong('SCAN_LENGTH');
};

/** The IDs of the first `count` records, in key order. */
export const sortedIds = (count) => new Uint32Array(count).map((_, number) => scramble(number)).sort();

/** The position of `id` in `ids`, which must contain it. */
export const rankOf = (ids, id) => {
  let low = 0;
  let high = ids.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ids[middle] < id) low = middle + 1;
    else high = middle;
  }
  return low;
};

/**
 * Throws unless `entries` are the `limit` records from `ids[rank]` on, in order and without gaps. Records that were
 * inserted after `ids` was computed may lie between them.
 */
export const verifyScan = (ids, rank, limit, entries) => {
  let next = rank;
  let previous = ids[rank] - 1;
  for (const entry of entries) {
    const id = idOf(entry.key);
    if (id <= previous) throw wrong('SCAN_ORDER');
    if (next < ids.length && id > ids[next]) throw wrong('SCAN_GAP');
    if (id === ids[next]) next++;
    verifyValue(id, entry.value);
    previous = id;
  }
  if (entries.length > limit || (entries.length < limit && next < ids.length)) throw wrong('SCAN_LENGTH');
};
