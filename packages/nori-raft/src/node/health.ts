import type { GroupDriver } from '../multi/group-driver.js';
import type { PeerNetwork } from './cluster/peer-network.js';
import type { MachineRunner } from './commands/machine-runner.js';
import { memberById } from './members.js';
import type { NodeSettings } from './options.js';

/** Election timeouts without progress until a replica counts as stalled. */
const STALL_TIMEOUTS = 3;
/** Election timeouts for which a problem lasts before it becomes a warning. An election after a start takes up to 4. */
const WARN_AFTER_TIMEOUTS = { joining: 2, member: 6 };

interface MonitoredNode {
  readonly settings: NodeSettings;
  readonly network: PeerNetwork;
  readonly runner: MachineRunner;
  readonly group: GroupDriver | undefined;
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

  constructor(node: MonitoredNode) {
    this.#node = node;
  }

  /** Call it once per election timeout. @returns a problem that has lasted long enough for a warning */
  sample(): string | undefined {
    const { group } = this.#node;
    this.#stalledTimeouts = this.#isBehind ? (this.#hasAdvanced ? 1 : this.#stalledTimeouts + 1) : 0;
    this.#position = this.#currentPosition;
    const problem = this.unavailability ?? this.#peerListProblem;
    this.#problemTimeouts = problem === undefined ? 0 : this.#problemTimeouts + 1;
    return this.#problemTimeouts >= WARN_AFTER_TIMEOUTS[group ? 'member' : 'joining'] ? problem : undefined;
  }

  get problem(): string | undefined {
    const { network, runner } = this.#node;
    const finding = network.table.members.map(({ incarnation }) => this.findings.get(incarnation)).find(Boolean);
    return this.unavailability ?? network.rivalry ?? finding ?? runner.snapshots.problem;
  }

  /** Why the node serves no calls. */
  get unavailability(): string | undefined {
    const { group, runner } = this.#node;
    if (group === undefined) return this.joinProblem;
    if (this.isMachineStalled) return `This node makes no progress: it waits for ${runner.pendingCall}.`;
    const problem = group.diskRefusal?.message ?? this.#leaderProblem(group);
    if (problem !== undefined) return problem;
    if (group.appliedIndex === 0) return 'This node is waiting for its first snapshot from the leader.';
    if (!this.#isStalled) return undefined;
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

  #leaderProblem(group: GroupDriver): string | undefined {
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
    if (peers.size > 1 || table.members.length === 1) return undefined;
    return 'peers lists only this node. Add the other members, or it could start a new cluster if it lost its directory.';
  }
}
