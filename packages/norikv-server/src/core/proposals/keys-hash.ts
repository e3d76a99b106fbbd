// Hashes the keys of a request. A cryptographic hash would cost more than applying the request. This one evaluates a
// polynomial at two secret points instead, so a client cannot choose keys that collide.
import { withPresenceChecks } from '../../domain/kv/keep-ttl.js';
import type { WriteOperation } from '../../domain/kv/operation.js';
import { isCheckedDelete, type Txn } from '../../domain/kv/txn.js';

/** The greatest prime below 2^26, so that the product of two residues is an exact number. */
export const HASH_PRIME = 67_108_859;

/** Two random integers below {@link HASH_PRIME}. */
export type HashSecret = readonly [number, number];

export interface KeyedRequest {
  readonly operations?: readonly WriteOperation[];
  readonly txn?: Txn | undefined;
}

const append = (hash: number, point: number, term: number): number => {
  const sum = hash * point + term;
  // `%` is several times slower beyond 32 bits.
  return sum - Math.floor(sum / HASH_PRIME) * HASH_PRIME;
};

const appendKey = (before: number, point: number, key: Uint8Array): number => {
  const { length } = key;
  let hash = append(before, point, length);
  let at = 0;
  for (; at + 2 < length; at += 3) hash = append(hash, point, (key[at]! << 16) | (key[at + 1]! << 8) | key[at + 2]!);
  for (; at < length; at++) hash = append(hash, point, key[at]!);
  return hash;
};

/** Each list begins with its length, so different requests give different polynomials. */
const evaluate = ({ operations, txn }: KeyedRequest, point: number): number => {
  const writes = txn?.writes ?? operations!;
  let hash = append(1, point, writes.length);
  for (const { key } of writes) hash = appendKey(hash, point, key);
  if (txn === undefined) return hash;
  // A request and its logged form must have the same hash.
  const { checks } = withPresenceChecks(txn);
  hash = append(hash, point, checks.length);
  for (let at = 0; at < checks.length; at++) {
    // No key is empty, so a length of 0 can stand for the key of the write.
    const isOfWrite = at < writes.length && isCheckedDelete(txn, at);
    hash = isOfWrite ? append(hash, point, 0) : appendKey(hash, point, checks[at]!.key);
  }
  hash = append(hash, point, txn.reads.length);
  for (const key of txn.reads) hash = appendKey(hash, point, key);
  return hash;
};

/** Depends on which keys a request writes, checks and reads, in their order, and on nothing else. */
export const hashOfKeys = (request: KeyedRequest, secret: HashSecret): number =>
  evaluate(request, secret[0]) * HASH_PRIME + evaluate(request, secret[1]);
