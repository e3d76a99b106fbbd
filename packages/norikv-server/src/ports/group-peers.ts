import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';

/** The members of the data groups, and the calls that scans and forwarding make to them. */
export interface GroupPeers {
  readonly nodeId: MemberId;
  /** The other members that this node is connected to. */
  reachable(): readonly MemberId[];
  /** The members with a replica of a group, the preferred leader first. Empty if the group is unknown. */
  membersOf(group: GroupId): readonly MemberId[];
  /**
   * The member of each of the group's initial replicas, or an empty string for a replica that has been removed. If a
   * majority of them has never stored anything, the group has never had a leader and is empty.
   */
  initialMembersOf(group: GroupId): readonly MemberId[];
  /** Requests a node's part of a scan page. @throws NodeError */
  scanPart(nodeId: MemberId, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /** Requests the read indexes of the groups that a node leads. @throws NodeError */
  readIndexes(nodeId: MemberId, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /** Forwards a request (domain/peer-calls/forwarded-operation.ts). @throws NodeError */
  forward(nodeId: MemberId, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
}
