// The requests with which the node that serves a watch reads from replicas (docs/formats/peer-call.md).

import type { GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { keyText, readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList, readChoice } from '../codec/lists.js';
import type { TimedPosition } from '../kv/timed-position.js';
import { decodeVersion, encodeVersion } from '../kv/txn-codec.js';
import { type Change, decodeChange, decodeParts, encodeChange, encodeParts } from '../watch/change.js';
import { KeyRanges, keyBytes } from '../watch/key-ranges.js';
import { readDataGroup } from './group-id.js';

/** The positions in these lists are sent between nodes, so only append. */
const STEPS = ['locate', 'pin', 'read'] as const;
const STATUSES = ['ok', 'unavailable', 'missing', 'diverged', 'before-expiries'] as const;
const FLAG = { confirm: 1, hasPosition: 2, expiries: 4, parts: 8, share: 16, skip: 32 } as const;
const RESULT_FLAG = { current: 1, late: 2, unresolved: 4, settled: 8 } as const;

/** Asks which of these groups the callee leads. */
export interface LocateRequest {
  readonly step: 'locate';
  readonly groups: readonly GroupId[];
}

/** Retains the history after these indexes for some seconds, in place of the caller's earlier pins. */
export interface PinRequest {
  readonly step: 'pin';
  readonly caller: string;
  readonly indexes: ReadonlyMap<GroupId, number>;
}

/** Entries in which the caller knows that nothing matches. The callee may read them all the same. */
export interface Skip {
  readonly throughIndex: number;
  /** Ascending. */
  readonly except: readonly number[];
}

export interface GroupRead {
  readonly group: GroupId;
  /** Undefined: start at the applied position. */
  readonly after: TimedPosition | undefined;
  /** Whether the callee must first pass a read barrier as the leader, and check `after` against its log. */
  readonly confirm: boolean;
  /**
   * With `parts`: the group's share of the response, relative to the others'. Default: 1. With 0, the callee reads its
   * log only if that has grown by a few entries.
   */
  readonly share?: number | undefined;
  readonly skip?: Skip | undefined;
}

/** Selects changes. */
export interface ChangeFilter {
  readonly ranges: KeyRanges;
  /** Includes the copies in decisions. A confirmation then also activates those in the group. */
  readonly parts?: boolean;
}

export interface ReadRequest extends ChangeFilter {
  readonly step: 'read';
  readonly caller: string;
  /** Above 0, this is a long poll. It ends the caller's previous one. */
  readonly waitMs: number;
  /** The size of the changes in the response. A single entry may exceed it. */
  readonly bytesMax: number;
  readonly groups: readonly GroupRead[];
}

export type ChangesRequest = LocateRequest | PinRequest | ReadRequest;

/** A log entry with those of its changes that were requested. */
export interface ChangedEntry extends TimedPosition {
  readonly changes: readonly Change[];
  /** The memory that the keys and values keep alive. */
  readonly bytes: number;
  /** Set if parts were requested, and a change has one: the position up to which a reader gets without this entry. */
  readonly previous?: TimedPosition | undefined;
}

export interface GroupChanges {
  readonly group: GroupId;
  /**
   * - `unavailable`: the callee cannot read or confirm the group at the moment.
   * - `missing`: its history does not reach back to `after`.
   * - `diverged`: `after` is not in the confirmed leader's log, or the group had another time there.
   * - `before-expiries`: from a node of 0.8.0, if the group began to log expiries only after `after`.
   */
  readonly status: (typeof STATUSES)[number];
  /** `entries` has all requested changes up to here. */
  readonly position: TimedPosition;
  readonly appliedIndex: number;
  readonly entries: readonly ChangedEntry[];
  /** `appliedIndex` covers every write that was acknowledged before the request. */
  readonly isCurrent?: boolean;
  /** The callee leads the group, and its expiry sweeps are late. */
  readonly areExpiriesLate?: boolean;
  /** For a confirmation: a transaction that may have been acknowledged before it has yet to write a requested key. */
  readonly hasUnresolvedParts?: boolean;
  /** For a confirmation: the callee has found no such transaction. A node of 0.8.0 reports neither. */
  readonly isSettled?: boolean;
}

/** An upper bound for the size of changes in a peer call or a response to a client. */
export const sizeOfChanges = (changes: readonly Pick<Change, 'key' | 'value'>[]): number => {
  let bytes = 0;
  for (const { key, value } of changes) bytes += key.length + value.length + 32;
  return bytes;
};

/** The times of a message's positions follow it, where older releases do not look. 0 stands for an unknown time. */
const writeTimes = (positions: readonly TimedPosition[], to: ByteWriter, isLast = true): void => {
  if (isLast && positions.every(({ timeMs }) => timeMs === undefined)) return;
  for (const { timeMs = 0 } of positions) to.varint(timeMs);
};

/** Completes positions that have just been decoded. */
const readTimes = (from: ByteReader, positions: readonly { timeMs?: number | undefined }[]): void => {
  if (from.remaining > 0) for (const position of positions) position.timeMs = from.varint() || undefined;
};

// Each event of a prefix watch takes a message about all groups, so these two avoid the slow `flatMap`.
const requestedPositions = ({ groups }: ReadRequest): TimedPosition[] =>
  groups.map(({ after }) => after).filter((after) => after !== undefined);

const returnedPositions = (results: readonly GroupChanges[]): TimedPosition[] => {
  const positions: TimedPosition[] = [];
  for (const { position, entries } of results) {
    positions.push(position);
    for (const entry of entries) positions.push(entry);
  }
  return positions;
};

export const writeRanges = ({ keys, prefixes }: KeyRanges, to: ByteWriter): void => {
  for (const texts of [keys, prefixes]) encodeList(texts, to, (text) => to.blob(keyBytes(text)));
};

export const encodeChangesRequest = (request: ChangesRequest): Uint8Array => {
  const to = new ByteWriter(64 + (request.step === 'read' ? 16 * request.groups.length : 0));
  to.u8(STEPS.indexOf(request.step));
  if (request.step === 'locate') {
    to.bytes(encodeGroups(request.groups));
    return to.view();
  }
  writeText(request.caller, to);
  if (request.step === 'pin') {
    encodeList([...request.indexes], to, ([group, index]) => {
      to.varint(group);
      to.varint(index);
    });
    return to.view();
  }
  to.varint(request.waitMs);
  to.varint(request.bytesMax);
  writeRanges(request.ranges, to);
  // A node of 0.8.0 omits expiries unless they are requested.
  const shared = FLAG.expiries | (request.parts ? FLAG.parts : 0);
  let hasLimits = false;
  encodeList(request.groups, to, ({ group, after, confirm, share, skip }) => {
    const limits = (share === undefined ? 0 : FLAG.share) | (skip === undefined ? 0 : FLAG.skip);
    hasLimits ||= limits !== 0;
    to.varint(group);
    to.u8(shared | limits | (confirm ? FLAG.confirm : 0) | (after === undefined ? 0 : FLAG.hasPosition));
    if (after !== undefined) encodeVersion(after, to);
  });
  writeTimes(requestedPositions(request), to, !hasLimits);
  if (hasLimits) for (const each of request.groups) writeLimits(each, to);
  return to.view();
};

const writeLimits = ({ share, skip }: GroupRead, to: ByteWriter): void => {
  if (share !== undefined) to.varint(share);
  if (skip === undefined) return;
  to.varint(skip.throughIndex);
  encodeList(skip.except, to, (index) => to.varint(index));
};

const withLimits = (read: GroupRead, flags: number, from: ByteReader): GroupRead => ({
  ...read,
  ...(flags & FLAG.share && { share: from.varint() }),
  ...(flags & FLAG.skip && { skip: { throughIndex: from.varint(), except: decodeList(from, () => from.varint()) } }),
});

/** @throws RangeError */
export const decodeChangesRequest = (bytes: Uint8Array): ChangesRequest => {
  const from = new ByteReader(bytes);
  const step = readChoice(STEPS, from);
  if (step === 'locate') return { step, groups: decodeGroups(from.bytes(from.remaining)) };
  const caller = readText(from);
  if (step === 'pin') {
    return { step, caller, indexes: new Map(decodeList(from, () => [readDataGroup(from), from.varint()] as const)) };
  }
  const readTexts = (): string[] => decodeList(from, () => keyText(from.blob()));
  let shared = 0;
  const allFlags: number[] = [];
  let request: ReadRequest = {
    step,
    caller,
    waitMs: from.varint(),
    bytesMax: from.varint(),
    ranges: new KeyRanges(readTexts(), readTexts()),
    groups: decodeList(from, () => {
      const group = readDataGroup(from);
      const flags = from.u8();
      shared |= flags;
      allFlags.push(flags);
      const after = (flags & FLAG.hasPosition) === 0 ? undefined : decodeVersion(from);
      return { group, after, confirm: (flags & FLAG.confirm) !== 0 };
    }),
  };
  readTimes(from, requestedPositions(request));
  if (shared & (FLAG.share | FLAG.skip)) {
    request = { ...request, groups: request.groups.map((read, at) => withLimits(read, allFlags[at]!, from)) };
  }
  return shared & FLAG.parts ? { ...request, parts: true } : request;
};

/** The response to `locate`. */
export const encodeGroups = (groups: readonly GroupId[]): Uint8Array => {
  const to = new ByteWriter(2 * groups.length + 16);
  encodeList(groups, to, (group) => to.varint(group));
  return to.view();
};

/** @throws RangeError */
export const decodeGroups = (bytes: Uint8Array): GroupId[] => {
  return decodeList(new ByteReader(bytes), readDataGroup);
};

/** The response to `read`. */
export const encodeGroupChanges = (results: readonly GroupChanges[]): Uint8Array => {
  let bytes = 16;
  for (const { entries } of results) bytes += entries.reduce((sum, { changes }) => sum + sizeOfChanges(changes), 24);
  const to = new ByteWriter(bytes);
  encodeList(results, to, ({ group, status, position, appliedIndex, entries }) => {
    to.varint(group);
    to.u8(STATUSES.indexOf(status));
    encodeVersion(position, to);
    to.varint(appliedIndex);
    encodeList(entries, to, (entry) => {
      encodeVersion(entry, to);
      encodeList(entry.changes, to, encodeChange);
    });
  });
  const flags = results.map(
    ({ isCurrent, areExpiriesLate, hasUnresolvedParts, isSettled }) =>
      (isCurrent ? RESULT_FLAG.current : 0) |
      (areExpiriesLate ? RESULT_FLAG.late : 0) |
      (hasUnresolvedParts ? RESULT_FLAG.unresolved : 0) |
      (isSettled ? RESULT_FLAG.settled : 0),
  );
  const hasParts = results.some(({ entries }) => entries.some(({ previous }) => previous !== undefined));
  const hasFlags = hasParts || flags.some((each) => each !== 0);
  writeTimes(returnedPositions(results), to, !hasFlags);
  if (hasFlags) for (const each of flags) to.u8(each);
  if (hasParts) for (const { entries } of results) for (const entry of entries) writeEntryParts(entry, to);
  return to.view();
};

const writeEntryParts = ({ previous, changes }: ChangedEntry, to: ByteWriter): void => {
  to.u8(previous === undefined ? 0 : 1);
  if (previous === undefined) return;
  encodeVersion(previous, to);
  to.varint(previous.timeMs ?? 0);
  encodeParts(changes, to);
};

/** Completes an entry that has just been decoded. */
const readEntryParts = (
  from: ByteReader,
  entry: Pick<ChangedEntry, 'changes'> & { previous?: TimedPosition | undefined },
): void => {
  if (from.u8() === 0) return;
  entry.previous = { term: from.varint(), index: from.varint(), timeMs: from.varint() || undefined };
  decodeParts(from, entry.changes);
};

/** Keys and values are views of `bytes`. @throws RangeError */
export const decodeGroupChanges = (bytes: Uint8Array): GroupChanges[] => {
  // Views of a plain array are cheaper to create than those of a Buffer.
  const from = new ByteReader(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
  const readEntry = (): ChangedEntry => {
    const { remaining } = from;
    const { term, index } = decodeVersion(from);
    return { term, index, changes: decodeList(from, decodeChange), bytes: remaining - from.remaining };
  };
  const results = decodeList(from, () => ({
    group: readDataGroup(from),
    status: readChoice(STATUSES, from),
    position: decodeVersion(from),
    appliedIndex: from.varint(),
    entries: decodeList(from, readEntry),
  }));
  readTimes(from, returnedPositions(results));
  if (from.remaining === 0) return results;
  const flagged = results.map(({ group, status, position, appliedIndex, entries }) => {
    const flags = from.u8();
    const isCurrent = (flags & RESULT_FLAG.current) !== 0;
    const areExpiriesLate = (flags & RESULT_FLAG.late) !== 0;
    const hasUnresolvedParts = (flags & RESULT_FLAG.unresolved) !== 0;
    const result = { group, status, position, appliedIndex, entries, isCurrent, areExpiriesLate, hasUnresolvedParts };
    return flags & RESULT_FLAG.settled ? { ...result, isSettled: true } : result;
  });
  if (from.remaining > 0) for (const { entries } of results) for (const entry of entries) readEntryParts(from, entry);
  return flagged;
};
