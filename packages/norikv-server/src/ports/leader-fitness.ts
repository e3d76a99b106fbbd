// What a node needs in order to judge how well it can lead. `peer/v1/placement.proto` describes the messages.

import type { MemberId } from '../domain/cluster/hosts.js';
import type { ContactReport } from './contact.js';

/** How well a node can lead, by its own account. */
export interface Standing {
  readonly nodeId: MemberId;
  readonly penalty: number;
  /** The reason of the impairment with that penalty. Empty if there is none. */
  readonly reason: string;
  readonly waivesPacing: boolean;
}

export interface ProbeRequest extends Standing {
  readonly requestedBy: string;
  readonly padding?: Uint8Array;
  readonly echoesPadding?: boolean;
}

export interface ProbeResponse {
  readonly syncMs?: number | undefined;
  readonly hostsMissing: number;
  readonly bulkBytes?: number | undefined;
  readonly padding?: Uint8Array;
}

export interface ReachedNode {
  readonly nodeId: MemberId;
  readonly connectedMs: number;
  readonly hostsMissing: number;
}

/** All calls fail as `PeerCalls.call` does. */
export interface Probes {
  probe(nodeId: MemberId, request: ProbeRequest, timeoutMs: number): Promise<ProbeResponse>;
  probeIndirectly(
    via: MemberId,
    request: { nodeId: string; targets: string[] },
    timeoutMs: number,
  ): Promise<readonly ReachedNode[]>;
  exchange(nodeId: MemberId, report: ContactReport, timeoutMs: number): Promise<ContactReport | undefined>;
}

export interface LinkState {
  readonly connectedMs: number;
  /** This node has sent a Raft frame or a request since it last received a frame. */
  readonly isAwaited: boolean;
  readonly framesReceived: number;
}

export interface PeerLinks {
  /** Undefined unless there is a connection in each direction. */
  linkTo(nodeId: MemberId): LinkState | undefined;
  /** While its link is broken, a peer does not count as reachable, and all calls to it but probes fail at once. */
  setBroken(nodeId: MemberId, isBroken: boolean): void;
  /** The bytes that have arrived on a peer's current bulk connection, also of incomplete frames. */
  bulkBytesFrom(nodeId: MemberId): number;
}

/** A reason for which a node leaves leadership to others. */
export interface Impairment {
  readonly reason: 'link' | 'disk' | 'replication' | 'quorum';
  /** A clause about the node, such as "it has no link to node n2". */
  readonly detail: string;
}

export interface FitnessStatus {
  readonly impairments: readonly Impairment[];
  /** The members that other nodes reach, but this one does not. */
  readonly unreachable: readonly string[];
}
