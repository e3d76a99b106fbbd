// The one table of limits on what a worker keeps in memory for its clients. docs/rules.md, 13, lists those that a put
// passes, in order. None of them affects how an entry is applied, so they may differ between replicas.
//
// To add a limit:
//
//  1. Add a row to `LIMITS`, and to `RELATIONS` if it must stay below or above another one.
//  2. Read it where it is enforced: `limitsOf(deps).NAME`, or `account.host.limits.NAME` in a transport. Make the
//     work wait there, or refuse it through `Refusals` (core/admission/refusals.ts). Keep the count in the component
//     that enforces it: each worker has its own.
//  3. If clients can hold it, count it by user with `holdingsOf`, and ask `fitsReserve` when it is full (holders.ts).
//  4. If clients can meet it, add a row to test/config/node-limits.static.test.ts, which writes the manual's table.
//
// test/config/memory-limits.test.ts then includes its cost in the sum that must fit the worker, and
// test/cluster/access/shared-limits.integration.test.ts fails until it has a row there.
import { LIMITS as PROTOCOL } from 'norikv-protocol';

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;

/** An account that holds no more than this never waits. */
export const LIGHT = Object.freeze({ bytes: 16 * KIB, operations: 8 });
/** An operation in flight takes up to about this much heap. */
export const OPERATION_BYTES = 4 * KIB;
/** An admission budget can exceed its limit by this factor, for accounts that hold little. */
export const WITH_RESERVE = 1.25;
/** Users that hold little may exceed a full limit by this part of it (holders.ts). */
export const RESERVE = 0.25;

/** A limit as a function of the worker's memory. */
type Size = (memoryBytes: number) => number;

/** The columns of {@link steps}: the smallest supported worker, 1 GiB, and the least that a machine of 2 GiB leaves. */
const STEPS_BYTES = [512 * MIB, GIB, 1792 * MIB] as const;

/** The values at {@link STEPS_BYTES}. The limit rises linearly between them, and no further. */
const steps =
  (...values: readonly [number, number, number]): Size =>
  (memoryBytes) => {
    const low = memoryBytes < STEPS_BYTES[1] ? 0 : 1;
    const share = Math.min(1, (memoryBytes - STEPS_BYTES[low]) / (STEPS_BYTES[low + 1]! - STEPS_BYTES[low]));
    return values[low] + share * (values[low + 1]! - values[low]);
  };

const perGib =
  (value: number, max: number): Size =>
  (memoryBytes) =>
    Math.min(max, (value * memoryBytes) / GIB);

const times =
  (factor: number, other: Size, max: number = Number.POSITIVE_INFINITY): Size =>
  (memoryBytes) =>
    Math.min(max, factor * Math.floor(other(memoryBytes)));

const fixed =
  (value: number): Size =>
  () =>
    value;

export interface LimitRow {
  readonly size: Size;
  /** The estimated bytes that one unit of the limit takes: in all, and the part of that in the JavaScript heap. */
  readonly cost: readonly [bytes: number, heapBytes: number];
  /** Absent if plain gets and puts can reach the limit. */
  readonly feature?: 'transactions' | 'watches' | 'locks';
  /**
   * Why one user cannot keep the others out (docs/rules.md, 28).
   *
   *  - `reserve`: clients can hold it, so it has a reserve for light users. Health warns before it is full.
   *  - `budget`: the same, but every bulk load fills it, so health does not warn.
   *  - `drains`: it holds only work in progress, which no client can prolong.
   *  - `evicts`: it refuses nothing, and drops what it has instead.
   */
  readonly sharing: 'reserve' | 'budget' | 'drains' | 'evicts';
  /** For a limit so large that the worker has no room for {@link RESERVE} of it. */
  readonly reserveMax?: number;
}

/** For a limit on memory that another row counts already. */
const COUNTED = [0, 0] as const;
/** For a limit that does not follow the memory, and that the sum leaves out. */
const UNSIZED = [0, 0] as const;
const HEAP = [1, 1] as const;
const BUFFERS = [1, 0] as const;
const SMALL_OBJECTS = [2 * KIB, 2 * KIB] as const;

// Above these maximums, more requests in flight would only lengthen the queues.
const transferBytes = perGib(24 * MIB, 64 * MIB);
const operations = perGib(8192, 32_768);

/** A quarter of the memory from 1.5 GiB on, and a smaller share of less. */
const dedupBytes: Size = (memoryBytes) =>
  Math.floor((memoryBytes * Math.min(1, memoryBytes / (1536 * MIB))) / 4 / MIB) * MIB;

export const LIMITS = {
  // --- Connections. Too few open files lower the first three (config/open-files.ts).

  rpcConnections: { size: fixed(4096), cost: UNSIZED, sharing: 'reserve' },
  httpConnections: { size: fixed(1024), cost: UNSIZED, sharing: 'reserve' },
  /** Each watch takes a connection. The other connections stay available to requests and probes. */
  restWatches: { size: fixed(512), cost: COUNTED, sharing: 'reserve' },
  eventSockets: { size: fixed(64), cost: UNSIZED, sharing: 'reserve' },

  // --- Admission (core/admission/). Clients wait for room.

  /** Requests that have been read and have no result yet. */
  requestBytes: { size: transferBytes, cost: [WITH_RESERVE, 0], sharing: 'budget' },
  /** Operations of streams and batches that have started. */
  operations: {
    size: operations,
    cost: [WITH_RESERVE * OPERATION_BYTES, WITH_RESERVE * OPERATION_BYTES],
    sharing: 'budget',
  },
  /** Open unary calls over HTTP/2. A surplus is refused. */
  unaryCalls: { size: times(1 / 2, operations), cost: COUNTED, sharing: 'budget' },
  /** Responses that clients have not read. Those to forwarded reads may take as much again. */
  responseBytes: { size: transferBytes, cost: [2 * WITH_RESERVE, 0], sharing: 'budget' },
  /** The HTTP/2 windows of the sending connections, which bound what waits to be read. */
  windowBytes: { size: perGib(24 * MIB, 512 * MIB), cost: BUFFERS, sharing: 'drains' },
  /** Watch responses that clients have not read. */
  watchResponseBytes: {
    size: perGib(24 * MIB, 512 * MIB),
    cost: [WITH_RESERVE, 0],
    feature: 'watches',
    sharing: 'budget',
  },
  /** Polls of locks and first reads of `transact`. They hold none of the budgets above, and a surplus is refused. */
  waiters: { size: perGib(16_384, 131_072), cost: SMALL_OBJECTS, feature: 'locks', sharing: 'budget' },
  /** Forwarded calls and responses that wait for one connection to a peer. The caller retries further ones. */
  peerOutboxBytes: { size: times(1, transferBytes, 32 * MIB), cost: COUNTED, sharing: 'drains' },

  // --- Isolation. These keep stalled groups from holding all that admission allows. A cluster's only group has none.

  /** Forwarded requests in flight. One group may have a third, and one leader half (forwarding-bulkhead.ts). */
  forwardedOperations: { size: times(3 / 4, operations), cost: COUNTED, sharing: 'drains' },
  forwardedBytes: { size: times(3 / 4, transferBytes), cost: BUFFERS, sharing: 'drains' },
  /** Requests that wait for groups which have had no leader for longer than any election takes (leader-waiters.ts). */
  leaderlessOperations: { size: times(1 / 16, operations), cost: COUNTED, sharing: 'drains' },
  leaderlessBytes: { size: times(1 / 16, transferBytes), cost: COUNTED, sharing: 'drains' },

  // --- The write path of a leader.

  /**
   * Writes that wait for the log (group-queues.ts). Forwarded writes skip the leader's admission, so this is their only
   * bound here. Up to its maximum, it has room for what three nodes admit. Admission counts this node's third.
   */
  queuedWriteBytes: { size: times(3, transferBytes, 64 * MIB), cost: [2 / 3, 0], sharing: 'drains' },
  queuedWrites: { size: times(4, operations, 100_000), cost: [KIB, KIB], sharing: 'drains' },
  /** Entries that are proposed and not applied (in-flight-budget.ts). nori-raft allows one group twice this pool. */
  proposalPoolBytes: { size: fixed(8 * MIB), cost: COUNTED, sharing: 'drains' },
  /** Bounds the sum of the groups' shares of the pool, since each can be exceeded by one request. */
  proposedBytes: { size: fixed(64 * MIB), cost: COUNTED, sharing: 'drains' },
  /** Of one group. Entries that commit together are applied without yielding, and each write to a hot key is one. */
  proposedEntries: { size: fixed(512), cost: COUNTED, sharing: 'drains' },
  /** Raft entries that wait to be stored or applied, on leaders and followers. */
  unappliedBytes: { size: steps(24 * MIB, 64 * MIB, 64 * MIB), cost: [1, 0.5], sharing: 'drains' },
  /** The deduplication tables of all groups. Their own limits are replicated, so leaders keep to this one. */
  dedupBytes: { size: dedupBytes, cost: HEAP, sharing: 'reserve', reserveMax: 16 * MIB },
  evictedOutcomeBytes: { size: steps(16 * MIB, 32 * MIB, 80 * MIB), cost: HEAP, sharing: 'evicts' },

  // --- Reads.

  /** The expected size of the disk reads in flight, each for gets, transactions and applies. Responses count two. */
  diskReadBytes: { size: fixed(16 * MIB), cost: BUFFERS, sharing: 'drains' },
  /** Gets that wait for a disk read to start, and as many transactions. */
  queuedReads: { size: fixed(16_384), cost: COUNTED, sharing: 'drains' },
  /** Scans across shards that wait for their turn (scan-admission.ts). */
  queuedScans: { size: fixed(1024), cost: COUNTED, sharing: 'reserve' },
  /** Read barriers of one group that wait for a quorum. */
  pendingBarriers: { size: fixed(65_536), cost: COUNTED, sharing: 'drains' },
  /** Cached keys that are about to expire. */
  dueKeyBytes: { size: steps(2 * MIB, 4 * MIB, 16 * MIB), cost: HEAP, sharing: 'evicts' },

  // --- Transactions and snapshots.

  /** The prepared parts of transactions, in all groups. */
  preparedBytes: { size: steps(4 * MIB, 8 * MIB, 64 * MIB), cost: HEAP, feature: 'transactions', sharing: 'reserve' },
  /** The transactions that the worker coordinates. */
  coordinatedBytes: {
    size: steps(4 * MIB, 8 * MIB, 64 * MIB),
    cost: BUFFERS,
    feature: 'transactions',
    sharing: 'reserve',
  },
  coordinatedParts: {
    size: steps(2048, 4096, 100_000),
    cost: SMALL_OBJECTS,
    feature: 'transactions',
    sharing: 'reserve',
  },
  /** Requests that wait for locked keys. Prepares may take as much again. */
  keyWaiterBytes: {
    size: steps(2 * MIB, 4 * MIB, 64 * MIB),
    cost: [2, 0],
    feature: 'transactions',
    sharing: 'reserve',
  },
  keyWaiters: { size: steps(2048, 4096, 100_000), cost: SMALL_OBJECTS, feature: 'transactions', sharing: 'reserve' },
  readSetBytes: { size: steps(2 * MIB, 4 * MIB, 32 * MIB), cost: HEAP, feature: 'transactions', sharing: 'evicts' },
  /** The keys that one transaction of a range delete removes. */
  rangeDeleteKeys: {
    size: fixed(PROTOCOL.txnOperationsMax),
    cost: COUNTED,
    feature: 'transactions',
    sharing: 'drains',
  },
  /** The different instants of open snapshots. Each slows compaction a little. */
  snapshots: { size: fixed(4096), cost: UNSIZED, feature: 'transactions', sharing: 'reserve' },
  /** What open snapshots keep of the transactions that were in progress. */
  overlayBytes: { size: steps(4 * MIB, 8 * MIB, 64 * MIB), cost: HEAP, feature: 'transactions', sharing: 'evicts' },

  // --- Watches and locks.

  watches: { size: steps(2048, 4096, 100_000), cost: [12 * KIB, 8 * KIB], feature: 'watches', sharing: 'reserve' },
  watchedKeyBytes: { size: steps(2 * MIB, 8 * MIB, 256 * MIB), cost: HEAP, feature: 'watches', sharing: 'reserve' },
  /** Changes that wait for their consumers. Above it, reads for single watches are paced. */
  waitingChangeBytes: { size: steps(8 * MIB, 16 * MIB, 128 * MIB), cost: HEAP, feature: 'watches', sharing: 'drains' },
  lockWaiters: { size: steps(2048, 4096, 65_536), cost: SMALL_OBJECTS, feature: 'locks', sharing: 'reserve' },
  lockWaiterBytes: { size: steps(2 * MIB, 4 * MIB, 64 * MIB), cost: BUFFERS, feature: 'locks', sharing: 'reserve' },
} as const satisfies Record<string, LimitRow>;

export type MemoryLimits = Readonly<Record<keyof typeof LIMITS, number>>;

/** The limits that have a reserve for light users. */
export type ReservedLimit = {
  [Name in keyof typeof LIMITS]: (typeof LIMITS)[Name]['sharing'] extends 'reserve' | 'budget' ? Name : never;
}[keyof typeof LIMITS];

export const reserveOf = (name: ReservedLimit, limit: number): number => {
  const row: LimitRow = LIMITS[name];
  return Math.min(RESERVE * limit, row.reserveMax ?? limit);
};

/** What must hold between the limits at every size, by the failure that it prevents. */
const RELATIONS: Readonly<Record<string, (limits: MemoryLimits) => boolean>> = {
  // One stream may hold half of an admission budget. It stops being read once stalled requests hold that much.
  'a frozen leader and leaderless groups would take all operations of a stream': (limits) =>
    limits.forwardedOperations / 2 + limits.leaderlessOperations < limits.operations / 2,
  'a frozen leader and leaderless groups would take all request bytes of a stream': (limits) =>
    limits.forwardedBytes / 2 + limits.leaderlessBytes < limits.requestBytes / 2,
  'the largest requests would be forwarded to a group one at a time': (limits) =>
    limits.forwardedBytes / 3 > PROTOCOL.requestBytesMax,
  // Admission makes a burst wait, but the write queue can only refuse.
  "the write queue would refuse a burst of the leader's own clients": (limits) =>
    limits.queuedWriteBytes >= limits.requestBytes && limits.queuedWrites >= WITH_RESERVE * limits.operations,
  // nori-raft refuses proposals above `unappliedBytes`, and followers drop entries.
  "one busy group would fill a follower's backlog": (limits) => 2 * limits.proposalPoolBytes <= limits.unappliedBytes,
  'one stalled group would stop the proposals of all others': (limits) =>
    2 * limits.proposalPoolBytes <= limits.proposedBytes,
};

/** @throws RangeError that names the failure, if the limits break one of their relations */
export const checkRelations = (limits: MemoryLimits): void => {
  for (const [failure, holds] of Object.entries(RELATIONS)) {
    if (!holds(limits)) throw new RangeError(`The limits of a worker do not fit each other: ${failure}`);
  }
};

/**
 * The limits of a worker. Below the smallest supported size, they shrink no further.
 * @param memoryBytes as `sizeForLimits` derives it from the memory budget and the heap
 */
export const memoryLimitsFor = (memoryBytes: number): MemoryLimits => {
  const sizeBytes = Math.max(memoryBytes, STEPS_BYTES[0]);
  const values = Object.entries(LIMITS).map(([name, { size }]) => [name, Math.floor(size(sizeBytes))]);
  const limits = Object.fromEntries(values) as MemoryLimits;
  checkRelations(limits);
  return limits;
};

const FULL_LIMITS: MemoryLimits = memoryLimitsFor(Number.POSITIVE_INFINITY);

/** Part of the dependencies of each component that has such a limit. */
export interface MemoryLimited {
  /** Default: those of a worker with ample memory. */
  readonly memoryLimits?: MemoryLimits | undefined;
}

export const limitsOf = ({ memoryLimits }: MemoryLimited): MemoryLimits => memoryLimits ?? FULL_LIMITS;
