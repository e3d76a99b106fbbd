import { type Clock, isTaken } from 'nori-io';
import type { Bytes } from '../base/bytes.js';
import { copyBytes } from '../base/bytes.js';
import type { Snapshot } from '../base/read-types.js';
import { TimeSlice } from '../base/time-slice.js';
import { checkedKey } from '../write/operations.js';
import type { Reader, VisibleEntry } from './reader.js';

/** Lookups of one call that may wait for the disk at once. More would only delay other callers in the read queue. */
const WAITING_MAX = 64;

type Values = (Uint8Array | undefined)[];

/**
 * See `Lsm.getMany`.
 * @param toStored encodes a key, and throws if the store is closed
 */
export const getMany = async (
  reader: Reader,
  clock: Clock,
  keys: readonly Bytes[],
  seq: number,
  toStored: (key: Bytes) => Uint8Array,
): Promise<Values> => {
  const values: Values = new Array(keys.length);
  const slice = new TimeSlice(clock);
  /** Oldest first. */
  const waiting: Promise<void>[] = [];
  let held: Snapshot | undefined;
  let kept: CopiedKeys | undefined;
  try {
    for (let i = 0; i < values.length; i++) {
      const found = reader.read(toStored(kept === undefined ? keys[i]! : kept.at(i)), seq);
      if (found instanceof Promise) waiting.push(storeLater(found, values, i));
      else values[i] = found?.value;
      const waitingMax = i === values.length - 1 ? 0 : WAITING_MAX - 1;
      const isSliceOver = slice.isOver();
      if (!isSliceOver && waiting.length <= waitingMax) continue;
      // Nothing can be overwritten or compacted until this function yields, so only then is a snapshot needed. That
      // also holds if the caller passed one, because they may close it as soon as their call has returned.
      held ??= reader.snapshot(seq);
      kept ??= new CopiedKeys(keys);
      while (waiting.length > waitingMax) await waiting.shift();
      if (isSliceOver) await slice.next();
    }
    // While this function yielded, other code may have transferred a buffer that these values share.
    for (let i = 0; kept !== undefined && i < values.length; i++) {
      if (values[i] && isTaken(values[i]!)) values[i] = reader.get(toStored(kept.at(i)), seq)?.value;
    }
    return values;
  } finally {
    held?.close();
  }
};

const storeLater = (found: Promise<VisibleEntry | undefined>, values: Values, index: number): Promise<void> => {
  const stored = found.then((entry) => {
    values[index] = entry?.value;
  });
  // It may fail before it is awaited, or after another lookup has failed the call.
  stored.catch(() => {});
  return stored;
};

/**
 * A copy of the keys of `getMany`, which the caller may modify or transfer once it yields. One buffer holds all of
 * them, so that copying thousands is fast.
 */
class CopiedKeys {
  readonly #given: readonly Bytes[];
  readonly #bytes: Uint8Array;
  /** End offset of each key. Strings are not copied. */
  readonly #ends: Float64Array;

  /** @throws LsmError `LSM_INVALID_ARGUMENT` */
  constructor(keys: readonly Bytes[]) {
    this.#given = keys.slice();
    this.#ends = new Float64Array(keys.length);
    let end = 0;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i]!;
      if (typeof key !== 'string') end += checkedKey(key).length;
      this.#ends[i] = end;
    }
    this.#bytes = new Uint8Array(end);
    for (let i = 0, at = 0; i < keys.length; at = this.#ends[i++]!) {
      const key = keys[i]!;
      if (typeof key !== 'string') copyBytes(key, 0, key.length, this.#bytes, at);
    }
  }

  at(index: number): Bytes {
    const given = this.#given[index]!;
    if (typeof given === 'string') return given;
    return this.#bytes.subarray(index === 0 ? 0 : this.#ends[index - 1], this.#ends[index]);
  }
}
