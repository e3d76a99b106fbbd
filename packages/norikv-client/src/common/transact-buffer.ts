// The writes and conditions of one run of a `transact` function. clients/views.md has the rules.
import type { TxnCheckFields, TxnWriteFields } from 'norikv-protocol';
import { NoriError } from './errors.js';
import { binaryText } from './key-order.js';
import { bytesOfWrite, checkWriteBytes } from './txn-request.js';
import { invalidKey, keyDetail, toText } from './values.js';

type Increment = Extract<TxnWriteFields, { kind: 'increment' }>;

const SAFE_MAX = /* @__PURE__ */ BigInt(Number.MAX_SAFE_INTEGER);

const isInt64 = (value: bigint): boolean => BigInt.asIntN(64, value) === value;

/** The bounds that the caller has set. The safe integers, which bound every `number` by default, do not count. */
const boundsOf = ({ min, max }: Increment): (bigint | undefined)[] => [
  min === -SAFE_MAX ? undefined : min,
  max === SAFE_MAX ? undefined : max,
];

/** Merges two increments. The bounds of the first apply before the second amount is added, so they move by it. */
const sum = (first: Increment, second: Increment): Increment | undefined => {
  const [low, high] = boundsOf(first).map((bound) => (bound === undefined ? bound : bound + second.by));
  const min = low === undefined || (second.min ?? low) > low ? second.min : low;
  const max = high === undefined || (second.max ?? high) < high ? second.max : high;
  const by = first.by + second.by;
  const isValid = [by, min ?? 0n, max ?? 0n].every(isInt64);
  const isEmpty = min !== undefined && max !== undefined && min > max;
  return isValid && !isEmpty ? { ...first, by, min, max } : undefined;
};

/** Returns the write that has the effect of both, if there is one. */
const merge = (first: TxnWriteFields, second: TxnWriteFields): TxnWriteFields | undefined => {
  if (second.kind === 'increment') return first.kind === 'increment' ? sum(first, second) : undefined;
  if (first.kind === 'increment' && boundsOf(first).some((bound) => bound !== undefined)) return undefined;
  if (second.kind === 'touch') {
    if (first.kind === 'put') return { ...first, ttlMs: second.ttlMs, keepTtl: false, expiresAtMs: undefined };
    return first.kind === 'touch' ? second : undefined;
  }
  if (second.kind === 'delete' || !second.keepTtl) return second;
  if (first.kind === 'put') return { ...first, value: second.value };
  return first.kind === 'touch' ? { ...second, ttlMs: first.ttlMs, keepTtl: false } : undefined;
};

const needsKey = (write: TxnWriteFields): boolean =>
  write.kind === 'touch' || (write.kind === 'put' && write.keepTtl === true);

/** The value after an increment as a node computes it, or the error. `stored` is undefined for an absent key. */
export const incremented = (
  stored: Uint8Array | undefined,
  { key, by, min, max }: Increment,
): Uint8Array | NoriError => {
  const text = stored ? (toText(stored) ?? '') : '0';
  if (!/^-?\d{1,20}$/.test(text) || !isInt64(BigInt(text))) {
    return new NoriError('NOT_A_NUMBER', 'The incremented key does not hold a 64-bit integer', keyDetail(key));
  }
  const value = BigInt(text) + by;
  if (isInt64(value) && value >= (min ?? value) && value <= (max ?? value)) return new TextEncoder().encode(`${value}`);
  return new NoriError('OUT_OF_RANGE', 'The increment would leave its bounds', keyDetail(key));
};

/**
 * A commit has one write per key, and the nodes judge its checks by the state before all writes. A function that is
 * composed of helpers expects each step to follow the earlier ones. So the buffer merges the writes of a key, and
 * itself judges the checks and increments that depend on them.
 */
export class TransactBuffer {
  /** By {@link binaryText} of the key, like the other map here. */
  readonly writes = new Map<string, TxnWriteFields>();
  /** The function's conditions on the stored state. */
  readonly checks: TxnCheckFields[] = [];
  /** The first check or increment that has failed against the function's own writes. */
  rejection: NoriError | undefined;
  /** For each checked key: whether it was put, deleted or incremented after its latest check. */
  #isWrittenSinceCheck: Map<string, boolean> | undefined;
  #bytes = 0;

  check(check: TxnCheckFields): void {
    const id = binaryText(check.key);
    const kind = this.writes.get(id)?.kind ?? 'touch';
    const followsOwnWrite = this.#isWrittenSinceCheck?.get(id);
    (this.#isWrittenSinceCheck ??= new Map()).set(id, false);
    if (!followsOwnWrite) {
      this.#require(check);
    } else if (check.kind !== (kind === 'delete' ? 'absent' : 'present')) {
      this.rejection ??= new NoriError(
        check.kind === 'absent' ? 'ALREADY_EXISTS' : 'VERSION_MISMATCH',
        `The check does not hold after the transaction's own ${kind}`,
        keyDetail(check.key),
      );
    }
  }

  /** @throws NoriError `INVALID_ARGUMENT` if the write cannot follow the key's earlier one, or exceeds the limit */
  write(write: TxnWriteFields): void {
    const { key, kind } = write;
    const id = binaryText(key);
    const earlier = this.writes.get(id);
    const merged = earlier === undefined ? write : this.#merge(earlier, write);
    if (merged === undefined) {
      const what = `The ${kind} of a key cannot follow its ${earlier!.kind} in one transaction`;
      throw invalidKey(`${what}. Read first, and then put the result`, key);
    }
    this.writes.set(id, merged);
    // The write stays, so that the commit fails too if the function catches the error.
    this.#bytes += bytesOfWrite(merged) - (earlier ? bytesOfWrite(earlier) : 0);
    checkWriteBytes(this.#bytes);
    // The write that replaces a touch or a put with keepTtl must fail for an absent key too.
    if (earlier !== undefined && needsKey(earlier) && !needsKey(merged)) this.#require({ kind: 'present', key });
    if (kind === 'touch') return;
    if (this.#isWrittenSinceCheck?.has(id)) this.#isWrittenSinceCheck.set(id, true);
  }

  /** The call reports the first condition that fails. */
  #require(check: TxnCheckFields): void {
    if (this.rejection === undefined) this.checks.push(check);
  }

  #merge(first: TxnWriteFields, second: TxnWriteFields): TxnWriteFields | undefined {
    if (first.kind === 'delete' && second.kind === 'put' && second.keepTtl) {
      this.rejection ??= new NoriError(
        'VERSION_MISMATCH',
        'A put with keepTtl follows the delete of its key',
        keyDetail(first.key),
      );
      return first;
    }
    if (second.kind !== 'increment' || first.kind === 'increment' || first.kind === 'touch')
      return merge(first, second);
    const isPut = first.kind === 'put';
    const value = incremented(isPut ? first.value : undefined, second);
    if (!(value instanceof NoriError))
      return { ...(isPut ? first : { key: first.key, ttlMs: second.ttlMs }), kind: 'put', value };
    this.rejection ??= value;
    return first;
  }
}
