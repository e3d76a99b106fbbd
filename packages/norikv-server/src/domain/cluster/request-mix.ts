// Whether a cluster with one Raft group would serve its requests faster or slower after a split.
import { REPLICATION_FACTOR } from './groups.js';

/** Numbers of requests. The first two need one shard, and include the transactions and scans that do. */
export type RequestMix = Record<'reads' | 'writes' | 'spreadReads' | 'spreadWrites', number>;

export const emptyMix = (): RequestMix => ({ reads: 0, writes: 0, spreadReads: 0, spreadWrites: 0 });

export const REQUEST_KINDS = Object.keys(emptyMix()) as readonly (keyof RequestMix)[];

/**
 * The CPU time of a request, in units of what a transfer costs the leader of one group, which is 55 % of the three
 * replicas' total. That leader limits the rate of one group. After a split, all members share the total.
 *
 * The spread writes are the mean of the transactions in docs/operations/split.md. The spread reads are its scan, tripled
 * for spread leaders like those. Requests of one shard cost half as much again after a split, because batches shrink.
 */
const LEADER_COST: RequestMix = { reads: 0.2, writes: 0.8, spreadReads: 4.5, spreadWrites: 2.2 };
const TOTAL_COST_AFTER: RequestMix = { reads: 0.3, writes: 2.2, spreadReads: 34, spreadWrites: 35 };

export const totalOf = (mix: RequestMix): number => REQUEST_KINDS.reduce((sum, kind) => sum + mix[kind], 0);

/** The share of the requests that need several shards. */
export const spreadShareOf = (mix: RequestMix): number => (mix.spreadReads + mix.spreadWrites) / (totalOf(mix) || 1);

/** The number of members from which the cluster serves this mix at least as fast after a split. 0 without requests. */
export const membersToBreakEven = (mix: RequestMix, replicationFactor: number): number => {
  const cost = (costs: RequestMix, copies: number): number =>
    mix.reads * costs.reads +
    mix.spreadReads * costs.spreadReads +
    copies * (mix.writes * costs.writes + mix.spreadWrites * costs.spreadWrites);
  return Math.ceil(cost(TOTAL_COST_AFTER, replicationFactor / REPLICATION_FACTOR) / (cost(LEADER_COST, 1) || 1));
};
