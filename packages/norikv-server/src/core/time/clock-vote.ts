// Decides the cluster's time from clock readings. Every time here is an offset from the local monotonic clock, so
// readings that arrived at different moments can be compared.

import type { HostCount, MemberId } from '../../domain/cluster/hosts.js';

/** The reading of one peer. */
export interface PeerClock {
  readonly nodeId: MemberId;
  readonly wallMs: number;
  /** The cluster's time, if that peer has confirmed it. */
  readonly confirmedMs: number | undefined;
}

/** The lower median; undefined for no values. */
const median = (values: readonly number[]): number | undefined =>
  values.toSorted((a, b) => a - b)[(values.length - 1) >> 1];

/** A wall clock that a majority of the `hosts` is within `maxSkewMs` of, preferably this node's own. */
export const majorityTime = (
  ownMs: number,
  peers: readonly PeerClock[],
  hosts: HostCount,
  maxSkewMs: number,
): number | undefined => {
  const clocks = [ownMs, ...peers.map(({ wallMs }) => wallMs)];
  const hasMajority = (ms: number): boolean =>
    2 * clocks.filter((other) => Math.abs(other - ms) <= maxSkewMs).length > hosts;
  return hasMajority(ownMs) ? ownMs : median(clocks.filter(hasMajority));
};

/** What this node itself knows. */
export interface OwnClock {
  readonly wallMs: number;
  /** The time that it last confirmed. Undefined if this process has confirmed none. */
  readonly heldMs: number | undefined;
  /** The wall clock has jumped since then, or the monotonic clock has paused. */
  readonly hasJumped: boolean;
}

/**
 * The best time when no majority of wall clocks agrees: one that a majority confirmed earlier, else the median of all
 * hosts' clocks if there are three or more. Undefined: the time cannot be known.
 */
export const fallbackTime = (own: OwnClock, peers: readonly PeerClock[], hosts: HostCount): number | undefined => {
  if (peers.length === 0) return undefined;
  if (own.heldMs !== undefined && !own.hasJumped) return own.heldMs;
  const confirmedMs = median(peers.flatMap((peer) => peer.confirmedMs ?? [])) ?? own.heldMs;
  if (confirmedMs !== undefined || hosts < 3 || peers.length + 1 < hosts) return confirmedMs;
  return median([own.wallMs, ...peers.map(({ wallMs }) => wallMs)]);
};
