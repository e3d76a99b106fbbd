// Generates the operations of a run. Values, and keys if there are few enough, are encoded in advance to keep the
// generator cheap.
import type { BenchPlan, OperationName } from './plan.js';
import { FastRandom, ZipfRanks } from './random.js';

const KEY_DIGITS = 12;
const PREPARED_KEYS_MAX = 262_144;
/** Small values need many, or a block of a table would hold repeats, which compress. */
const VALUE_POOL = { count: 64, bytes: 1024 * 1024, countMax: 4096 };
const DIGIT_ZERO = 48;
/** Spreads Zipf ranks over the keys. This prime is coprime to every allowed key count. */
const RANK_SPREAD = 2_147_483_647;
const HALF = 2 ** 15;

/** Maps ranks to keys one to one. The product is computed in two parts to stay below 2^53. */
export const keyOfRank = (rank: number, keys: number): number =>
  (((Math.floor(rank / HALF) * RANK_SPREAD) % keys) * HALF + (rank % HALF) * RANK_SPREAD) % keys;

/** An endless, deterministic sequence of operations for one plan and seed. */
export class Workload {
  readonly #plan: BenchPlan;
  readonly #random: FastRandom;
  readonly #zipf: ZipfRanks | undefined;
  readonly #prefix: Uint8Array;
  readonly #keys: Uint8Array[] = [];
  readonly #values: Uint8Array[] = [];
  #sequence = 0;
  #valueSequence = 0;

  constructor(plan: BenchPlan) {
    this.#plan = plan;
    this.#random = new FastRandom(plan.seed);
    this.#zipf = plan.distribution === 'zipf' ? new ZipfRanks(plan.keys, this.#random) : undefined;
    this.#prefix = new TextEncoder().encode(plan.keyPrefix);
    if (plan.keys <= PREPARED_KEYS_MAX) {
      for (let index = 0; index < plan.keys; index++) this.#keys.push(this.#encodeKey(index));
    }
    const values = Math.min(VALUE_POOL.countMax, Math.max(VALUE_POOL.count, VALUE_POOL.bytes / plan.valueBytes));
    for (let at = 0; at < values; at++) this.#values.push(this.#random.fill(new Uint8Array(plan.valueBytes)));
  }

  nextOperation(): OperationName {
    const { put } = this.#plan.mix;
    return put === 1 || (put > 0 && this.#random.next() < put) ? 'put' : 'get';
  }

  nextKey(): Uint8Array {
    return this.keyAt(this.#nextIndex());
  }

  nextValue(): Uint8Array {
    return this.#values[this.#valueSequence++ % this.#values.length] as Uint8Array;
  }

  /** Key number `index`: the prefix and 12 digits. */
  keyAt(index: number): Uint8Array {
    return this.#keys[index] ?? this.#encodeKey(index);
  }

  #nextIndex(): number {
    const { distribution, keys } = this.#plan;
    if (distribution === 'uniform') return this.#random.int(keys);
    if (this.#zipf !== undefined) return keyOfRank(this.#zipf.next(), keys);
    return this.#sequence++ % keys;
  }

  #encodeKey(index: number): Uint8Array {
    const key = new Uint8Array(this.#prefix.length + KEY_DIGITS);
    key.set(this.#prefix);
    let rest = index;
    for (let at = key.length - 1; at >= this.#prefix.length; at--) {
      key[at] = DIGIT_ZERO + (rest % 10);
      rest = Math.floor(rest / 10);
    }
    return key;
  }
}
