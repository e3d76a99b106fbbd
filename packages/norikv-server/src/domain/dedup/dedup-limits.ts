// How much a group remembers of its clients' writes. Replicas decide by it, from the same entries and marks: so a group keeps for good the bounds
// that it was made with, and a change needs new ones beside these.
import { LIMITS } from 'norikv-protocol';

/** Sizes are in any unit, the same for all. */
export interface DedupLimits {
  /**
   * Which rules besides:
   *
   * 1  A client that has more than `clientRoom` loses its oldest outcomes. Their time, too, makes retries unknown.
   * 2  It does so only while the group has more than `room`, and nobody is idle for a minute. Sequences alone say what was lost. If an entry has
   *    a sequence twice, one outcome is kept; none of a sequence below the floor that the entry raises. Clients that were forgotten are
   *    remembered from the beginning.
   */
  readonly rules: 1 | 2;
  /** Beyond it the client idle for longest is forgotten. */
  readonly clientsMax: number;
  readonly clientSizeMax: number;
  /** Of all clients; beyond it clients are forgotten, too. */
  readonly totalSizeMax: number;
  /** How much more than needed is freed then, so that not every write has to look for the oldest. */
  readonly slack: number;
  readonly clientSize: number;
  readonly outcomeSize: number;
  /** Of an operation of a batch. */
  readonly operationSize: number;
}

/** Of a group that carries one shard of 1,024: 4,096 outcomes, 1,024 of one client. */
export const SINGLE_SHARD_LIMITS: DedupLimits = {
  rules: 1,
  clientsMax: 1024,
  clientSizeMax: LIMITS.outcomesPerClientMax,
  totalSizeMax: 4096,
  slack: 0,
  clientSize: 0,
  outcomeSize: 1,
  operationSize: 0,
};

const KIB = 1024;
const MIB = 1024 * KIB;

/** Of a group that carries many shards, or all. Sizes are bytes of memory, about. */
export const MULTI_SHARD_LIMITS: DedupLimits = {
  rules: 2,
  clientsMax: Number.POSITIVE_INFINITY,
  clientSizeMax: 2 * MIB,
  totalSizeMax: 16 * MIB,
  slack: 256 * KIB,
  clientSize: 640,
  outcomeSize: 128,
  operationSize: 8,
};
