import type { GroupId } from '../../domain/cluster/groups.js';
import { GroupSet } from '../../domain/peer-calls/scan-part.js';
import type { GroupPeers } from '../../ports/group-peers.js';

/**
 * Tracks the groups that a page still needs, called open.
 *
 * A group is covered once a node has read it. It is also covered, as empty, once a majority of its initial replicas
 * report that they were never created: a leader would have needed the vote of one of them. These reports were requested
 * after the scan began, so they also hold for that moment.
 */
export class ScanCoverage {
  readonly open: GroupSet;
  readonly #peers: GroupPeers;
  /** By group: a bit for each initial replica that was never created. */
  readonly #blank: number[] = [];
  #openCount = 0;

  constructor(groups: Iterable<GroupId>, groupCount: number, peers: GroupPeers) {
    this.open = GroupSet.ofSize(groupCount);
    this.#peers = peers;
    for (const group of groups) {
      this.open.add(group);
      this.#openCount++;
    }
  }

  get openCount(): number {
    return this.#openCount;
  }

  /** Accepts one node's read of a group. Returns false if the group is already covered, because only one may count. */
  serve(group: GroupId): boolean {
    if (!this.open.has(group)) return false;
    this.open.delete(group);
    this.#openCount--;
    return true;
  }

  /** Records that a node has never had a replica of the group. */
  blank(group: GroupId, nodeId: string): void {
    if (!this.open.has(group)) return;
    const initialHosts = this.#peers.initialMembersOf(group);
    const at = initialHosts.indexOf(nodeId);
    if (at < 0) return;
    this.#blank[group] = (this.#blank[group] ?? 0) | (1 << at);
    let votes = 0;
    for (let bits = this.#blank[group]!; bits !== 0; bits &= bits - 1) votes++;
    if (votes > initialHosts.length / 2) this.serve(group);
  }
}
