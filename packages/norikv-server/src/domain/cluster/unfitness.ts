// The order of the reasons for which a replica should not lead (docs/rules.md, 34). Nodes compare these numbers in their
// messages, so a change of the order needs a feature level.

/**
 * The mildest reasons, which a node reports to the others. A slow disk delays requests, a missing link fails some, and
 * lost entries stop all writes. With `quorum` or `replication`, a node also declines every transfer.
 */
export const PENALTIES = { disk: 1, link: 2, quorum: 2, replication: 3 } as const;

/** The reasons that make a replica ineligible, from better to worse. Each is worse than any penalty. */
const INELIGIBILITIES = [
  // The node's clock is skewed. It serves everything, by the majority's time.
  'clock',
  // The node's disk is full. It serves reads.
  'space',
  // The node cannot write or compact tables. It serves reads, and can apply few further entries.
  'storage',
  // Some keys of the replica are unreadable.
  'damaged',
  // The replica differs from the majority, so its responses may be wrong. It takes over from no leader.
  'diverged',
] as const;

export type Ineligibility = (typeof INELIGIBILITIES)[number];
export type ReplicaIneligibility = Extract<Ineligibility, 'damaged' | 'diverged'>;
export type NodeIneligibility = Exclude<Ineligibility, ReplicaIneligibility>;

/** Each reason outweighs all milder ones together, so those only break a tie. */
const weightOf = (reason: Ineligibility): number =>
  reason === 'diverged' ? Number.POSITIVE_INFINITY : 2 ** INELIGIBILITIES.indexOf(reason);

/** The severity for nori-raft's `setLeaderEligible`. */
export const severityOf = (reasons: Iterable<Ineligibility>): number =>
  [...reasons].reduce((sum, reason) => sum + weightOf(reason), 0);
