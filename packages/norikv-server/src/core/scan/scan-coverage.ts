// Which groups a page of a scan still has to hear of. A group is settled by whoever led it and read it, or by most of the replicas that
// it began with, if they never had anything of it: a leader would have needed the vote of one of them. What they say is
// true of the moment of the call, since they were asked after it.

import type { GroupId } from '../../domain/cluster/groups.js';
import { GroupSet } from '../../domain/peer-calls/scan-part.js';
import type { GroupPeers } from '../../ports/group-peers.js';

export class ScanCoverage {
  readonly open: GroupSet;
  readonly #peers: GroupPeers;
  /** By group: which of its founders never had it, as bits by position. */
  readonly #blank: Uint32Array;
  #openCount = 0;

  constructor(groups: Iterable<GroupId>, groupCount: number, peers: GroupPeers) {
    this.open = GroupSet.ofSize(groupCount);
    this.#peers = peers;
    this.#blank = new Uint32Array(groupCount + 1);
    for (const group of groups) {
      this.open.add(group);
      this.#openCount++;
    }
  }

  /** Groups that nobody has spoken for. */
  get openCount(): number {
    return this.#openCount;
  }

  /** Somebody speaks for a group. False: somebody has before, and the page has room for one. */
  serve(group: GroupId): boolean {
    if (!this.open.has(group)) return false;
    this.open.delete(group);
    this.#openCount--;
    return true;
  }

  /** A node says that it never had anything of a group. */
  blank(group: GroupId, nodeId: string): void {
    if (!this.open.has(group)) return;
    const initialHosts = this.#peers.initialHostsOf(group);
    const at = initialHosts.indexOf(nodeId);
    if (at < 0) return;
    this.#blank[group]! |= 1 << at;
    let votes = 0;
    for (let bits = this.#blank[group]!; bits !== 0; bits &= bits - 1) votes++;
    if (votes > initialHosts.length / 2) this.serve(group);
  }
}
