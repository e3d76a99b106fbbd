import { LIMITS } from 'norikv-protocol';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyFingerprint, textFingerprint } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import {
  COPIES_FORMAT,
  type EntryFormat,
  encodeCommands,
  RAISED_LIMITS_FORMAT,
  SHARED_LOCKS_FORMAT,
  STEP_FORMAT,
  USUAL_FORMAT,
} from '../../domain/kv/command.js';
import { hasTouch, type Txn } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import { readBytesOf } from '../../domain/txn/parts.js';
import { type AttemptId, type DecideStep, hasCopies, takesSharedLocks } from '../../domain/txn/step.js';
import { partBytes } from '../../domain/txn/txn-table.js';
import type { ProposedEntry } from '../../ports/replicated-log.js';
import type { EntryTimeline } from '../../ports/trace.js';
import { isInternal, isWithdrawn, isWrite, type Proposal, proposalBytes } from './proposal.js';
import { failRequest } from './respond.js';

/**
 * Bytes of entries in one proposal batch, and of the stored values that applying them will load. Further writes wait for
 * the next batch. The log counts a batch only afterwards, so without this bound each group could fill the whole pool.
 */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** Requests of one group in a batch. Each may need an entry of its own, and the log counts those afterwards. */
const BATCH_REQUESTS_MAX = 512;
/** Bytes of keys and values after which the next request starts a new entry. A single request may be larger. */
const ENTRY_BYTES_MAX = 1024 * 1024;
/** An entry is applied without yielding to the event loop. This many operations take a few milliseconds. */
const ENTRY_OPERATIONS_MAX = 512;
/** The buffer is released if a batch has grown it beyond this size. */
const BUFFER_KEEP_BYTES_MAX = 8 * 1024 * 1024;

/** The most that a decision stores for each check, read and write of its transaction, apart from the values read. */
const DECISION_ITEM_BYTES = 64;

/** Requests that wait for the next batch, by group, in the order in which they are proposed. */
export type PendingWrites = Map<GroupId, Proposal[]>;

/** The times and limits that apply to one batch. */
export interface PackingContext {
  readonly monotonicMs: number;
  /** The timestamp for the group's next entry. */
  entryTimeMs(group: GroupId): number;
  /** Bytes that the group may add after `packedBytes` of other groups. */
  allowance(group: GroupId, packedBytes: number): number;
  /** The stored bytes that applying a request is expected to load. They count like its own. Default: 0. */
  loadedBytes?(group: GroupId, request: Proposal): number;
  /** Reports requests that were removed from the group's queue. */
  taken(group: GroupId, requests: number, bytes: number): void;
}

/**
 * Packs pending writes into log entries, in one reused buffer.
 *
 * The writes of a group share an entry, but two writes to one key never do: a version identifies exactly one write
 * (docs/rules.md, 7). Nor does a write share an entry with a transaction that checks or reads its key. A prepare
 * or resolve counts as a write of the keys with exclusive locks, and as a read of those with shared ones. A write that
 * is withdrawn or past its deadline is never packed.
 */
export class EntryPacker {
  readonly #writer = new ByteWriter(256 * 1024);

  /**
   * Removes the requests that fit from `pending` and returns their entries, possibly none. Fails the requests that are
   * withdrawn or past their deadline.
   */
  pack(pending: PendingWrites, context: PackingContext): ProposedEntry[] {
    const writer = this.#writer;
    writer.reset(BUFFER_KEEP_BYTES_MAX);
    const entries: { group: GroupId; requests: Proposal[]; start: number; end: number; loadedBytes: number }[] = [];
    // A group with requests left over moves to the end of the map, so groups are served round-robin.
    let unvisited = pending.size;
    let batchLoaded = 0;
    for (const [group, requests] of pending) {
      const roomBytes = BATCH_BYTES_MAX - writer.length - batchLoaded;
      if (unvisited-- === 0 || roomBytes <= 0) break;
      const allowance = context.allowance(group, writer.length);
      const bytesMax = Math.min(allowance, roomBytes);
      const { count, bytes, loaded } = headOf(group, requests, bytesMax, context);
      if (count === 0) continue;
      batchLoaded += loaded;
      pending.delete(group);
      const taken = count === requests.length ? requests : requests.splice(0, count);
      if (taken !== requests) pending.set(group, requests);
      context.taken(group, count, bytes);
      for (const entryRequests of splitIntoEntries(dropLate(taken, context.monotonicMs))) {
        const start = writer.length;
        writer.varint(context.entryTimeMs(group));
        encodeCommands(entryRequests, writer, formatOf(entryRequests));
        const loadedBytes = Math.ceil((Math.min(loaded, 2 * BATCH_BYTES_MAX) * entryRequests.length) / count);
        entries.push({ group, requests: entryRequests, start, end: writer.length, loadedBytes });
      }
    }
    // The log keeps the entries and the buffer is reused, so copy them once.
    const all = writer.view().slice();
    return entries.map(({ group, requests, start, end, loadedBytes }) => ({
      group,
      loadedBytes,
      data: all.subarray(start, end),
      context: requests,
      timeline: timelineOf(requests, context.monotonicMs),
    }));
  }
}

/** Creates the timeline that the log fills in, if any write of the entry is traced. */
const timelineOf = (requests: readonly Proposal[], sinceMs: number): EntryTimeline | undefined => {
  let timeline: EntryTimeline | undefined;
  for (let i = 0; i < requests.length; i++) {
    const { trace } = requests[i]!;
    if (trace === undefined) continue;
    timeline ??= { sinceMs, storedMs: undefined, committedMs: undefined, acknowledged: new Map() };
    trace.proposed(timeline);
  }
  return timeline;
};

/**
 * Measures the requests at the head of a queue, until they reach `bytesMax`. Internal proposals, and requests that
 * will only be failed, do not need an allowance.
 */
const headOf = (
  group: GroupId,
  requests: readonly Proposal[],
  bytesMax: number,
  { monotonicMs, loadedBytes }: PackingContext,
): { readonly count: number; readonly bytes: number; readonly loaded: number } => {
  let loaded = 0;
  let count = 0;
  let bytes = 0;
  for (; count < requests.length; count++) {
    const request = requests[count]!;
    const isFull = bytes + loaded >= bytesMax || count >= BATCH_REQUESTS_MAX;
    if (isFull && !isInternal(request) && !isLate(request, monotonicMs)) break;
    bytes += proposalBytes(request);
    if (!isFull && loadedBytes !== undefined) loaded += loadedBytes(group, request);
  }
  return { count, bytes, loaded };
};

const isLate = (request: Proposal, monotonicMs: number): boolean =>
  isWithdrawn(request) || request.deadlineMs <= monotonicMs;

/** Fails the requests that are withdrawn or past their deadline, and returns the others. */
const dropLate = (requests: Proposal[], monotonicMs: number): Proposal[] => {
  let late = false;
  for (const request of requests) late ||= isLate(request, monotonicMs);
  if (!late) return requests;
  return requests.filter((request) => {
    if (!isLate(request, monotonicMs)) return true;
    const error = isWithdrawn(request)
      ? new NodeError('CANCELLED', 'The write was cancelled before it was proposed. It was not applied.')
      : new NodeError('DEADLINE_EXCEEDED', 'The deadline passed before the write was proposed. It was not applied.');
    failRequest(request, error);
    return false;
  });
};

const NO_KEYS: readonly number[] = [];

const fingerprintOf = ({ key }: { readonly key: Uint8Array }): number => keyFingerprint(key);

/** The keys that a transaction checks or reads. */
const observedKeys = ({ checks, reads }: Txn): readonly number[] =>
  checks.length + reads.length === 0 ? NO_KEYS : [...checks.map(fingerprintOf), ...reads.map(keyFingerprint)];

/** The most bytes of stored values that applying a transaction holds. Their real size is not known before. */
const storedBytesMax = (txn: Txn): number =>
  (txn.reads.length > 0 ? LIMITS.txnStoredReadBytesMax : 0) + (hasTouch(txn) ? LIMITS.requestBytesMax : 0);

const needsOwnFormat = ({ step, kind }: Proposal): boolean =>
  step !== undefined || kind === 'raise-limits' || kind === 'log-copies';

const formatOf = (requests: readonly Proposal[]): EntryFormat => {
  if (!requests.some(needsOwnFormat)) return USUAL_FORMAT;
  if (requests.some(({ kind }) => kind === 'raise-limits')) return RAISED_LIMITS_FORMAT;
  // Only a cluster with several groups has these, so no entry needs both formats.
  if (requests.some(({ kind, step }) => kind === 'log-copies' || hasCopies(step))) return COPIES_FORMAT;
  return requests.some(({ step }) => takesSharedLocks(step)) ? SHARED_LOCKS_FORMAT : STEP_FORMAT;
};

/** Keeps the steps of one attempt in separate entries. */
const attemptKey = ({ home, counter }: AttemptId): number => (Math.imul(counter, 0x9e3779b1) + home) & 0x3fffffff;

const decisionBytesMax = ({ layout: { checks, reads, writes }, votes }: DecideStep): number =>
  votes.reduce(
    (bytes, { verdict }) => bytes + readBytesOf(verdict),
    DECISION_ITEM_BYTES * (checks.length + reads.length + writes.length),
  );

/** What a proposal takes up in an entry. Keys are fingerprints, whose rare collision only begins another entry. */
interface Footprint {
  /** The keys that the proposal writes, or whose exclusive locks it takes or ends. */
  readonly writes: readonly number[];
  /** The keys that the proposal checks or reads, or whose shared locks it ends. */
  readonly observes: readonly number[];
  /** What it adds to the entry, to the memory of the apply, or to the changes that a watch must send at once. */
  readonly bytes: number;
  readonly operations: number;
}

const footprint = (writes: readonly number[], observes: readonly number[], bytes: number): Footprint => ({
  writes,
  observes,
  bytes,
  operations: writes.length + observes.length,
});

const NO_FOOTPRINT = footprint(NO_KEYS, NO_KEYS, 0);

const txnFootprint = (txn: Txn, bytes: number): Footprint =>
  footprint(txn.writes.map(fingerprintOf), observedKeys(txn), bytes + storedBytesMax(txn));

const footprintOf = (proposal: Proposal): Footprint => {
  const bytes = proposalBytes(proposal);
  if (isWrite(proposal)) return footprint(proposal.operations.map(fingerprintOf), NO_KEYS, bytes);
  switch (proposal.kind) {
    case 'txn':
      return txnFootprint(proposal.txn, bytes);
    case 'decide':
      return txnFootprint(proposal.txn, bytes + decisionBytesMax(proposal.step));
    case 'prepare': {
      const { txn, step } = proposal;
      const exclusive = txn.writes.map(fingerprintOf).concat(step.shares ? NO_KEYS : observedKeys(txn));
      const shared = step.shares ? observedKeys(txn) : NO_KEYS;
      return footprint([...exclusive, attemptKey(step.attempt)], shared, bytes + storedBytesMax(txn));
    }
    case 'resolve': {
      const { part, step } = proposal;
      const unlocked = part?.keys.filter((key) => !part.shared?.has(key)).map(textFingerprint) ?? NO_KEYS;
      const shared = part?.shared ? Array.from(part.shared.keys(), textFingerprint) : NO_KEYS;
      return footprint([...unlocked, attemptKey(step.attempt)], shared, part ? partBytes(part) : 0);
    }
    case 'sweep':
      // A sweep changes only keys that the other requests find absent, so it conflicts with none.
      return { ...NO_FOOTPRINT, operations: proposal.sweep.keys.length };
    case 'range':
      return { ...NO_FOOTPRINT, bytes: proposal.range.start.length + proposal.range.end.length, operations: 1 };
    case 'barrier':
    case 'time':
    case 'raise-limits':
    case 'log-copies':
    case 'forget':
    case 'marker':
      return NO_FOOTPRINT;
  }
};

const intersects = (keys: readonly number[], set: ReadonlySet<number> | undefined): boolean => {
  if (set !== undefined) for (const key of keys) if (set.has(key)) return true;
  return false;
};

const splitIntoEntries = (requests: Proposal[]): Proposal[][] => {
  if (requests.length === 0) return [];
  if (requests.length === 1 && requests[0]!.marker === undefined) return [requests];
  const entries: Proposal[][] = [];
  let entry: Proposal[] = [];
  /** The keys that the entry writes, and those that its transactions check or read. */
  let written = new Set<number>();
  let observed: Set<number> | undefined;
  let bytes = 0;
  let operations = 0;
  for (const request of requests) {
    const added = footprintOf(request);
    const { writes, observes } = added;
    const conflicts = intersects(writes, written) || intersects(observes, written) || intersects(writes, observed);
    if (bytes >= ENTRY_BYTES_MAX || operations >= ENTRY_OPERATIONS_MAX || conflicts) {
      entries.push(entry);
      entry = [];
      written = new Set();
      observed = undefined;
      bytes = 0;
      operations = 0;
    }
    bytes += added.bytes;
    operations += added.operations;
    for (const key of writes) written.add(key);
    for (const key of observes) {
      observed ??= new Set();
      observed.add(key);
    }
    if (request.marker !== undefined) entry.push(request.marker);
    entry.push(request);
  }
  entries.push(entry);
  return entries;
};
