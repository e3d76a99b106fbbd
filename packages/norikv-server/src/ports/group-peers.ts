// The driven port to the other nodes as those that have groups: who can be asked for what, and the asking.
import type { GroupId } from '../domain/cluster/groups.js';

/** The nodes that share the groups with this one. Groups are numbered from 1. */
export interface GroupPeers {
  readonly nodeId: string;
  /** Other nodes that can be asked now. */
  reachable(): readonly string[];
  /** Nodes that have a replica of a group, the one that is to lead first. Empty: nobody knows. */
  hostsOf(group: GroupId): readonly string[];
  /**
   * The replicas that a group began with, by position: the node that has each. Empty text: one that is no longer where it was.
   * A group of which most of them never had anything has never had a leader, and so nothing.
   */
  initialHostsOf(group: GroupId): readonly string[];
  /** Asks a node for its part of a scan. @throws NodeError */
  scanPart(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /** Has a node do what this one was asked for (domain/peer-calls/forwarded-operation.ts). @throws NodeError */
  forward(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}
