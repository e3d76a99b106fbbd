import type { GroupId } from '../cluster/groups.js';
import type { ByteReader } from '../codec/byte-reader.js';
import { keyText } from '../codec/byte-text.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../kv/txn-codec.js';
import type { Version } from '../kv/version.js';
import { type Change, decodeChange, encodeChange } from '../watch/change.js';
import { keyBytes } from '../watch/key-ranges.js';
import {
  type AttemptId,
  decodeAttempt,
  decodePosition,
  encodeAttempt,
  encodePosition,
  nameOf,
  type PreparePosition,
} from './step.js';

/** For a group's prepared parts, and again for its commit records. Replicas must refuse alike, so it cannot change. */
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
  /** What a commit stores. A touch has the key's value here. */
  readonly writes: readonly Change[];
}

/** The proof that an attempt has committed. */
export interface CommitRecord {
  readonly attempt: AttemptId;
  /** Those with writes. */
  readonly prepares: readonly PreparePosition[];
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
 */
export class TxnTable {
  /** By the attempt's name, oldest first. */
  readonly #parts = new Map<string, PreparedPart>();
  readonly #locks = new Map<string, PreparedPart>();
  readonly #records = new Map<string, CommitRecord>();
  #partBytes = 0;
  #recordBytes = 0;

  get parts(): ReadonlyMap<string, PreparedPart> {
    return this.#parts;
  }

  /** The holder of each locked key, by its `keyText`. */
  get locks(): ReadonlyMap<string, PreparedPart> {
    return this.#locks;
  }

  get records(): ReadonlyMap<string, CommitRecord> {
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

  isLocked(key: Uint8Array): boolean {
    return this.#partBytes > 0 && this.#locks.has(keyText(key));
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
    this.#parts.set(nameOf(part.attempt), part);
    for (const key of part.keys) this.#locks.set(key, part);
    this.#partBytes += partBytes(part);
  }

  removePart(part: PreparedPart): void {
    this.#parts.delete(nameOf(part.attempt));
    for (const key of part.keys) this.#locks.delete(key);
    this.#partBytes -= partBytes(part);
  }

  addRecord(record: CommitRecord): void {
    this.#records.set(nameOf(record.attempt), record);
    this.#recordBytes += recordBytes(record);
  }

  forget(attempt: AttemptId): void {
    const name = nameOf(attempt);
    const record = this.#records.get(name);
    if (record === undefined) return;
    this.#records.delete(name);
    this.#recordBytes -= recordBytes(record);
  }

  /** Appends the table, as part of the group's applied state (docs/formats/applied-state.md). */
  encode(to: ByteWriter): void {
    encodeList([...this.#parts.values()], to, encodePart);
    encodeList([...this.#records.values()], to, encodeRecord);
  }

  /** @throws RangeError if the bytes are not what {@link TxnTable.encode} writes */
  static decode(from: ByteReader): TxnTable {
    const table = new TxnTable();
    for (const part of decodeList(from, decodePart)) table.addPart(part);
    for (const record of decodeList(from, decodeRecord)) table.addRecord(record);
    return table;
  }
}

/** A view would keep its whole buffer alive. */
export const copyOfChange = (change: Change): Change => ({
  ...change,
  key: new Uint8Array(change.key),
  value: new Uint8Array(change.value),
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

const encodeRecord = ({ attempt, prepares }: CommitRecord, to: ByteWriter): void => {
  encodeAttempt(attempt, to);
  encodeList(prepares, to, encodePosition);
};

const decodeRecord = (from: ByteReader): CommitRecord => ({
  attempt: decodeAttempt(from),
  prepares: decodeList(from, decodePosition),
});
