import type { MemberComparison } from './checks/member-comparison.js';
import type { PeerNetwork } from './cluster/peer-network.js';
import type { MachineRunner } from './commands/machine-runner.js';
import { memberById } from './members.js';
import type { NodeGroup } from './node-group.js';
import type { NodeSettings } from './options.js';

/** Election timeouts without progress until a replica counts as stalled. */
const STALL_TIMEOUTS = 3;
/** Election timeouts for which a problem lasts before it becomes a warning. An election after a start takes up to 4. */
const WARN_AFTER_TIMEOUTS = { joining: 2, member: 6 };
/** Election timeouts by which a machine may lag behind the committed commands. */
const LAG_TIMEOUTS = 5;
/** Election timeouts for which a member may be down without a warning, as during its restart. */
const DOWN_TIMEOUTS = 30;

interface MonitoredNode {
  readonly comparison: MemberComparison;
  readonly settings: NodeSettings;
  readonly network: PeerNetwork;
  readonly runner: MachineRunner;
  readonly group: NodeGroup | undefined;
}

/** Finds out why a running node does not serve its calls, for its status, its errors and its warnings. */
export class Health {
  /** What an empty node is waiting for. */
  joinProblem = 'The node is starting.';
  /** What the announcements of each member have revealed, by its incarnation. */
  readonly findings = new Map<string, string>();
  readonly #node: MonitoredNode;
  #position = 0;
  #stalledTimeouts = 0;
  #problemTimeouts = 0;
  #peerListTimeouts = 0;
  /** The commit index at the latest samples, oldest first. */
  readonly #commitIndexes: number[] = [];
  /** By the member's ID. */
  #downTimeouts = new Map<string, number>();

  constructor(node: MonitoredNode) {
    this.#node = node;
  }

  /** Call it once per election timeout. @returns the problems that have lasted long enough for a warning */
  sample(): string[] {
    const { group } = this.#node;
    this.#stalledTimeouts = this.#isBehind ? (this.#hasAdvanced ? 1 : this.#stalledTimeouts + 1) : 0;
    this.#position = this.#currentPosition;
    if (this.#commitIndexes.push(group?.commitIndex ?? 0) > LAG_TIMEOUTS + 1) this.#commitIndexes.shift();
    const problem = this.unavailability;
    const listProblem = problem === undefined ? this.#peerListProblem : undefined;
    this.#problemTimeouts = problem === undefined ? 0 : this.#problemTimeouts + 1;
    this.#peerListTimeouts = listProblem === undefined ? 0 : this.#peerListTimeouts + 1;
    const isLasting =
      this.#problemTimeouts + this.#peerListTimeouts >= WARN_AFTER_TIMEOUTS[group ? 'member' : 'joining'];
    const lost = this.#sampleMembers();
    return [...(isLasting ? [(problem ?? listProblem)!] : []), ...(problem === undefined ? lost : [])];
  }

  /** A lost member is no `problem` of this node, or a readiness check would take the remaining ones out of service. */
  #sampleMembers(): string[] {
    const { network } = this.#node;
    const down = network.table.members.filter((member) => !network.isUp(member));
    this.#downTimeouts = new Map(down.map(({ id }) => [id, (this.#downTimeouts.get(id) ?? 0) + 1]));
    return down
      .filter(({ id }) => this.#downTimeouts.get(id)! >= DOWN_TIMEOUTS)
      .map(
        ({ id, address }) =>
          `The member ${id} at ${address} is down, so the cluster survives fewer failures. Start or replace it.`,
      );
  }

  get problem(): string | undefined {
    const { comparison, network, runner } = this.#node;
    const finding = network.table.members.map(({ incarnation }) => this.findings.get(incarnation)).find(Boolean);
    return this.unavailability ?? network.rivalry ?? finding ?? comparison.problem ?? runner.problem;
  }

  /** Why the node serves no calls. */
  get unavailability(): string | undefined {
    const { comparison, group, runner } = this.#node;
    if (group === undefined) return this.joinProblem;
    if (comparison.outvoting.verdict !== undefined) {
      return `${comparison.outvoting.problem} ${comparison.problem ?? ''}`.trimEnd();
    }
    if (this.isMachineStalled) return `This node makes no progress: it waits for ${runner.pendingCall}.`;
    const problem = group.diskRefusal?.message ?? this.#leaderProblem(group);
    if (problem !== undefined) return problem;
    if (group.appliedIndex === 0) return 'This node is waiting for its first snapshot from the leader.';
    if (!this.#isStalled) {
      const isLagging = this.#commitIndexes.length > LAG_TIMEOUTS && group.appliedIndex < this.#commitIndexes[0]!;
      return isLagging
        ? 'This node lags behind: its machine applies commands more slowly than they arrive.'
        : undefined;
    }
    return "This node makes no progress: it waits for the leader's entries or snapshot, or for a majority to store them.";
  }

  get isMachineStalled(): boolean {
    return this.#isStalled && this.#node.runner.pendingCall !== undefined;
  }

  get #isStalled(): boolean {
    return this.#stalledTimeouts >= STALL_TIMEOUTS && !this.#hasAdvanced;
  }

  get #hasAdvanced(): boolean {
    return this.#currentPosition !== this.#position;
  }

  /** Commands count too, because a slow machine can spend long on one entry. */
  get #currentPosition(): number {
    const { mark, state } = this.#node.runner;
    return mark.index + state.commands;
  }

  get #isBehind(): boolean {
    const { group, network } = this.#node;
    if (group === undefined) return false;
    const peers = network.reports.filter(({ clusterId }) => clusterId === network.clusterId);
    return (
      group.appliedIndex < Math.max(group.history.last.index, ...peers.map(({ progress }) => progress.commitIndex))
    );
  }

  #leaderProblem(group: NodeGroup): string | undefined {
    const { network } = this.#node;
    const down = network.table.members.filter((member) => !network.isUp(member));
    // A learner never times out on its leader.
    const progress = network.reportOf(group.leaderNode ?? '')?.progress;
    const hasResigned = progress !== undefined && !progress.hasLeader && progress.lastTerm >= group.term;
    if (group.leader !== 0 && !hasResigned && !down.some(({ replicaId }) => replicaId === group.leader))
      return undefined;
    if (down.length === 0) return 'No leader is elected.';
    const names = down.map(({ id }) => network.describe(id)).join(', ');
    return `This node has no leader, and misses ${names}. A majority of the members must run with their data.`;
  }

  /** How the option `peers` misleads. */
  get #peerListProblem(): string | undefined {
    const { peers } = this.#node.settings;
    const { table } = this.#node.network;
    const isKnown = (id: string): boolean =>
      !!memberById(table, id) || table.removed.some((former) => former.id === id);
    const strangers = [...peers.keys()].filter((id) => !isKnown(id)).join(', ');
    if (strangers) return `peers lists nodes that are not members, and have no data: ${strangers}. Call addMember.`;
    const missing = table.members.filter(({ id, isLeaving }) => !peers.has(id) && !isLeaving).map(({ id }) => id);
    if (missing.length === 0) return undefined;
    if (peers.size === 1) {
      return 'peers lists only this node. Add the other members, or it could start a new cluster if it lost its directory.';
    }
    return `peers lacks the members ${missing.join(', ')}. Add them, or the listed nodes could start a new cluster if they lost their directories.`;
  }
}
