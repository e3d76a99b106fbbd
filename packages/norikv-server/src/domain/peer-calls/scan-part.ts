// The encoding of the request for one node's part of a scan page, and of its response (docs/formats/peer-call.md).

import { type GroupId, groupIdAt, groupIndexOf } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { CONSISTENCIES, type ReadFreshness, type ScanEntry, type ScanRange } from '../kv/read.js';
import { decodeReadIndexes, encodeReadIndexes, type ReadIndex } from './read-indexes.js';
import { readEntries, readExpiries, writeEntries, writeExpiries } from './scan-entries.js';

/** A bitmap of data groups: group `n + 1` is bit `n % 8` of byte `n / 8`. */
export class GroupSet {
  readonly bits: Uint8Array;

  constructor(bits: Uint8Array) {
    this.bits = bits;
  }

  static ofSize(groupCount: number): GroupSet {
    return new GroupSet(new Uint8Array(Math.ceil(groupCount / 8)));
  }

  has(group: GroupId): boolean {
    const at = groupIndexOf(group);
    return ((this.bits[at >>> 3] ?? 0) & (1 << (at & 7))) !== 0;
  }

  add(group: GroupId): void {
    const at = groupIndexOf(group);
    this.bits[at >>> 3]! |= 1 << (at & 7);
  }

  delete(group: GroupId): void {
    const at = groupIndexOf(group);
    this.bits[at >>> 3]! &= ~(1 << (at & 7));
  }

  get size(): number {
    let size = 0;
    for (let byte of this.bits) for (; byte !== 0; byte &= byte - 1) size++;
    return size;
  }

  /** Ascending. */
  *[Symbol.iterator](): IterableIterator<GroupId> {
    for (let at = 0; at < this.bits.length; at++) {
      for (let byte = this.bits[at]!; byte !== 0; byte &= byte - 1)
        yield groupIdAt(at * 8 + (31 - Math.clz32(byte & -byte)));
    }
  }
}

export interface PartRequest extends ReadFreshness, ScanRange {
  readonly groups: GroupSet;
  readonly limit: number;
  /** Counts keys and values. */
  readonly bytesMax: number;
  readonly timeoutMs: number;
  readonly withExpiry: boolean;
  readonly keysOnly?: boolean;
  /** Whether the callee may stop at the share of `limit` that its groups are likely to hold. */
  readonly isShare?: boolean;
  /** Reported after the scan began. The callee may read these groups as a follower. */
  readonly indexes?: readonly ReadIndex[];
}

export interface PartResponse {
  /** The groups that `entries` covers. */
  readonly served: GroupSet;
  /** The groups of which the node never had a replica, so it has cast no vote and stored nothing. */
  readonly blank: GroupSet;
  /** The last key that was examined, if more entries may follow. Undefined if the part is complete. */
  readonly resume: Uint8Array | undefined;
  /** In scan order. */
  readonly entries: readonly ScanEntry[];
}

const writeBound = (key: Uint8Array | undefined, exclusive: boolean, to: ByteWriter): void => {
  to.u8(key === undefined ? 0 : exclusive ? 2 : 1);
  if (key !== undefined) to.blob(key);
};

const readBound = (from: ByteReader): { readonly key: Uint8Array | undefined; readonly exclusive: boolean } => {
  const kind = from.u8();
  if (kind > 2) throw new RangeError(`unknown bound kind ${kind}`);
  return { key: kind === 0 ? undefined : from.blob(), exclusive: kind === 2 };
};

export const encodePartRequest = (request: PartRequest): Uint8Array => {
  const { groups, lower, upper, indexes = [] } = request;
  const boundBytes = (lower?.length ?? 0) + (upper?.length ?? 0);
  const to = new ByteWriter(64 + groups.bits.length + boundBytes + 20 * indexes.length);
  to.u8(CONSISTENCIES.indexOf(request.consistency));
  to.varint(request.maxStalenessMs);
  to.u8(request.reverse ? 1 : 0);
  to.varint(request.limit);
  to.varint(request.bytesMax);
  to.varint(request.timeoutMs);
  writeBound(lower, request.lowerExclusive, to);
  writeBound(upper, request.upperExclusive, to);
  to.blob(groups.bits);
  const flags = [request.withExpiry, request.keysOnly, request.isShare];
  const flagCount = indexes.length > 0 ? flags.length : flags.lastIndexOf(true) + 1;
  for (const flag of flags.slice(0, flagCount)) to.u8(flag ? 1 : 0);
  if (indexes.length > 0) to.blob(encodeReadIndexes(indexes));
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodePartRequest = (bytes: Uint8Array): PartRequest => {
  const from = new ByteReader(bytes);
  const consistency = CONSISTENCIES[from.u8()];
  if (consistency === undefined) throw new RangeError('unknown consistency level');
  const maxStalenessMs = from.varint();
  const reverse = from.u8() === 1;
  const limit = from.varint();
  const bytesMax = from.varint();
  const timeoutMs = from.varint();
  const lower = readBound(from);
  const upper = readBound(from);
  return {
    consistency,
    maxStalenessMs,
    reverse,
    limit,
    bytesMax,
    timeoutMs,
    lower: lower.key,
    lowerExclusive: lower.exclusive,
    upper: upper.key,
    upperExclusive: upper.exclusive,
    groups: new GroupSet(from.blob()),
    withExpiry: from.remaining > 0 && from.u8() === 1,
    ...(from.remaining > 0 && from.u8() === 1 ? { keysOnly: true } : {}),
    ...(from.remaining > 0 && from.u8() === 1 ? { isShare: true } : {}),
    ...(from.remaining > 0 ? { indexes: decodeReadIndexes(from.blob()) } : {}),
  };
};

export const encodePartResponse = ({ served, blank, resume, entries }: PartResponse): Uint8Array => {
  let bytes = 512;
  for (const { key, value } of entries) bytes += key.length + value.length + 24;
  const to = new ByteWriter(bytes + served.bits.length + blank.bits.length + (resume?.length ?? 0));
  to.blob(served.bits);
  to.blob(blank.bits);
  writeBound(resume, false, to);
  writeEntries(entries, to);
  writeExpiries(entries, to);
  return to.view();
};

/** Keys and values are views into `bytes`. @throws RangeError if the bytes are malformed */
export const decodePartResponse = (bytes: Uint8Array): PartResponse => {
  const from = new ByteReader(bytes);
  const served = new GroupSet(from.blob());
  const blank = new GroupSet(from.blob());
  const resume = readBound(from).key;
  const entries = readEntries(from);
  return { served, blank, resume, entries: from.remaining > 0 ? readExpiries(entries, from) : entries };
};
