// The driven port to consensus. Entries of all groups of a store are proposed a *turn* at a time; each becomes durable,
// is agreed, and is then applied in its group's order through the `NodeMachine`, on every replica alike.

import type { GroupConfig } from '../domain/cluster/group-config.js';
import type { GroupId } from '../domain/cluster/groups.js';
import type { NodeError } from '../domain/node-error.js';
import type { EntryTimeline } from './trace.js';

/** An entry on its way into the log. */
export interface Proposal {
  readonly group: GroupId;
  /** What every replica applies. It belongs to the log from here on. */
  readonly data: Uint8Array;
  /** Handed back with what applying the entry came to, or with why it was refused. */
  readonly context: unknown;
  /** Undefined: nobody follows it. */
  readonly timeline?: EntryTimeline | undefined;
}

/** A position in the log of one group. */
export interface EntryPosition {
  readonly group: GroupId;
  readonly term: number;
  readonly index: number;
}

/** How far a group is applied, and who replicates it there. */
export interface GroupPosition {
  readonly term: number;
  readonly index: number;
  /** Undefined: as when the group was made. */
  readonly config: GroupConfig | undefined;
}

/** The state of a group at one position, to be sent to another node. */
export interface GroupSnapshot extends GroupPosition {
  readonly config: GroupConfig;
  /** The same bytes each time, from `offset` on, in chunks. */
  read(offset: number): AsyncIterable<Uint8Array>;
  /** What lies before `offset` is not asked for again. */
  passed?(offset: number): void;
  release(): void;
}

/** The state of a group that has arrived, and is not in force yet. */
export interface StagedGroup {
  /** Takes the place of the group's state and position: durably, and as one. */
  install(): Promise<void>;
  discard(): Promise<void>;
}

/** What the log drives. */
export interface ReplicatedStateMachine {
  /** Where a group stood when the storage was opened; undefined: nothing of it is there. */
  position(group: GroupId): GroupPosition | undefined;
  /** Applies a committed entry. What it returns is handed to {@link ReplicatedStateMachine.onApplied}, on the node that proposed it. */
  apply(entry: EntryPosition, data: Uint8Array): unknown;
  /** Everything of a group up to there is applied, entries that are the log's own included. */
  advance(group: GroupId, position: GroupPosition & { readonly config: GroupConfig }): void;
  /** The group as applied now; a group of which nothing was applied is at the given position. */
  snapshot(group: GroupId, position: GroupPosition & { readonly config: GroupConfig }): GroupSnapshot;
  /** About how large that would be. */
  snapshotBytes(group: GroupId): number;
  /** Receives a snapshot of another node, without touching the group. */
  stage(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<StagedGroup>;
  /** Up to where a group is durable: the log may drop what is before. */
  durableIndex(group: GroupId): number;
  /** An entry this node proposed was applied here. */
  onApplied(context: unknown, result: unknown): void;
  /** An entry this node proposed was not applied; the error says whether it may still be. */
  onRefused(context: unknown, error: NodeError): void;
}

/** The state machine of all data groups, which also receives the log's status changes. */
export interface StoreStateMachine extends ReplicatedStateMachine {
  /** Groups of which something is there, ascending. */
  activeGroups(): Iterable<GroupId>;
  /** Nothing of the group is needed here any more: lets go of all of it, durably. */
  drop(group: GroupId): Promise<void>;
  /** {@link ReplicatedLog.refusal} has come, or gone. */
  onRefusalChanged(): void;
  /** The log may accept writes that it had held back, or no entry that this node proposed is on its way any more. */
  onCapacity(): void;
  /** The log has failed and takes no turn any more. */
  onLogFailed(error: NodeError): void;
  /** Resolves when more entries may be applied; undefined: at once. */
  writable(): Promise<void> | undefined;
}

/** Sizes for status and metrics. */
export interface LogStats {
  readonly segments: number;
  readonly bytes: number;
  /** Of these, what tables do not hold yet. The rest is kept for other nodes. */
  readonly neededBytes: number;
}

/** How far a peer node is behind, over the groups that this node leads. */
export interface PeerLag {
  readonly nodeId: string;
  /** Committed bytes that the peer lacks, snapshots included. */
  readonly bytes: number;
  /** This node slows writes so that the peer can catch up. */
  readonly isPaced: boolean;
  /** Its debt grew even at the pacing floor. */
  readonly isAbandoned: boolean;
  /** It is far behind and acknowledges nothing: it is down, frozen or unable to store. */
  readonly isStalled: boolean;
  /** Groups with fewer than three voters in which its replica does not vote yet. Default: none. */
  readonly missingVoters?: number;
  /** This node has no connection to it. Default: it has one. */
  readonly isDisconnected?: boolean;
}

/** What a restart found. */
export interface ReplayReport {
  /** Groups that have a replica here. */
  readonly groups: number;
  readonly entriesReplayed: number;
  /** A torn tail that was cut off: what nobody had been told was stored. */
  readonly cut: { readonly file: string; readonly offset: number; readonly bytes: number } | undefined;
}

/** The log of a store. */
export interface ReplicatedLog {
  /**
   * Takes up the groups that are here. Once, before anything else. Resolves when those that need no other node lead and have
   * applied all that was committed.
   */
  start(machine: StoreStateMachine): Promise<ReplayReport>;
  /** False while so much is on its way that more would only wait, and once the log has failed or is closed. */
  readonly accepting: boolean;
  /**
   * Bytes that a group may add to a turn that already has `packedBytes`; the last request may exceed them. At 0 its
   * writes wait until {@link StoreStateMachine.onCapacity} is called. Time entries are exempt.
   */
  allowance(group: GroupId, packedBytes: number): number;
  /** Bytes per second to which pacing limits the group, together with other groups; Infinity: it is not paced. */
  pacedRate(group: GroupId): number;
  /** True while an entry that this node proposed is on its way. */
  readonly busy: boolean;
  /** Proposes one turn. Never throws: a failure comes as `refused` for each entry. */
  propose(batch: readonly Proposal[]): void;
  /**
   * Undefined: this node knows who leads the group. Else resolves when it does, or has waited long enough to say that
   * nobody does. Makes the group's replica, if this node is to have one.
   */
  awaitLeader(group: GroupId): Promise<void> | undefined;
  /** The term in which this node leads the group; undefined: it does not. */
  leaderTerm(group: GroupId): number | undefined;
  /** Whether nobody else could lead the group: what this node holds to needs nobody's consent, and no entry. */
  isSoleVoter(group: GroupId): boolean;
  /** Whether this node led the group when it last looked: for those who ask of all groups, and then make sure of the few. */
  mayLead(group: GroupId): boolean;
  /** Whether this node never had a replica of the group, nor is about to: it has promised nothing, and voted for nobody. */
  isBlank(group: GroupId): boolean;
  /** Why this node cannot serve the group: who leads it, or that nobody does. */
  notLeader(group: GroupId): NodeError;
  /**
   * Calls `read`, and returns what it returned if that is linearizable without asking anyone. Undefined if not, whether it
   * was called or not: {@link ReplicatedLog.readBarrier} then.
   */
  leaseRead<T>(group: GroupId, read: () => T): { readonly value: T } | undefined;
  /**
   * For reads of many groups. What it returns tells of a group whether applied state holds, without asking anyone, everything that was
   * acknowledged before this call; if not: {@link ReplicatedLog.readBarrier}.
   */
  leases(): (group: GroupId) => boolean;
  /** How old applied state can be: it holds everything that was acknowledged so many milliseconds ago. Infinity: nobody knows. */
  stalenessMs(group: GroupId): number;
  /** Resolves when applied state holds everything that was acknowledged before the call. @throws NodeError */
  readBarrier(group: GroupId): Promise<void>;
  /** Replicas that this node has, whether they are at work or not. */
  localReplicas(): Iterable<{ readonly group: GroupId; readonly replicaId: number }>;
  /** Ends this node's replica of a group for good, which has no part in it any more, and lets go of its state. @throws NodeError */
  retire(group: GroupId): Promise<void>;
  /** Why writes are refused at the moment; undefined when they are not. */
  readonly refusal: NodeError | undefined;
  /** The tables beside the log have no space: gives up what is put aside for that. */
  releaseBallast(): void;
  /** Rejects never, resolves with the error that makes going on unsafe (a failed fsync). */
  readonly failed: Promise<Error>;
  stats(): LogStats;
  /**
   * Lets other nodes lead what this one leads, as far as there are any that can; before {@link ReplicatedLog.close}. Resolves to how many
   * groups were handed over, and how many nobody took.
   */
  transferLeaderships(): Promise<{ readonly handedOver: number; readonly kept: number }>;
  close(): Promise<void>;
}
