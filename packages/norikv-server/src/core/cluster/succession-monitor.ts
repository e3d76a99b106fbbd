import { isSuccessorClusterId } from 'norikv-protocol';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { isSameLineage } from '../../domain/cluster/lineage.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { clusterOf, decodeDescriptor, hasHadQuorum } from '../../domain/cluster/node-descriptor.js';
import type { Membership, Peer } from '../../ports/membership.js';
import type { ClusterDirectory } from './cluster-directory.js';
import { PeriodicTask, type PeriodicTaskDependencies } from './periodic-task.js';
import type { Replacement } from './replacement.js';

const INTERVAL_MS = 1_000;
/** A node that has been silent for this long no longer counts as running, and is contacted only this often. */
const SILENT_MS = 10_000;
const ADDRESSES_MAX = 256;

/** A node of a cluster that this one has replaced. */
export interface RunningPredecessor {
  readonly clusterId: string;
  readonly nodeId: MemberId;
  /** Whether it says that it refuses clients. */
  readonly isStopped: boolean;
}

export interface SuccessionMonitorDependencies extends PeriodicTaskDependencies {
  readonly clusterId: string;
  readonly directory: ClusterDirectory;
  readonly membership: Membership;
  readonly replacement: Replacement;
  readonly state: () => MetaState;
}

interface Contact {
  readonly heardMs: number;
  inspectedMs: number;
  readonly predecessor: RunningPredecessor | undefined;
}

/**
 * Lets the clusters of one lineage find out about each other through gossip (docs/rules.md, 22). A *lineage* is a
 * cluster and all that descend from it through restores with `--replace`.
 *
 * 1. A node meets another cluster when it joins a seed, or inspects a member whose address now refuses it. Both sides
 *    learn the other's descriptor, so it is enough that one of them can dial.
 * 2. It keeps inspecting every node of its lineage that it has met. A restored one may reach its quorum later.
 * 3. A successor that has had a quorum goes into the node's {@link Replacement}.
 * 4. The node's descriptor lists the successors that it knows, and members merge each other's lists. That reaches the
 *    members and workers which the successor does not.
 *
 * A node that has met no other cluster runs no timer, and its descriptor has no further bytes.
 */
export class SuccessionMonitor extends PeriodicTask {
  readonly #deps: SuccessionMonitorDependencies;
  /** By gossip address. */
  readonly #contacts = new Map<string, Contact>();
  /** When each member was last inspected because its peer address belongs to another cluster. */
  readonly #refusedMs = new Map<MemberId, number>();
  #isStarted = false;

  constructor(deps: SuccessionMonitorDependencies) {
    super(deps, 'The contact with other clusters', INTERVAL_MS);
    this.#deps = deps;
    const { directory, membership, replacement } = deps;
    replacement.onChange(() => this.#announce());
    this.#announce();
    membership.onForeignNode((peer) => this.#meet(peer));
    for (const peer of membership.foreignNodes()) this.#meet(peer);
    directory.onChange(() => this.#learnFromMembers());
    this.#learnFromMembers();
  }

  /** Empty until this cluster has had a quorum. */
  get predecessors(): RunningPredecessor[] {
    const { clock, directory } = this.#deps;
    if (directory.descriptor.awaitsQuorum) return [];
    return [...this.#contacts.values()].flatMap(({ heardMs, predecessor }) =>
      predecessor !== undefined && clock.monotonic() - heardMs < SILENT_MS ? predecessor : [],
    );
  }

  /**
   * Whether this node must not exchange Raft messages with a member. A replaced node would otherwise give a quorum to
   * a leader that still serves.
   */
  excludes(nodeId: MemberId): boolean {
    const { replacement, directory } = this.#deps;
    return replacement.error !== undefined && directory.seen.get(nodeId)?.descriptor?.isReplaced !== true;
  }

  /** Call it after each change of the meta state. */
  onMetaChange(): void {
    const { directory, state, membership } = this.#deps;
    if (this.isClosed || !directory.descriptor.awaitsQuorum || state().awaitsQuorum) return;
    directory.announce({ awaitsQuorum: false });
    for (const address of this.#contacts.keys()) membership.inspect(address);
  }

  /** A node of another cluster listens at this member's peer address. */
  onForeignPeer(nodeId: MemberId): void {
    const { clock, directory, membership } = this.#deps;
    const address = directory.seen.get(nodeId)?.address ?? directory.storedGossipOf(nodeId);
    const lastMs = this.#refusedMs.get(nodeId) ?? Number.NEGATIVE_INFINITY;
    if (address === '' || this.#contacts.has(address) || clock.monotonic() - lastMs < INTERVAL_MS) return;
    this.#refusedMs.set(nodeId, clock.monotonic());
    membership.inspect(address);
  }

  #meet({ nodeId, address, descriptor: bytes }: Peer): void {
    const { clock, clusterId, replacement } = this.#deps;
    const descriptor = decodeDescriptor(bytes);
    const theirs = clusterOf(descriptor);
    if (descriptor === undefined || !isSameLineage(theirs, clusterId)) {
      this.#contacts.delete(address);
      return;
    }
    if (hasHadQuorum(descriptor)) replacement.learn([{ clusterId: theirs, isOverruled: false }]);
    if (!this.#contacts.has(address) && this.#contacts.size >= ADDRESSES_MAX) return;
    const isStopped = descriptor.isReplaced === true;
    const predecessor = isSuccessorClusterId(clusterId, theirs) ? { clusterId: theirs, nodeId, isStopped } : undefined;
    this.#contacts.set(address, { heardMs: clock.monotonic(), inspectedMs: clock.monotonic(), predecessor });
    this.#start();
  }

  #learnFromMembers(): void {
    const { clusterId, directory, replacement } = this.#deps;
    for (const { descriptor } of directory.seen.values()) {
      if (descriptor?.successors !== undefined && descriptor.clusterId === clusterId) {
        replacement.learn(descriptor.successors);
      }
    }
  }

  #announce(): void {
    const { directory, replacement } = this.#deps;
    const { successors } = replacement;
    if (this.isClosed || successors.length === 0) return;
    directory.announce({ isReplaced: replacement.error !== undefined, successors });
    this.#start();
  }

  #start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.wake();
  }

  protected async runOnce(): Promise<void> {
    const { clock, membership, replacement } = this.#deps;
    const nowMs = clock.monotonic();
    for (const [address, contact] of this.#contacts) {
      if (nowMs - contact.inspectedMs < (nowMs - contact.heardMs < SILENT_MS ? INTERVAL_MS : SILENT_MS)) continue;
      contact.inspectedMs = nowMs;
      membership.inspect(address);
    }
    await replacement.save();
  }
}
