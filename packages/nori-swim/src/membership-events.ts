import type { Address, Member, NodeId, Reachability } from './member.js';

/** Details of a failed probe by this node. */
export interface ProbeEvidence {
  /** The timeout of the direct ping. */
  readonly timeoutMs: number;
  /** The indirect probers. `nack` means that the prober responded but got no ack either. */
  readonly helpers: readonly { readonly id: NodeId; readonly answer: 'nack' | 'silent' }[];
  /** Result of the TCP ping, or `off` if the fallback is disabled. */
  readonly tcp: 'failed' | 'no-answer' | 'off';
}

/** An event from `Swim.events()`. Events are in the order in which this node observed them. */
export type MembershipEvent =
  | {
      readonly type: 'alive';
      readonly member: Member;
      /** `restarted`: a new run of its process. `returned`: it was dead or left. `refuted`: it was suspect. */
      readonly reason: 'joined' | 'restarted' | 'returned' | 'refuted';
    }
  | {
      readonly type: 'suspect';
      readonly member: Member;
      /** The accuser, which can be this node. */
      readonly by: NodeId;
      /** Number of indirect probers that the accuser used. `nacks` of them sent a nack. */
      readonly helpers: number;
      readonly nacks: number;
      /** Present if this node is the accuser. */
      readonly evidence?: ProbeEvidence;
    }
  | {
      readonly type: 'confirm';
      readonly member: Member;
      /** The node on which the suspicion timed out. */
      readonly by: NodeId;
      /** The members that suspected it. */
      readonly suspectedBy: readonly NodeId[];
      /** How long this node suspected it, or 0 if it never did. */
      readonly suspectedMs: number;
    }
  | { readonly type: 'leave'; readonly member: Member }
  | { readonly type: 'update'; readonly member: Member }
  | {
      readonly type: 'reachability';
      readonly member: Member;
      readonly path: 'udp' | 'tcp';
      readonly now: Exclude<Reachability, 'unknown'>;
    }
  | { readonly type: 'message'; readonly from: NodeId; readonly data: Uint8Array }
  /** This node was paused, and discarded its probes in flight. */
  | { readonly type: 'paused'; readonly pausedMs: number }
  /** An earlier node with the same ID is alive, so this node has stopped. */
  | { readonly type: 'conflict'; readonly id: NodeId; readonly address: Address; readonly otherAddress: Address }
  /** The reader was too slow and missed this many events. Call `view()` to resynchronize. */
  | { readonly type: 'lost'; readonly events: number };
