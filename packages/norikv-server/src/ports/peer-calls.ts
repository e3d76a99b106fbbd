// The port for calls between nodes: all peer traffic other than Raft and gossip (docs/formats/peer-call.md).

import type { MemberId } from '../domain/cluster/hosts.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';

/** The number on the wire of each call in {@link PEER_CALLS}. */
export const PEER_METHOD = Object.fromEntries(
  Object.entries(PEER_CALLS).map(([name, { method }]) => [name, method]),
) as {
  readonly [Name in keyof typeof PEER_CALLS]: (typeof PEER_CALLS)[Name]['method'];
};

export type PeerMethod = (typeof PEER_METHOD)[keyof typeof PEER_METHOD];

export interface PeerCalls {
  /** The nodes that this one is connected to. */
  reachable(): readonly MemberId[];
  /**
   * @throws NodeError the callee's error, or `UNAVAILABLE` if no response arrives. `isLost` is set if the callee may
   *   have received the request.
   */
  call(nodeId: MemberId, method: PeerMethod, body: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}

/** Serves the calls of one method. @throws NodeError, which is sent to the caller */
export type CallHandler = (body: Uint8Array, from: MemberId) => Promise<Uint8Array>;

/** Serves calls from other nodes. @throws NodeError, which is sent to the caller */
export type PeerHandler = (from: string, method: number, body: Uint8Array) => Promise<Uint8Array>;

/** A request or response with a larger body uses the bulk lane, so that heartbeats do not wait behind it. */
export const CONTROL_BYTES_MAX = 64 * 1024;
