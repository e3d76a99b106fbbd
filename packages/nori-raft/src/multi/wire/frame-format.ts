// Types and constants of the frame format (docs/formats/raft-frame.md).
import { MESSAGE_TYPES } from '../../core/message.js';
import type { Message, MessageType, Snapshot } from '../../types.js';

/** First byte of every frame. */
export const FRAME_VERSION = 1;

/** Second byte of every frame. */
export const FRAME_KIND = {
  messages: 1,
  snapshotChunk: 2,
  snapshotAck: 3,
  introductions: 4,
  confirmationRequest: 5,
  confirmationResponse: 6,
} as const;

/** The frame revision that added read confirmations, and the one that this release announces. */
export const CONFIRMATIONS_REVISION = 1;

/** Version, kind, four counts, the data length, and two timestamps of at least one byte. */
export const MESSAGES_HEADER_BYTES = 24;

/** Fields of a heartbeat or heartbeat response, one per column. This is also its minimum size in bytes. */
export const COLUMNS = 7;

/** The position is the wire code. Code 0 is unused. */
export const FRAME_TYPES: readonly (MessageType | undefined)[] = [undefined, ...MESSAGE_TYPES];

export const MESSAGE_FLAG = { reject: 1, snapshot: 2, all: 3 } as const;
export const ENTRY_FLAG = { confChange: 1, index: 2, term: 4, all: 7 } as const;

/** The position is the wire code, so append only. Code 0 is unused. */
export const ACK_STATUSES: readonly (SnapshotAckStatus | undefined)[] = [
  undefined,
  'accepted',
  'complete',
  'refused',
  'failed',
];

/** Group IDs are below this, so that a doubled difference of two is a safe integer. */
export const GROUP_ID_END = 2 ** 32;

/** Minimum sizes of a message, an entry head and a term query, used to validate counts. */
export const MESSAGE_BYTES_MIN = 13;
export const ENTRY_HEAD_BYTES_MIN = 2;
export const TERM_QUERY_BYTES_MIN = 4;

/** Limits of one frame, enforced by the encoder and the decoder. */
export interface FrameLimits {
  /** Default 8 MiB. Keep the core's `entryBytesMax` well below it, so that any entry fits. */
  readonly frameBytesMax: number;
  /** Messages in a frame, heartbeats included. Default 65,536. */
  readonly messagesMax: number;
  /** Entries in a frame. Default 131,072. */
  readonly entriesMax: number;
}

export const DEFAULT_FRAME_LIMITS: FrameLimits = Object.freeze({
  frameBytesMax: 8 * 1024 * 1024,
  messagesMax: 65_536,
  entriesMax: 131_072,
});

/** A snapshot's metadata, without its data. */
export type SnapshotHead = Omit<Snapshot, 'data'>;

export interface SnapshotChunk {
  readonly groupId: number;
  readonly from: number;
  readonly to: number;
  /** The sending leader's term. */
  readonly term: number;
  /** The same in all chunks of a stream. */
  readonly snapshot: SnapshotHead;
  /** Distinguishes this transfer from others of the same group. */
  readonly streamId: number;
  /** Offset of `bytes` in the snapshot. */
  readonly offset: number;
  readonly last: boolean;
  readonly bytes: Uint8Array;
}

/**
 * `accepted`: continue at the offset. `complete`: the snapshot is installed. `refused`: it is not wanted. `failed`: it
 * could not be received or installed; a retry must start over.
 */
export type SnapshotAckStatus = 'accepted' | 'complete' | 'refused' | 'failed';

export interface SnapshotAck {
  readonly groupId: number;
  /** The replica that receives the snapshot. */
  readonly from: number;
  readonly to: number;
  readonly streamId: number;
  readonly status: SnapshotAckStatus;
  /** Offset of the next expected byte. */
  readonly offset: number;
}

/** A heartbeat or heartbeat response in column form. Instances are reused, so do not retain them. */
export interface HeartbeatNumbers {
  isResponse: boolean;
  /** The sender held a lease and had committed nothing beyond `commit`. */
  isCurrent: boolean;
  groupId: number;
  from: number;
  to: number;
  term: number;
  commit: number;
  context: number;
  transfer: number;
}

export const emptyHeartbeat = (): HeartbeatNumbers => ({
  isResponse: false,
  isCurrent: false,
  groupId: 0,
  from: 0,
  to: 0,
  term: 0,
  commit: 0,
  context: 0,
  transfer: 0,
});

/** Asks whether replica `to` is in the term of its leader `from`. */
export interface TermQuery {
  readonly groupId: number;
  readonly from: number;
  readonly to: number;
  readonly term: number;
}

/** Receives the contents of a frame, in order. */
export interface FrameVisitor {
  /** The sender's clock, and the last receiver clock it had seen when it started the frame (0: none). */
  times?(clock: number, echo: number): void;
  /** Handles a heartbeat or response without allocating a message. If absent or false, `message` is called. */
  heartbeat?(heartbeat: Readonly<HeartbeatNumbers>): boolean;
  /** @param isCurrent see {@link HeartbeatNumbers.isCurrent} */
  message(groupId: number, message: Message, isCurrent: boolean): void;
  snapshotChunk(chunk: SnapshotChunk): void;
  snapshotAck(ack: SnapshotAck): void;
  confirmationRequest?(id: number, queries: readonly TermQuery[]): void;
  confirmationResponse?(id: number, isConfirmed: boolean): void;
}
