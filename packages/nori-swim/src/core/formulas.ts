// Protocol formulas from SWIM (Das, Gupta, Motivala, 2002), Lifeguard (Dadgar, Phillips, Currey, 2017) and memberlist.
// `members` includes the local node.

/**
 * Number of times a node transmits a rumour: `mult * ceil(log10(members + 1))`, and at least `2 * mult` from 6 members
 * on. With only 4 transmissions, one rumour in fourteen would miss one of nine members.
 */
export function retransmitLimit(members: number, mult: number): number {
  return mult * Math.max(members < 6 ? 1 : 2, Math.ceil(Math.log10(members + 1)));
}

/** Minimum suspicion timeout: `mult * max(1, log10(members)) * probeInterval`. */
export function suspicionMinMs(members: number, mult: number, probeIntervalMs: number): number {
  return mult * Math.max(1, Math.log10(Math.max(1, members))) * probeIntervalMs;
}

/**
 * Number of independent confirmations that reduce the suspicion timeout to its minimum. memberlist uses 0 when there
 * are fewer than `mult` members, which disables this part of Lifeguard for three nodes. This version uses as many as
 * the cluster can supply.
 */
export function confirmationsWanted(members: number, mult: number): number {
  return Math.max(0, Math.min(mult - 2, members - 2));
}

/** The suspicion timeout. It falls logarithmically from `maxMs` to `minMs` as confirmations arrive. */
export function suspicionTimeoutMs(confirmations: number, wanted: number, minMs: number, maxMs: number): number {
  if (wanted === 0) return minMs;
  const share = Math.log(confirmations + 1) / Math.log(wanted + 1);
  return Math.max(minMs, maxMs - (maxMs - minMs) * share);
}

/** The push-pull interval. Above 32 members it grows with the logarithm of the cluster size. */
export function pushPullIntervalMs(members: number, baseMs: number): number {
  if (members <= 32) return baseMs;
  return baseMs * (Math.ceil(Math.log2(members) - Math.log2(32)) + 1);
}
