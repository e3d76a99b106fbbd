// Encodes the log entries of data groups (docs/formats/log-entry.md). An entry holds any number of independent requests
// that write different keys. An entry without operations is a *time entry*, which only advances the group's time.
// Conditions, duplicates and expiry are decided when the entry is applied, never earlier.

import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { hexToBytes, toHex } from '../codec/hex.js';
import { decodeStep, encodeStep, hasPart, type TxnStep } from '../txn/step.js';
import type { WriteIdentity, WriteOperation } from './operation.js';
import type { KeyRange } from './scan-range.js';
import type { Txn } from './txn.js';
import { decodeTxn, encodeTxn } from './txn-codec.js';

/** A leader's request to report expired keys (docs/rules.md, 16). */
export interface Sweep {
  readonly keys: readonly Uint8Array[];
  /** No other key with an expiry up to this time is pending. */
  readonly horizonMs: number;
}

/** Says that a client has begun to delete a range. It changes no key, and only the undo reads it (docs/rules.md, 33). */
export interface RangeRecord extends KeyRange {
  /** As in an idempotency key. Empty: the delete has none. */
  readonly clientId: string;
}

/** A request as the log stores it: the fields of a `WriteRequest` that affect its outcome. */
export interface Command {
  readonly operations: readonly WriteOperation[];
  readonly identity: WriteIdentity | undefined;
  /** Set for a transaction, which has no `operations` and needs entry format 3. */
  readonly txn?: Txn | undefined;
  /** Set for a sweep, which has no `operations` and needs entry format 4. */
  readonly sweep?: Sweep | undefined;
  /** Set for a step of a transaction over several groups, which has no `operations` and needs entry format 5. */
  readonly step?: TxnStep | undefined;
  /** Set for a range record, which has no `operations` and needs feature level 16. */
  readonly range?: RangeRecord | undefined;
}

/**
 * Selects the rules for applying an entry. From its first entry of format 2 or later on, a group tracks its evicted
 * clients (domain/dedup/dedup-table.ts). Format 3 may hold transactions, and starts the recording of effects. Format 4
 * may hold sweeps and puts that keep the expiry, and starts expiry events. Format 5 may hold steps, and format 6
 * also prepares that take shared locks. Format 7 raises the group's limits. Format 8 may hold decisions with their
 * participants' changes, and from then on the group accepts no decision that lacks them.
 */
export type EntryFormat = 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8;

/** The format of every new entry that needs no higher one. */
export const USUAL_FORMAT = 4;
/** The lowest format of the entries that hold a step. No other entry has this format. */
export const STEP_FORMAT = 5;
/** The lowest format of the entries that take a shared lock. No other entry has this format. */
export const SHARED_LOCKS_FORMAT = 6;
/** The format of an entry that raises the limits of a cluster's only group. */
export const RAISED_LIMITS_FORMAT = 7;
/** The format of the entries that hold a decision with changes or its resolve, or that activate those. */
export const COPIES_FORMAT = 8;

const HAS_IDENTITY = 1;
const IS_TXN = 2;
const IS_SWEEP = 4;
const HAS_STEP = 8;
const IS_RANGE = 16;
const KIND_PUT = 1;
const KIND_DELETE = 2;
const KIND_MASK = 0x03;
const HAS_TTL = 0x04;
const IF_ABSENT = 0x08;
const IF_VERSION = 0x10;
const NO_VALUE = new Uint8Array(0);
/** The operations of a transaction's command. */
export const NO_OPERATIONS: readonly WriteOperation[] = [];

/** Appends the body of an entry. */
export const encodeCommands = (commands: readonly Command[], to: ByteWriter, format: EntryFormat): void => {
  to.u8(format);
  to.varint(commands.length);
  for (const command of commands) {
    const { identity, operations, txn, sweep, step, range } = command;
    if (range !== undefined) {
      to.u8(IS_RANGE);
      for (const bytes of [hexToBytes(range.clientId), range.start, range.end]) to.blob(bytes);
      continue;
    }
    if (sweep !== undefined) {
      encodeSweep(sweep, to);
      continue;
    }
    to.u8(
      (identity === undefined ? 0 : HAS_IDENTITY) |
        (txn === undefined ? 0 : IS_TXN) |
        (step === undefined ? 0 : HAS_STEP),
    );
    if (identity !== undefined) {
      to.bytes(clientIdBytes(identity.clientId));
      to.varint(identity.sequence);
      to.varint(identity.floor);
      to.varint(identity.ageMs);
    }
    if (step !== undefined) encodeStep(step, to);
    if (txn !== undefined) encodeTxn(txn, to);
    if (txn !== undefined || step !== undefined) continue;
    to.varint(operations.length);
    for (const operation of operations) encodeOperation(operation, to);
  }
};

const encodeSweep = ({ keys, horizonMs }: Sweep, to: ByteWriter): void => {
  to.u8(IS_SWEEP);
  to.varint(horizonMs);
  to.varint(keys.length);
  for (const key of keys) to.blob(key);
};

const decodeSweep = (from: ByteReader): Sweep => {
  const horizonMs = from.varint();
  const keys: Uint8Array[] = [];
  for (let count = from.varint(); count > 0; count--) keys.push(from.blob());
  return { keys, horizonMs };
};

let lastClientId = '';
let lastClientIdBytes = hexToBytes(lastClientId);

/** Caches the last conversion, because consecutive writes mostly come from one client. */
const clientIdBytes = (clientId: string): Uint8Array => {
  if (clientId !== lastClientId) {
    lastClientId = clientId;
    lastClientIdBytes = hexToBytes(clientId);
  }
  return lastClientIdBytes;
};

const encodeOperation = (operation: WriteOperation, to: ByteWriter): void => {
  const { ifVersion } = operation;
  to.u8(
    (operation.kind === 'put' ? KIND_PUT : KIND_DELETE) |
      (operation.ttlMs > 0 ? HAS_TTL : 0) |
      (operation.ifAbsent ? IF_ABSENT : 0) |
      (ifVersion === undefined ? 0 : IF_VERSION),
  );
  to.blob(operation.key);
  if (operation.ttlMs > 0) to.varint(operation.ttlMs);
  if (ifVersion !== undefined) {
    to.varint(ifVersion.term);
    to.varint(ifVersion.index);
  }
  if (operation.kind === 'put') to.blob(operation.value);
};

/**
 * Reads the format byte that starts the body of an entry.
 * @throws RangeError if the format is unknown
 */
export const decodeEntryFormat = (from: ByteReader): EntryFormat => {
  const format = from.u8();
  if (format < 1 || format > COPIES_FORMAT) throw new RangeError(`log entry format ${format} is not known`);
  return format as EntryFormat;
};

/**
 * Reads what follows the format. Keys and values are views of the reader's bytes.
 * @throws RangeError if the bytes are not what {@link encodeCommands} writes.
 */
export const decodeCommands = (from: ByteReader): Command[] => {
  const count = from.varint();
  if (count > from.remaining) throw new RangeError('an entry claims more requests than it has bytes');
  const commands = new Array<Command>(count);
  for (let i = 0; i < count; i++) {
    const flags = from.u8();
    if (flags === IS_SWEEP) {
      commands[i] = { identity: undefined, operations: NO_OPERATIONS, txn: undefined, sweep: decodeSweep(from) };
      continue;
    }
    if (flags === IS_RANGE) {
      const range = { clientId: toHex(from.blob()), start: from.blob(), end: from.blob() };
      commands[i] = { identity: undefined, operations: NO_OPERATIONS, txn: undefined, range };
      continue;
    }
    if ((flags & ~(HAS_IDENTITY | IS_TXN | HAS_STEP)) !== 0)
      throw new RangeError(`request flags ${flags} are not known`);
    const identity = (flags & HAS_IDENTITY) === 0 ? undefined : decodeIdentity(from);
    if ((flags & HAS_STEP) !== 0) {
      const step = decodeStep(from);
      if (hasPart(step) !== ((flags & IS_TXN) !== 0)) throw new RangeError(`flags ${flags} do not fit a ${step.kind}`);
      commands[i] = { identity, operations: NO_OPERATIONS, txn: hasPart(step) ? decodeTxn(from) : undefined, step };
      continue;
    }
    if ((flags & IS_TXN) !== 0) {
      commands[i] = { identity, operations: NO_OPERATIONS, txn: decodeTxn(from) };
      continue;
    }
    const operationCount = from.varint();
    if (operationCount > from.remaining) throw new RangeError('a request claims more operations than it has bytes');
    const operations = new Array<WriteOperation>(operationCount);
    for (let j = 0; j < operationCount; j++) operations[j] = decodeOperation(from);
    commands[i] = { identity, operations, txn: undefined };
  }
  return commands;
};

let lastDecoded = new Uint8Array(16);
let lastDecodedId = toHex(lastDecoded);

/** Caches the last conversion, as {@link clientIdBytes} does, and so returns the same string. */
const decodeClientId = (from: ByteReader): string => {
  if (!from.skip(lastDecoded)) {
    lastDecoded = from.bytes(16).slice();
    lastDecodedId = toHex(lastDecoded);
  }
  return lastDecodedId;
};

const decodeIdentity = (from: ByteReader): WriteIdentity => ({
  clientId: decodeClientId(from),
  sequence: from.varint(),
  floor: from.varint(),
  ageMs: from.varint(),
});

const decodeOperation = (from: ByteReader): WriteOperation => {
  const flags = from.u8();
  const kind = flags & KIND_MASK;
  if ((kind !== KIND_PUT && kind !== KIND_DELETE) || flags > 0x1f) {
    throw new RangeError(`operation flags ${flags} are not known`);
  }
  const key = from.blob();
  const ttlMs = (flags & HAS_TTL) === 0 ? 0 : from.varint();
  const ifVersion = (flags & IF_VERSION) === 0 ? undefined : { term: from.varint(), index: from.varint() };
  const value = kind === KIND_PUT ? from.blob() : NO_VALUE;
  return {
    kind: kind === KIND_PUT ? 'put' : 'delete',
    key,
    value,
    ttlMs,
    ifAbsent: (flags & IF_ABSENT) !== 0,
    ifVersion,
    tag: 0,
  };
};
