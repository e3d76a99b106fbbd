// Events and counters of the TCP transport.
import type { Lane, NodeId } from '../multi/ports.js';

/** `out`: dialled by this node, for sending. `in`: accepted by it, for receiving. */
export type ConnectionDirection = 'in' | 'out';

/** Why a handshake failed; see docs/formats/peer-connection.md. */
export type RefusalReason =
  | 'version'
  | 'malformed'
  | 'cluster'
  | 'self'
  | 'wrong-node'
  | 'unknown-node'
  | 'certificate'
  | 'incarnation'
  /** Not accepted for now, for example because another process is connected under this node id. */
  | 'deferred'
  /** The TLS handshake failed, or only one side uses TLS. */
  | 'tls'
  /** The handshake timed out. */
  | 'timeout'
  /** Too many connections have not completed the handshake. */
  | 'busy';

export const TLS_PROBLEMS = ['plaintext', 'no-tls', 'closed', 'untrusted', 'expired', 'misnamed', 'invalid'] as const;

/**
 * Why TLS between two nodes failed.
 *
 * - `plaintext`: the dialler used plaintext, and the acceptor requires TLS.
 * - `no-tls`: the dialler used TLS, and the acceptor has none.
 * - `closed`: the acceptor closed the connection during the TLS handshake.
 * - `untrusted`: the certificate is missing, or no trusted CA has signed it.
 * - `expired`: the certificate or its CA has expired or is not valid yet.
 * - `misnamed`: the certificate does not name the node.
 * - `invalid`: any other fault of the certificate or the handshake.
 *
 * The certificate is this node's if the event is `refused` by the `peer`, and otherwise the peer's.
 */
export type TlsProblem = (typeof TLS_PROBLEMS)[number];

export type DisconnectReason =
  /** The peer closed the connection. */
  | 'closed'
  /** The operating system or TLS reported an error. */
  | 'error'
  /** Nothing was received for four keepalive intervals. */
  | 'silent'
  /** The peer violated the protocol. */
  | 'bad-bytes'
  /** The same node has opened a new connection. */
  | 'replaced'
  /** The node is no longer a peer, or has a new address. */
  | 'removed'
  /** The trusted CAs have changed, so the peer must present its certificate again. */
  | 'renewed';

export type DropReason = 'unknown-peer' | 'unreachable' | 'queue-full';

/** An event of the transport's connections. */
export type PeerEvent =
  | {
      readonly type: 'connected';
      readonly peer: NodeId;
      readonly lane: Lane;
      readonly direction: ConnectionDirection;
      /** The peer's incarnation in the handshake of this connection. The transport always sets it. */
      readonly incarnation?: string;
      /** Set if the connection uses TLS. */
      readonly encrypted?: true;
    }
  | {
      readonly type: 'disconnected';
      readonly peer: NodeId;
      readonly lane: Lane;
      readonly direction: ConnectionDirection;
      readonly reason: DisconnectReason;
      readonly detail: string;
    }
  /** A connection attempt failed, and is retried after `retryMs`. */
  | {
      readonly type: 'dial-failed';
      readonly peer: NodeId;
      readonly lane: Lane;
      readonly detail: string;
      readonly retryMs: number;
      readonly tlsProblem?: TlsProblem;
    }
  /**
   * A handshake failed; `by` is the side that refused. With direction `in`, `peer` is the unverified ID that was
   * claimed.
   */
  | {
      readonly type: 'refused';
      readonly by: 'us' | 'peer';
      readonly direction: ConnectionDirection;
      readonly peer: NodeId | undefined;
      readonly reason: RefusalReason;
      readonly detail: string;
      readonly address: string;
      /** The incarnation of a peer that refused this node's dial. */
      readonly incarnation?: string;
      readonly tlsProblem?: TlsProblem;
    }
  /** `send` dropped a frame. */
  | {
      readonly type: 'dropped';
      readonly peer: NodeId;
      readonly lane: Lane;
      readonly bytes: number;
      readonly reason: DropReason;
    };

/** The fields of a `refused` event that explain it. */
export type RefusalDetails = Pick<Extract<PeerEvent, { type: 'refused' }>, 'detail' | 'incarnation' | 'tlsProblem'>;

/** Totals since the transport was created. */
export interface TransportCounters {
  /** Passed to the operating system. */
  framesSent: number;
  bytesSent: number;
  framesReceived: number;
  bytesReceived: number;
  /** Dropped by `send`. */
  framesDropped: number;
  /** Accepted by `send` and lost with a connection. */
  framesLost: number;
  connects: number;
  disconnects: number;
  dialFailures: number;
  refusals: number;
  /** Connections closed after the handshake because the peer violated the protocol. */
  badConnections: number;
}
