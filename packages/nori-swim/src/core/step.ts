// The inputs and outputs of `SwimCore.step`.
import type { Address, NodeId } from '../member.js';
import type { MembershipEvent } from '../membership-events.js';
import type { Message, Refusal, StreamReply, StreamRequest } from './messages.js';

/** A source of numbers in [0, 1). */
export type Random = () => number;

/** An input to the core. */
export type CoreInput =
  /** The time `nextWakeMs` was reached. Harmless at any other time. */
  | { readonly type: 'tick' }
  /** A datagram arrived from `from`, tagged with `realm`. */
  | { readonly type: 'packet'; readonly from: Address; readonly messages: readonly Message[]; readonly realm?: string }
  /** A request arrived on a stream. The response is a `reply` action with the same `stream`. */
  | { readonly type: 'request'; readonly stream: number; readonly from: Address; readonly message: StreamRequest }
  /** The result of a `request` action. */
  | { readonly type: 'reply'; readonly exchange: number; readonly message: StreamReply }
  | { readonly type: 'no-reply'; readonly exchange: number; readonly reason: 'failed' | 'no-answer' }
  /** Join through the node at `to`. A `joined` or `join-failed` action with this ticket follows. */
  | { readonly type: 'join'; readonly ticket: number; readonly to: Address }
  /** Find out whether the node at `to` is of another realm, without joining it. */
  | { readonly type: 'inspect'; readonly to: Address }
  /** Leave gracefully. A `left` action follows. */
  | { readonly type: 'leave' }
  /** Gossip bytes to all members. */
  | { readonly type: 'broadcast'; readonly data: Uint8Array }
  | { readonly type: 'metadata'; readonly metadata: Uint8Array }
  /** The maximum event loop lag since the previous report. */
  | { readonly type: 'loop-delay'; readonly delayMs: number };

/** An action that the driver must perform. */
export type CoreAction =
  /** Send one datagram, tagged with `realm` if there is one. */
  | { readonly type: 'send'; readonly to: Address; readonly messages: readonly Message[]; readonly realm?: string }
  /** Send a request on a new stream. Report `reply` or `no-reply` within `timeoutMs`. */
  | {
      readonly type: 'request';
      readonly exchange: number;
      readonly to: Address;
      readonly message: StreamRequest;
      readonly timeoutMs: number;
    }
  | { readonly type: 'reply'; readonly stream: number; readonly message: StreamReply }
  | { readonly type: 'event'; readonly event: MembershipEvent }
  /** Persist this incarnation. The next run must start above it. */
  | { readonly type: 'persist'; readonly incarnation: number }
  | { readonly type: 'joined'; readonly ticket: number; readonly id: NodeId }
  | {
      readonly type: 'join-failed';
      readonly ticket: number;
      readonly reason: 'failed' | 'no-answer' | Refusal;
    }
  | { readonly type: 'left' }
  /** A probe ended. `rttMs` is set for a direct ack, and `helper` means an indirect one. */
  | { readonly type: 'probed'; readonly result: 'direct' | 'helper' | 'tcp' | 'failed'; readonly rttMs?: number }
  /** An incoming message was dropped. */
  | { readonly type: 'ignored'; readonly reason: IgnoredReason };

/** Why a well-formed message was dropped. */
export type IgnoredReason =
  | 'misdirected'
  /** It comes from another realm. */
  | 'other-cluster'
  | 'members-full'
  | 'messages-full'
  | 'relays-full'
  | 'unknown-origin'
  /** Its incarnation is implausibly high. */
  | 'far-future'
  | 'version';
