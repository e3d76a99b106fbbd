import type { ContactReport } from '../../ports/contact.js';

/** Where a Raft group has its replicas. */
export interface PlacedGroup {
  readonly id: number;
  readonly members: readonly string[];
  readonly quorum: number;
}

/**
 * The links and leaders of the cluster at one moment, from the reports of this node and its peers.
 *
 * A peer without a report sees no fault. Its links and replicas are assumed to work.
 */
export class ContactMap {
  readonly #reports: ReadonlyMap<string, { unlinked: Set<string>; leaderless: Set<number>; isDiskStalled: boolean }>;
  readonly #leaders = new Map<number, string>();
  readonly #up: ReadonlySet<string>;

  /**
   * @param members all members, including this node
   * @param isPresent whether gossip reports a member as alive or suspect
   */
  constructor(
    own: ContactReport,
    peers: readonly ContactReport[],
    members: readonly string[],
    isPresent: (nodeId: string) => boolean,
  ) {
    // This node's report is the most recent, so its leaders replace those of the others.
    const reports = [...peers, own];
    this.#reports = new Map(
      reports.map(({ nodeId, unlinked, leaderless, isDiskStalled }) => [
        nodeId,
        { unlinked: new Set(unlinked), leaderless: new Set(leaderless), isDiskStalled },
      ]),
    );
    for (const report of reports) {
      for (const { nodeId, groups } of report.leaders) {
        // A follower still names a crashed leader until its election timeout.
        if (this.areLinked(report.nodeId, nodeId)) for (const group of groups) this.#leaders.set(group, nodeId);
      }
    }
    const linked = members.filter((id) => this.areLinked(own.nodeId, id));
    const reached = members.filter((id) => isPresent(id) && linked.some((peer) => this.areLinked(peer, id)));
    this.#up = new Set([...linked, ...reached]);
  }

  /** Raft and calls need both directions, so the report of either end breaks a link. */
  areLinked(one: string, other: string): boolean {
    return !this.#reports.get(one)?.unlinked.has(other) && !this.#reports.get(other)?.unlinked.has(one);
  }

  /** Whether this node or one of its linked peers has a link to the member. */
  isUp(nodeId: string): boolean {
    return this.#up.has(nodeId);
  }

  leaderOf(group: number): string | undefined {
    return this.#leaders.get(group);
  }

  /** Whether the group has a leader, or could elect one. */
  hasQuorum({ id, members, quorum }: PlacedGroup): boolean {
    const working = members.filter((nodeId) => {
      const report = this.#reports.get(nodeId);
      return this.isUp(nodeId) && !report?.isDiskStalled && !report?.leaderless.has(id);
    });
    const copiesUnder = (leader: string): number => working.filter((nodeId) => this.areLinked(leader, nodeId)).length;
    return this.leaderOf(id) !== undefined || working.some((leader) => copiesUnder(leader) >= quorum);
  }
}
