// Protocol messages. docs/formats/swim-packet.md describes their encoding, and wire/message-codec.ts implements it.
import type { Address, MemberState, NodeId } from '../member.js';

/** The protocol version of this implementation. */
export const WIRE_VERSION = 1;

/** A probe. It names the expected boot and incarnation, so that a restarted target can correct the sender. */
export interface Ping {
  readonly type: 'ping';
  readonly seq: number;
  readonly target: NodeId;
  readonly boot: number;
  readonly incarnation: number;
  readonly from: NodeId;
}

/** The response of `from` to a ping. `via` is the indirect prober that relayed it, or empty if it is direct. */
export interface Ack {
  readonly type: 'ack';
  readonly seq: number;
  readonly from: NodeId;
  readonly boot: number;
  readonly incarnation: number;
  readonly via: NodeId;
}

/** Sent by an indirect prober that got no ack from the target. Shows that the prober itself is reachable. */
export interface Nack {
  readonly type: 'nack';
  readonly seq: number;
  readonly from: NodeId;
}

/** Asks another member for an indirect probe (SWIM's ping-req). */
export interface PingRequest {
  readonly type: 'ping-request';
  readonly seq: number;
  readonly target: NodeId;
  readonly address: Address;
  readonly boot: number;
  readonly incarnation: number;
  /** The indirect prober sends a {@link Nack} if it has no ack after this time. */
  readonly waitMs: number;
  readonly from: NodeId;
}

/** A member's announcement of itself. Only that member creates it; others gossip it. */
export interface Alive {
  readonly type: 'alive';
  readonly id: NodeId;
  readonly address: Address;
  readonly boot: number;
  readonly incarnation: number;
  readonly zone: string;
  readonly metadata: Uint8Array;
  readonly versionMin: number;
  readonly versionMax: number;
}

/** `from` suspects `id`. It used `helpers` indirect probers, of which `nacks` sent a nack. */
export interface Suspect {
  readonly type: 'suspect';
  readonly id: NodeId;
  readonly incarnation: number;
  readonly from: NodeId;
  readonly helpers: number;
  readonly nacks: number;
}

/** The suspicion of `id` timed out on `from` (SWIM's confirm). */
export interface Dead {
  readonly type: 'dead';
  readonly id: NodeId;
  readonly incarnation: number;
  readonly from: NodeId;
  readonly suspectedBy: readonly NodeId[];
}

/** A member left gracefully. */
export interface Left {
  readonly type: 'left';
  readonly id: NodeId;
  readonly incarnation: number;
}

/** An application broadcast. */
export interface UserMessage {
  readonly type: 'user';
  readonly from: NodeId;
  readonly boot: number;
  /** The sender's counter. Starts at 1 in each boot. */
  readonly seq: number;
  readonly data: Uint8Array;
}

/** Informs a node that an earlier node at `address` has its ID. */
export interface Conflict {
  readonly type: 'conflict';
  readonly id: NodeId;
  readonly boot: number;
  readonly address: Address;
}

/** A message in a datagram. */
export type Message = Ping | Ack | Nack | PingRequest | Alive | Suspect | Dead | Left | UserMessage | Conflict;

/** A message that is disseminated by gossip. */
export type Rumour = Alive | Suspect | Dead | Left | UserMessage;

/** One member's state in a push-pull. */
export interface MemberRecord {
  readonly alive: Alive;
  readonly state: MemberState;
  readonly ageMs: number;
}

/** A full state sync. Carries the sender's state and requests the receiver's. */
export interface PushPull {
  readonly type: 'push-pull';
  /** True for a join, which makes the receiver check for an ID conflict. */
  readonly join: boolean;
  /** The sender's record comes first. */
  readonly records: readonly MemberRecord[];
}

/** The response to {@link PushPull}. */
export interface PushPullReply {
  readonly type: 'push-pull-reply';
  readonly records: readonly MemberRecord[];
}

/** Why a request was rejected. */
export type RefusalReason = 'id-conflict' | 'version';

/** The response to a rejected request. */
export interface Refusal {
  readonly type: 'refusal';
  readonly reason: RefusalReason;
  /** For `id-conflict`, the address of the node that has the ID. */
  readonly address: Address;
}

/** A TCP connection carries one request and one reply. */
export type StreamRequest = Ping | PushPull;
export type StreamReply = Ack | PushPullReply | Refusal;
