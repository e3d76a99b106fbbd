/** A node's unique name, stable across restarts: 1 to 128 bytes of UTF-8 without control characters. */
export type NodeId = string;

/** `host:port` with an IP address as host; IPv6 in brackets. */
export type Address = string;

/**
 * - `alive`
 * - `suspect`: failed a probe and can still refute the suspicion
 * - `dead`: the suspicion timed out
 * - `left`: left gracefully
 *
 * Within one incarnation, the state only moves down this list. A higher incarnation, which only the member itself can
 * create, makes it `alive` again.
 */
export type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

/** Whether this node can reach a member over one transport. `unknown` until it has been tried. */
export type Reachability = 'reachable' | 'unreachable' | 'unknown';

/** A member as this node sees it. */
export interface Member {
  readonly id: NodeId;
  readonly address: Address;
  /** Its `zone` option, or empty. */
  readonly zone: string;
  /** Up to 512 bytes of application data. Do not modify them. */
  readonly metadata: Uint8Array;
  readonly state: MemberState;
  /** Only the member raises it: on start, on refutation and when its metadata changes. */
  readonly incarnation: number;
  /** Identifies one run of the member's process. Later runs have higher numbers. */
  readonly boot: number;
  /** Time in the current state, as observed by this node. */
  readonly stateAgeMs: number;
  /** Round-trip time of the last direct ping. */
  readonly rttMs: number | undefined;
  /** `unreachable` after three consecutive probes that succeeded only indirectly or over TCP. */
  readonly udp: Reachability;
  /** Result of the last TCP attempt. */
  readonly tcp: Reachability;
  /** While it is suspect: its accusers, in order. */
  readonly suspectedBy: readonly NodeId[];
}

/** One node's view of the cluster. */
export interface SwimView {
  /** This node itself. */
  readonly self: Member;
  /** All other members, including dead and left ones that are still retained. */
  readonly others: readonly Member[];
  /** Lifeguard's local health score, from 0 (healthy) to 7. Probes are slower by a factor of this plus one. */
  readonly localHealth: number;
  /** Number of rumours and user messages in the gossip queue. */
  readonly pendingRumours: number;
}
