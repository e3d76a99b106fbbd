import { LIMITS } from 'norikv-protocol';
import { ONLY_GROUP_SHARES, SHARD_COUNT } from '../cluster/groups.js';
import { GENERATION_CLIENTS_MAX } from './evicted-clients.js';

/**
 * The size limits of a deduplication table. All sizes in one set have the same unit.
 *
 * Replicas must evict alike, so only a log entry gives a group other limits. Never change a set: add a new one.
 */
export interface DedupLimits {
  /**
   * The eviction rules:
   *
   *  1. A client above `clientSizeMax` loses its oldest outcomes. Their timestamps also make earlier retries unknown.
   *  2. A client loses outcomes only while the table is above `totalSizeMax` and no client has been idle for a minute.
   *     Only sequences record what was evicted. If an entry has a sequence twice, one outcome is kept. None is kept for
   *     a sequence below the floor that the entry raises. Evicted clients are tracked from the start.
   */
  readonly rules: 1 | 2;
  /** Above this count, the least recently used client is evicted. */
  readonly clientsMax: number;
  readonly clientSizeMax: number;
  /** The limit for all clients together. Clients are evicted above it, too. */
  readonly totalSizeMax: number;
  /** How much extra an eviction frees, so that not every write has to evict. */
  readonly slack: number;
  /** A generation of evicted clients ends early at this count. */
  readonly generationClientsMax: number;
  readonly clientSize: number;
  readonly outcomeSize: number;
  /** The size of one operation of a batch. */
  readonly operationSize: number;
  /** The size of one byte of a transaction's verdict. A power of two, so that sums are exact. */
  readonly verdictByteSize: number;
}

/** For a group with one of the 1,024 shards: 4,096 outcomes, and 1,024 per client. Verdicts get at most 2 MiB. */
export const SINGLE_SHARD_LIMITS: DedupLimits = {
  rules: 1,
  clientsMax: 1024,
  clientSizeMax: LIMITS.outcomesPerClientMax,
  totalSizeMax: 4096,
  slack: 0,
  generationClientsMax: GENERATION_CLIENTS_MAX,
  clientSize: 0,
  outcomeSize: 1,
  operationSize: 0,
  verdictByteSize: 1 / 512,
};

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * For a group with several shards. Sizes are approximate bytes of memory. The 65,536 writes that an SDK client may have
 * in flight fit in any order, as long as other clients leave 8.5 MiB free.
 */
export const MULTI_SHARD_LIMITS: DedupLimits = {
  rules: 2,
  clientsMax: Number.POSITIVE_INFINITY,
  clientSizeMax: 2 * MIB,
  totalSizeMax: 16 * MIB,
  slack: 256 * KIB,
  generationClientsMax: GENERATION_CLIENTS_MAX,
  clientSize: 640,
  outcomeSize: 128,
  operationSize: 8,
  verdictByteSize: 1,
};

/** For a cluster's only group, from its first entry of format 7 on. */
export const RAISED_LIMITS: DedupLimits = {
  ...MULTI_SHARD_LIMITS,
  clientSizeMax: ONLY_GROUP_SHARES * MULTI_SHARD_LIMITS.clientSizeMax,
  totalSizeMax: ONLY_GROUP_SHARES * MULTI_SHARD_LIMITS.totalSizeMax,
  slack: MIB,
  generationClientsMax: ONLY_GROUP_SHARES * GENERATION_CLIENTS_MAX,
};

/** The limits of a new group in a cluster with this many groups. */
export const dedupLimitsFor = (groupCount: number): DedupLimits =>
  groupCount === SHARD_COUNT ? SINGLE_SHARD_LIMITS : MULTI_SHARD_LIMITS;
