// What a node reports about itself and its cluster.
import type { NodeDriver } from './node-driver.js';
import type { SnapshotFile } from './storage/snapshot-store.js';

/** A member, as one node sees it. */
export interface MemberStatus {
  readonly id: string;
  readonly address: string;
  /** A `learner` is catching up and does not count for the quorum yet. */
  readonly role: 'voter' | 'learner' | 'leaving';
  /** It runs with its data, is connected to this node, and was heard within two election timeouts. */
  readonly isUp: boolean;
  /** Its `machine.applyVersion` when this node last heard from it; 0 if it never has. */
  readonly applyVersion: number;
}

/** A snapshot from which the node has started, or from before a divergence. It is also a backup. */
export interface KeptSnapshot {
  readonly path: string;
  /** The index of its last command. */
  readonly appliedIndex: number;
  /** In milliseconds since the epoch. Undefined if 0.6.0 has taken it. */
  readonly takenAtMs: number | undefined;
  readonly applyVersion: number;
  readonly snapshotVersion: number;
  /** The log still has all later commands, so `RaftNode.rewind` can use it. */
  readonly hasLog: boolean;
}

/** One node's view of itself and its cluster. It may be out of date. */
export interface RaftNodeStatus {
  readonly id: string;
  /** `joining`: its directory is empty, and it waits for a new cluster to form or for `addMember`. */
  readonly role: 'joining' | 'learner' | 'follower' | 'candidate' | 'leader' | 'failed' | 'closed';
  readonly leader: string | undefined;
  /** Increases with each election, so it can serve as a leader's fencing token. */
  readonly term: number;
  /** The index of the last command that this node has passed to `apply` or restored. */
  readonly appliedIndex: number;
  readonly members: readonly MemberStatus[];
  /** The lowest `applyVersion` of the members, including those that are down. */
  readonly clusterVersion: number;
  /** Oldest first. */
  readonly keptSnapshots: readonly KeptSnapshot[];
  /** Why the node cannot serve calls, that its snapshots fail, or that its state differs from a member's. */
  readonly problem: string | undefined;
}

export function memberStatuses({ group, network, stopped, versions }: NodeDriver): MemberStatus[] {
  return network.table.members.map((member) => {
    const { id, address, incarnation, replicaId, isLeaving } = member;
    const role = group?.config.voters.includes(replicaId) ? 'voter' : 'learner';
    const isUp = stopped === undefined && network.isUp(member);
    return { id, address, role: isLeaving ? 'leaving' : role, isUp, applyVersion: versions.of(incarnation) };
  });
}

export function keptSnapshotOf({ path, meta }: SnapshotFile, hasLog: boolean): KeptSnapshot {
  const { state, applyVersion = 0, machineVersion: snapshotVersion, takenAtMs } = meta;
  return { path, appliedIndex: state.commands, takenAtMs, applyVersion, snapshotVersion, hasLog };
}

export function keptSnapshots({ directory: { kept } }: NodeDriver): KeptSnapshot[] {
  return kept.files.map((file) => keptSnapshotOf(file, kept.hasLog(file)));
}
