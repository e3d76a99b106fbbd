import { mustHold } from 'nori-observe/invariants';
import type { GroupId } from '../cluster/groups.js';
import type { ByteReader } from '../codec/byte-reader.js';
import { keyText } from '../codec/byte-text.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../codec/lists.js';
import { decodeTag } from '../kv/txn-codec.js';
import type { Version } from '../kv/version.js';
import { type Change, decodeChange, encodeChange } from '../watch/change.js';
import { keyBytes } from '../watch/key-ranges.js';
import {
  type AttemptId,
  type AttemptName,
  decodeAttempt,
  decodePosition,
  encodeAttempt,
  encodePosition,
  nameOf,
  type PreparePosition,
} from './step.js';

/** For a group's prepared parts, and again for its commit records. Replicas must refuse alike: never change it. */
export const TXN_STATE_BYTES_MAX = 4 * 1024 * 1024;
/** What a part or a record counts as, and each key, write or participant in it. */
const ITEM_BYTES = 128;

/** A part that waits for the decision of its home. Its term and index are those of the prepare's entry. */
export interface PreparedPart extends Version {
  readonly attempt: AttemptId;
  /** The group's time at the prepare, at which the keys were evaluated. */
  readonly timeMs: number;
  /** The locked keys, as `keyText`, each once. */
  readonly keys: readonly string[];
  /** The keys whose locks are shared, each with its expiry. 0: the key has none, or was absent. */
  readonly shared?: ReadonlyMap<string, number> | undefined;
  /** What a commit stores. A touch has the key's value here. */
  readonly writes: readonly Change[];
}

/** The proof that an attempt has committed. */
export interface CommitRecord {
  readonly attempt: AttemptId;
  /** The prepares with writes. */
  readonly prepares: readonly PreparePosition[];
  /** Only if the decision has the participants' changes. The resolves repeat it. */
  readonly decisionIndex?: number | undefined;
}

export const partBytes = ({ keys, writes }: PreparedPart): number => {
  let bytes = ITEM_BYTES;
  for (const key of keys) bytes += ITEM_BYTES + key.length;
  for (const { value } of writes) bytes += ITEM_BYTES + value.length;
  return bytes;
};

export const recordBytes = ({ prepares }: CommitRecord): number => ITEM_BYTES * (1 + prepares.length);

/**
 * One group's state of the transactions over several groups: the parts that it has prepared, with their locks, and the
 * commit records of which it is the home. It is part of the applied state, so only applying entries changes it.
 *
 * A key has one exclusive lock, or any number of shared ones. A shared lock keeps only writers away, until the group's
 * time reaches the key's expiry. From then on it counts as exclusive: its lockers have seen the key, so no request may
 * find it absent yet, and no further locker may prolong its life.
 */
export class TxnTable {
  /** By the attempt's name, oldest first. */
  readonly #parts = new Map<AttemptName, PreparedPart>();
  readonly #locks = new Map<string, PreparedPart>();
  readonly #records = new Map<AttemptName, CommitRecord>();
  readonly #sharers = new Map<string, Set<PreparedPart>>();
  /** No shared lock becomes exclusive before this time. */
  #nextExpiryMs = Number.POSITIVE_INFINITY;
  #partBytes = 0;
  #recordBytes = 0;

  get parts(): ReadonlyMap<AttemptName, PreparedPart> {
    return this.#parts;
  }

  /** The locker of each exclusive lock, by `keyText`. For an expired key with shared locks, it is the oldest. */
  get locks(): ReadonlyMap<string, PreparedPart> {
    return this.#locks;
  }

  /** The lockers of each key with shared locks, oldest first. */
  get sharers(): ReadonlyMap<string, ReadonlySet<PreparedPart>> {
    return this.#sharers;
  }

  get records(): ReadonlyMap<AttemptName, CommitRecord> {
    return this.#records;
  }

  get partBytes(): number {
    return this.#partBytes;
  }

  get recordBytes(): number {
    return this.#recordBytes;
  }

  get hasLocks(): boolean {
    return this.#partBytes > 0;
  }

  get isEmpty(): boolean {
    return this.#partBytes === 0 && this.#recordBytes === 0;
  }

  get oldest(): PreparedPart | undefined {
    return this.#parts.values().next().value;
  }

  /** Whether the key can be neither read nor written. */
  isLocked(key: Uint8Array): boolean {
    return this.#partBytes > 0 && this.#locks.has(keyText(key));
  }

  /** Whether the key has shared locks, so that it cannot be written. */
  isShared(key: Uint8Array): boolean {
    return this.#sharers.size > 0 && this.#sharers.has(keyText(key));
  }

  /** The oldest part that has any lock on a key. */
  lockerOf(key: string): PreparedPart | undefined {
    return this.#locks.get(key) ?? this.#sharers.get(key)?.values().next().value;
  }

  /** Whether a later time would make a shared lock exclusive. */
  get sharesExpiringKey(): boolean {
    return this.#sharers.keys().some((key) => !this.#locks.has(key) && Number.isFinite(this.#expiryOf(key)));
  }

  /** Makes the shared locks of the keys exclusive that have expired by the group's time. The encoding is unaffected. */
  advanceTo(timeMs: number): void {
    globalThis.NORI_CHECKS && mustPrecedeExpiries(this, this.#nextExpiryMs);
    if (timeMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = Number.POSITIVE_INFINITY;
    for (const key of this.#sharers.keys()) {
      const expiresAtMs = this.#expiryOf(key);
      if (expiresAtMs <= timeMs) this.#locks.set(key, this.lockerOf(key)!);
      else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAtMs);
    }
  }

  /** All lockers of a key have seen the same value and expiry. */
  #expiryOf(key: string): number {
    return this.lockerOf(key)!.shared?.get(key) || Number.POSITIVE_INFINITY;
  }

  /** On the home: whether the part that `group` has prepared at `index` must be applied. */
  hasCommitted(attempt: AttemptId, group: GroupId, index: number): boolean {
    const prepares = this.#records.get(nameOf(attempt))?.prepares ?? [];
    return prepares.some((prepare) => prepare.group === group && prepare.index === index);
  }

  /** A copy with only the commit records. */
  withoutParts(): TxnTable {
    const table = new TxnTable();
    for (const record of this.#records.values()) table.addRecord(record);
    return table;
  }

  addPart(part: PreparedPart): void {
    globalThis.NORI_CHECKS && mustBeLockable(this, part);
    this.#insertPart(part);
  }

  #insertPart(part: PreparedPart): void {
    this.#parts.set(nameOf(part.attempt), part);
    for (const key of part.keys) {
      const expiresAtMs = part.shared?.get(key);
      if (expiresAtMs === undefined) this.#locks.set(key, part);
      else this.#sharers.set(key, (this.#sharers.get(key) ?? new Set<PreparedPart>()).add(part));
      if (expiresAtMs) this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAtMs);
    }
    this.#partBytes += partBytes(part);
  }

  removePart(part: PreparedPart): void {
    globalThis.NORI_CHECKS && mustHaveItsLocks(this, part);
    this.#parts.delete(nameOf(part.attempt));
    for (const key of part.keys) {
      const wasExclusive = this.#locks.delete(key);
      const sharers = this.#sharers.get(key);
      if (sharers === undefined) continue;
      sharers.delete(part);
      if (sharers.size === 0) this.#sharers.delete(key);
      else if (wasExclusive) this.#locks.set(key, this.lockerOf(key)!);
    }
    this.#partBytes -= partBytes(part);
    globalThis.NORI_CHECKS && mustLeaveNothing(this);
  }

  addRecord(record: CommitRecord): void {
    globalThis.NORI_CHECKS && mustHold('an attempt commits once', !this.#records.has(nameOf(record.attempt)));
    this.#insertRecord(record);
  }

  #insertRecord(record: CommitRecord): void {
    this.#records.set(nameOf(record.attempt), record);
    this.#recordBytes += recordBytes(record);
  }

  forget(attempt: AttemptId): void {
    const name = nameOf(attempt);
    const record = this.#records.get(name);
    if (record === undefined) return;
    this.#records.delete(name);
    this.#recordBytes -= recordBytes(record);
    globalThis.NORI_CHECKS && mustLeaveNothing(this);
  }

  /** Appends the table, as part of the group's applied state (docs/formats/applied-state.md). */
  encode(to: ByteWriter, withDecisions = false): void {
    encodeList([...this.#parts.values()], to, this.#sharers.size > 0 ? encodeSharingPart : encodePart);
    encodeList([...this.#records.values()], to, withDecisions ? encodeIndexedRecord : encodeRecord);
  }

  /** @throws RangeError if the bytes are not what {@link TxnTable.encode} writes */
  static decode(from: ByteReader, hasSharedLocks: boolean, withDecisions = false): TxnTable {
    const table = new TxnTable();
    for (const part of decodeList(from, hasSharedLocks ? decodeSharingPart : decodePart)) table.#insertPart(part);
    for (const record of decodeList(from, withDecisions ? decodeIndexedRecord : decodeRecord))
      table.#insertRecord(record);
    return table;
  }
}

const mustBeLockable = (table: TxnTable, { attempt, keys, shared, index }: PreparedPart): void => {
  mustHold('an attempt has one part in a group', !table.parts.has(nameOf(attempt)), index);
  for (const key of keys) {
    const locker = table.lockerOf(key);
    if (locker === undefined) continue;
    const canShare = !table.locks.has(key) && shared?.has(key) === true;
    mustHold('only shared locks coexist', canShare, locker.index, index);
    mustHold('lockers see one expiry', shared!.get(key) === locker.shared!.get(key), locker.index, index);
  }
};

const mustHaveItsLocks = ({ parts, locks, sharers }: TxnTable, part: PreparedPart): void => {
  const isLocker = (key: string): boolean => sharers.get(key)?.has(part) ?? locks.get(key) === part;
  const isIntact = parts.get(nameOf(part.attempt)) === part && part.keys.every(isLocker);
  mustHold('a part keeps its locks until its resolve', isIntact, part.index);
};

const mustPrecedeExpiries = (table: TxnTable, nextExpiryMs: number): void => {
  for (const key of table.sharers.keys()) {
    const expiresAtMs = table.locks.has(key) ? 0 : table.lockerOf(key)!.shared!.get(key)!;
    mustHold('no expiry is passed over', expiresAtMs === 0 || nextExpiryMs <= expiresAtMs, nextExpiryMs, expiresAtMs);
  }
};

const mustLeaveNothing = ({ parts, locks, sharers, records, partBytes, recordBytes }: TxnTable): void => {
  mustHold('locks end with their parts', parts.size > 0 || partBytes + locks.size + sharers.size === 0, partBytes);
  mustHold('bytes end with their records', records.size > 0 || recordBytes === 0, recordBytes);
};

/** A view would keep its whole buffer alive. */
export const copyOfChange = ({ kind, key, value, version, expiresAtMs }: Change): Change => ({
  kind,
  key: new Uint8Array(key),
  value: new Uint8Array(value),
  version,
  expiresAtMs,
});

const encodePart = ({ attempt, term, index, timeMs, keys, writes }: PreparedPart, to: ByteWriter): void => {
  encodeAttempt(attempt, to);
  to.varint(term);
  to.varint(index);
  to.varint(timeMs);
  encodeList(keys, to, (key) => to.blob(keyBytes(key)));
  encodeList(writes, to, encodeChange);
};

const decodePart = (from: ByteReader): PreparedPart => ({
  attempt: decodeAttempt(from),
  term: from.varint(),
  index: from.varint(),
  timeMs: from.varint(),
  keys: decodeList(from, () => keyText(from.blob())),
  writes: decodeList(from, decodeChange).map(copyOfChange),
});

const encodeSharingPart = (part: PreparedPart, to: ByteWriter): void => {
  encodePart(part, to);
  for (const key of part.keys) {
    const expiresAtMs = part.shared?.get(key);
    to.u8(expiresAtMs === undefined ? 0 : 1);
    if (expiresAtMs !== undefined) to.varint(expiresAtMs);
  }
};

const decodeSharingPart = (from: ByteReader): PreparedPart => {
  const part = decodePart(from);
  const shared = new Map<string, number>();
  for (const key of part.keys) if (decodeTag(from, 1, 'mode of a lock') === 1) shared.set(key, from.varint());
  return shared.size === 0 ? part : { ...part, shared };
};

const encodeRecord = ({ attempt, prepares }: CommitRecord, to: ByteWriter): void => {
  encodeAttempt(attempt, to);
  encodeList(prepares, to, encodePosition);
};

const decodeRecord = (from: ByteReader): CommitRecord => ({
  attempt: decodeAttempt(from),
  prepares: decodeList(from, decodePosition),
});

const encodeIndexedRecord = (record: CommitRecord, to: ByteWriter): void => {
  encodeRecord(record, to);
  to.varint(record.decisionIndex ?? 0);
};

const decodeIndexedRecord = (from: ByteReader): CommitRecord => ({
  ...decodeRecord(from),
  decisionIndex: from.varint() || undefined,
});
