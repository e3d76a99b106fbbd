// The health checks of a worker's memory. deploy/prometheus/norikv.rules.yaml has the same thresholds.
import { hostOf, type MemberId } from '../../domain/cluster/hosts.js';
import type { Condition } from './condition.js';

const RESIDENT_SHARE = 0.9;
/** Above this share of live objects, V8 aborts once its collections free too little. */
const HEAP_SHARE = 0.8;
const DEDUP_SHARE = 0.8;

export interface MemoryHealth {
  readonly residentBytes: number;
  /** The worker's share of the container or machine. */
  readonly usableBytes: number;
  /** The use and the limit of V8's old generation. */
  readonly heapUsedBytes: number;
  readonly heapBytes: number;
}

/** The memory that a member has for its deduplication tables. */
export interface DedupRoom {
  readonly memberId: MemberId;
  readonly bytes: number;
}

/** The deduplication tables of all replicas of a worker. */
export interface DedupHealth {
  readonly bytes: number;
  readonly clients: number;
  /** Of the member that has the least memory for them. */
  readonly room: DedupRoom | undefined;
  readonly isRefusing: boolean;
}

const mib = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;

export const memoryConditions = ({ memory }: { readonly memory?: MemoryHealth | undefined }): Condition[] => {
  if (memory === undefined) return [];
  const { residentBytes, usableBytes, heapUsedBytes, heapBytes } = memory;
  const conditions: Pick<Condition, 'subject' | 'message' | 'advice'>[] = [];
  if (residentBytes > RESIDENT_SHARE * usableBytes) {
    conditions.push({
      subject: 'resident',
      message: `This node uses ${mib(residentBytes)} of its ${mib(usableBytes)} of memory, and may be killed.`,
      advice: 'Give it more memory, or lower memory-budget.',
    });
  }
  if (heapUsedBytes > HEAP_SHARE * heapBytes) {
    conditions.push({
      subject: 'heap',
      message: `This node uses ${mib(heapUsedBytes)} of its JavaScript heap of ${mib(heapBytes)}, and may abort.`,
      advice: 'Give it more memory, or raise --max-old-space-size in NODE_OPTIONS.',
    });
  }
  return conditions.map((condition) => ({ ...condition, code: 'MEMORY_LOW', isCritical: false }));
};

export const dedupConditions = ({ dedup }: { readonly dedup?: DedupHealth | undefined }): Condition[] => {
  if (dedup?.room === undefined || dedup.bytes <= DEDUP_SHARE * dedup.room.bytes) return [];
  const { bytes, clients, room, isRefusing } = dedup;
  const smallest = hostOf(room.memberId);
  const message =
    `The deduplication tables on this node take ${mib(bytes)} for ${clients} clients, and node ${smallest} has ` +
    `memory for ${mib(room.bytes)}. Writes of new clients ${isRefusing ? 'are' : 'may soon be'} refused.`;
  const advice =
    `Reuse clients, because each is kept for 10 minutes. Or give ${smallest} more memory. ` +
    'With users, norikv top --keys names the largest holders.';
  // Not critical: tables that nobody writes to stay full, although the next write would empty them.
  return [{ code: 'DEDUP_MEMORY_LOW', subject: '', isCritical: false, message, advice }];
};
