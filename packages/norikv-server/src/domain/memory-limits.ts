// The limits on what one worker keeps in memory for its clients (docs/limits.md#memory). None of them affects how an
// entry is applied, so they may differ between replicas. test/config/memory-limits.test.ts adds them up.

const MIB = 1024 * 1024;

/** The memory of a worker at each column of {@link LIMITS}. The last is what a machine of 2 GiB leaves, at least. */
const SIZES_BYTES = [512 * MIB, 1024 * MIB, 1792 * MIB] as const;

const LIMITS = {
  evictedOutcomeBytes: [16 * MIB, 32 * MIB, 80 * MIB],
  /** Raft entries that wait to be stored or applied. */
  unappliedBytes: [24 * MIB, 64 * MIB, 64 * MIB],
  /** The prepared parts of transactions, in all groups. */
  preparedBytes: [4 * MIB, 8 * MIB, 64 * MIB],
  /** The transactions that the worker coordinates. */
  coordinatedBytes: [4 * MIB, 8 * MIB, 64 * MIB],
  coordinatedParts: [2048, 4096, 100_000],
  /** Requests that wait for locked keys. Prepares may take as much again. */
  keyWaiterBytes: [2 * MIB, 4 * MIB, 64 * MIB],
  keyWaiters: [2048, 4096, 100_000],
  readSetBytes: [2 * MIB, 4 * MIB, 32 * MIB],
  /** What open snapshots keep of the transactions that were in progress. */
  overlayBytes: [4 * MIB, 8 * MIB, 64 * MIB],
  dueKeyBytes: [2 * MIB, 4 * MIB, 16 * MIB],
  watches: [2048, 4096, 100_000],
  watchedKeyBytes: [2 * MIB, 8 * MIB, 256 * MIB],
  /** Changes that wait for their consumers. Above it, reads for single watches are paced. */
  waitingChangeBytes: [8 * MIB, 16 * MIB, 128 * MIB],
  lockWaiters: [2048, 4096, 65_536],
  lockWaiterBytes: [2 * MIB, 4 * MIB, 64 * MIB],
} as const;

/** The deduplication tables get a quarter of this much memory or more, and a smaller share of less. */
const DEDUP_QUARTER_BYTES = 1536 * MIB;

export interface MemoryLimits extends Readonly<Record<keyof typeof LIMITS, number>> {
  /** The deduplication tables of all groups. Their own limits are replicated, so leaders keep to this one. */
  readonly dedupBytes: number;
}

const interpolate = (row: readonly number[], sizeBytes: number): number => {
  const low = sizeBytes < SIZES_BYTES[1] ? 0 : 1;
  const share = Math.min(1, (sizeBytes - SIZES_BYTES[low]) / (SIZES_BYTES[low + 1]! - SIZES_BYTES[low]));
  return Math.floor(row[low]! + share * (row[low + 1]! - row[low]!));
};

/** The limits of a worker with this much memory. Below the smallest supported size, they shrink no further. */
export const memoryLimitsFor = (memoryBytes: number): MemoryLimits => {
  const sizeBytes = Math.max(memoryBytes, SIZES_BYTES[0]);
  const dedupShare = Math.min(1, sizeBytes / DEDUP_QUARTER_BYTES) / 4;
  return {
    ...Object.fromEntries(Object.entries(LIMITS).map(([name, row]) => [name, interpolate(row, sizeBytes)])),
    dedupBytes: Math.floor((sizeBytes * dedupShare) / MIB) * MIB,
  } as MemoryLimits;
};

const FULL_LIMITS: MemoryLimits = memoryLimitsFor(Number.POSITIVE_INFINITY);

/** Part of the dependencies of each component that has such a limit. */
export interface MemoryLimited {
  /** Default: those of a worker with ample memory. */
  readonly memoryLimits?: MemoryLimits | undefined;
}

export const limitsOf = ({ memoryLimits }: MemoryLimited): MemoryLimits => memoryLimits ?? FULL_LIMITS;
