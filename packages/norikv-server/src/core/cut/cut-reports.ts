import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogEnd } from '../../domain/peer-calls/cut-step.js';

/** The nodes' responses to one step of a cut: for each group, the leader with the highest term. */
export class CutReports {
  readonly #groupCount: number;
  readonly #leaders = new Map<GroupId, { readonly nodeId: string; readonly end: LogEnd }>();
  readonly #failures = new Map<string, NodeError>();

  constructor(groupCount: number) {
    this.#groupCount = groupCount;
  }

  add(nodeId: string, ends: readonly LogEnd[]): void {
    for (const end of ends) {
      const knownTerm = this.#leaders.get(end.group)?.end.term ?? 0;
      if (end.group <= this.#groupCount && end.term > knownTerm) this.#leaders.set(end.group, { nodeId, end });
    }
  }

  addFailure(nodeId: string, error: NodeError): void {
    this.#failures.set(nodeId, error);
  }

  get isComplete(): boolean {
    return this.#leaders.size === this.#groupCount;
  }

  /** The groups that no node has reported. */
  missing(): GroupId[] {
    return Array.from({ length: this.#groupCount }, (_, at) => groupIdAt(at)).filter((id) => !this.#leaders.has(id));
  }

  /** The reported ends, by the node that leads their groups. */
  byLeader(): Map<string, LogEnd[]> {
    const byLeader = new Map<string, LogEnd[]>();
    for (const { nodeId, end } of this.#leaders.values()) {
      if (!byLeader.has(nodeId)) byLeader.set(nodeId, []);
      byLeader.get(nodeId)!.push(end);
    }
    return byLeader;
  }

  /** Explains the missing groups, by the most specific cause among the nodes that host them. */
  missingError(membersOf: (group: GroupId) => readonly string[]): NodeError {
    const missing = this.missing();
    const failures = missing.flatMap((group) =>
      membersOf(group).flatMap((nodeId) => {
        const error = this.#failures.get(nodeId);
        return error === undefined ? [] : [{ group, nodeId, error }];
      }),
    );
    const others = missing.length === 1 ? '' : ` (and ${missing.length - 1} more)`;
    const [failure] = failures;
    const cause = failure === undefined ? '' : ` Node ${failure.nodeId} did not report: ${failure.error.message}`;
    const message =
      `Raft group ${failure?.group ?? missing[0]}${others} has no leader that this node can reach.${cause} ` +
      'Start the nodes that are down, then retry.';
    return new NodeError('QUORUM_UNAVAILABLE', message);
  }
}
