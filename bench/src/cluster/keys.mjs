// Keys and values of the Node.js load generator.
import { randomFillSync } from 'node:crypto';
import { loadKeyHasher, SHARD_COUNT_DEFAULT } from 'norikv-protocol';

const GROUPS = 24;

/** Key number `index`. */
export const keyAt = (index) => `bench:${String(index).padStart(12, '0')}`;

/** Returns `count` incompressible values. */
export const valuesOf = (count, bytes) => Array.from({ length: count }, () => randomFillSync(Buffer.alloc(bytes)));

/** @type {() => Promise<string[]>} One key for each of 24 Raft groups, which hold even ranges of shards. */
export const keysOfAllGroups = async () => {
  const hasher = await loadKeyHasher();
  const found = new Map();
  for (let index = 0; found.size < GROUPS; index++) {
    const shard = hasher.shardOf(Buffer.from(`bench:${index}`), SHARD_COUNT_DEFAULT);
    found.set(Math.floor((shard * GROUPS) / SHARD_COUNT_DEFAULT), `bench:${index}`);
  }
  return [...found.values()];
};
