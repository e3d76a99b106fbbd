// Options of MultiRaft and their defaults.

import { type Meter, noopMeter } from 'nori-observe';
import { checkOptions } from '../check-options.js';
import type { RaftOptions } from '../core/options.js';
import { entryBytesWith } from '../entry-size.js';
import { RaftError } from '../errors.js';
import type { DriverClock, NodeId, PeerTransport, RaftEvent, RaftStorage } from './ports.js';

const NAMES = (
  'nodeId clock storage transport random heartbeatMs electionTimeoutMs electionRank leaseMarginMs maxClockDrift ' +
  'timeoutMs entryBytesMax proposalBytesMax unappliedBytesMax uncommittedBytesMax pendingReadsMax ' +
  'peerInflightBytesMax snapshotLagBytes snapshotsMax snapshotChunkBytes snapshotBytesPerSecond ' +
  'snapshotRateShare keepLogMs transfersPerSecond statesUnfitness onUnknownGroup onEvent meter'
).split(' ');

const MIB = 1024 * 1024;

/** Options of {@link MultiRaft}. */
export interface MultiRaftOptions {
  /** This machine's name in the cluster. */
  readonly nodeId: NodeId;
  /** Normally `systemClock` from `nori-raft/wal-storage`. */
  readonly clock: DriverClock;
  /** The log of all groups. */
  readonly storage: RaftStorage;
  /** The connections to peers. */
  readonly transport: PeerTransport;
  /** Source of randomness in [0, 1), normally `Math.random`. */
  readonly random: () => number;
  /**
   * Interval between a leader's heartbeats. While a node with up to 128 groups serves requests, it is a third of this.
   * Default 150.
   */
  readonly heartbeatMs?: number;
  /**
   * A follower gives up a leader that has been silent for this long. If that election fails, the next ones follow after
   * one to two times this long. Use the same value on all nodes: a leader has no lease while one of its replicas has a
   * shorter one. Default 1,000.
   */
  readonly electionTimeoutMs?: number;
  /**
   * Ranks this node's replica as the successor of a lost leader: an integer below 2^32, of which the highest wins.
   * Logs, penalties and the preferred leader come first. Must not throw. Default: an order that differs between groups,
   * which spreads a failed node's groups. One number per node gives them all to one survivor.
   */
  readonly electionRank?: (groupId: number, replicaId: number) => number;
  /**
   * Whether a leader may tell the target of a transfer how unfit it is, for an application that enables new messages
   * only once all its nodes are upgraded. While it returns false, no ineligible replica takes over. Default: always.
   */
  readonly statesUnfitness?: () => boolean;
  /**
   * A lease outlasts the interval between heartbeats by at least this, and by more on slow links and under load. A
   * crashed leader is replaced when its leases have ended. The election timeout or more gives every lease the maximum
   * length, which is the election timeout less the clock drift, and keeps the heartbeat interval constant. Default: a
   * tenth of the election timeout.
   */
  readonly leaseMarginMs?: number;
  /**
   * Maximum difference in rate between any two nodes' clocks, as a fraction. Leases are shortened by it. Default 0.1.
   */
  readonly maxClockDrift?: number;
  /** Default timeout of proposals and reads. Default 10,000. */
  readonly timeoutMs?: number;
  /** Maximum data size of one entry. Default 2 MiB; at most 7 MiB, because an entry must fit in a frame. */
  readonly entryBytesMax?: number;
  /**
   * Limit for proposals queued over all groups. Default 64 MiB; at most 256 MiB, because they go to the log in one
   * write.
   */
  readonly proposalBytesMax?: number;
  /**
   * Limit for entries that are waiting to be stored or applied, over all groups. Above half of it, acknowledgements to
   * leaders are delayed. Above it, appends from leaders are dropped. Proposals are rejected while committed, unapplied
   * entries alone exceed it. Default 64 MiB.
   */
  readonly unappliedBytesMax?: number;
  /** A group rejects proposals above this many appended but unapplied bytes. Default 16 MiB. */
  readonly uncommittedBytesMax?: number;
  /** A group rejects reads while this many wait for a quorum or for its state machine. Default 65,536. */
  readonly pendingReadsMax?: number;
  /**
   * Bytes of entries in flight to one peer, over all groups. Keep it well below the transport's queue limit. Entries
   * for a peer that is catching up take at most half. Default: a quarter of `unappliedBytesMax`, from 1 to 16 MiB.
   */
  readonly peerInflightBytesMax?: number;
  /**
   * A follower gets a snapshot instead of the log if it lacks this many bytes more than twice the size of a snapshot.
   * Needs `StateMachine.snapshotBytes`. Default 8 MiB.
   */
  readonly snapshotLagBytes?: number;
  /** Maximum number of snapshots being sent at once, and of those being received. Default 2. */
  readonly snapshotsMax?: number;
  /** Snapshot bytes per frame. Default 256 KiB, at most 7 MiB. */
  readonly snapshotChunkBytes?: number;
  /** Rate limit for all outgoing snapshots together. Default 32 MiB. */
  readonly snapshotBytesPerSecond?: number;
  /**
   * For processes that share `snapshotBytesPerSecond`: the part that this one may use now, above 0 and at most 1. It is
   * called only while a snapshot is sent. Default: all of it.
   */
  readonly snapshotRateShare?: () => number;
  /**
   * How long logs are retained for a node that is silent or makes no progress, so that it needs no snapshots when it
   * recovers. The log's size limits (`keptBytesMax` of `WalStorage`, 4 GiB by default) come first. Default 0: logs are
   * retained only for followers that respond.
   */
  readonly keepLogMs?: number;
  /** Rate limit for leadership transfers to preferred replicas. Default 20. */
  readonly transfersPerSecond?: number;
  /**
   * Called for a message to a group that does not exist on this node. Must not throw. If the group is being created
   * when this returns, the message is buffered and delivered afterwards.
   */
  readonly onUnknownGroup?: (groupId: number, from: NodeId) => void;
  /** Receives events. Must not throw. Without it, failures and refused replicas are printed as warnings. */
  readonly onEvent?: (event: RaftEvent) => void;
  /** Receives metrics and events. Default: none. */
  readonly meter?: Meter;
}

/** {@link MultiRaftOptions} with defaults filled in. */
export type ResolvedMultiOptions = Required<MultiRaftOptions> & {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  readonly leaseMsMax: number;
};

/** @throws RaftError RAFT_INVALID_OPTION */
export function resolveMultiOptions(options: MultiRaftOptions): ResolvedMultiOptions {
  checkOptions('MultiRaft.open', options, NAMES);
  const heartbeatMs = options.heartbeatMs ?? 150;
  const electionTimeoutMs = options.electionTimeoutMs ?? 1000;
  const unappliedBytesMax = options.unappliedBytesMax ?? 64 * MIB;
  const resolved = {
    nodeId: options.nodeId,
    clock: options.clock,
    storage: options.storage,
    transport: options.transport,
    random: options.random,
    heartbeatMs,
    electionTimeoutMs,
    leaseMarginMs: options.leaseMarginMs ?? electionTimeoutMs / 10,
    electionRank: options.electionRank ?? scatteredRank,
    statesUnfitness: options.statesUnfitness ?? (() => true),
    maxClockDrift: options.maxClockDrift ?? 0.1,
    timeoutMs: options.timeoutMs ?? 10_000,
    entryBytesMax: options.entryBytesMax ?? 2 * MIB,
    proposalBytesMax: options.proposalBytesMax ?? 64 * MIB,
    unappliedBytesMax,
    uncommittedBytesMax: options.uncommittedBytesMax ?? 16 * MIB,
    pendingReadsMax: options.pendingReadsMax ?? 65_536,
    peerInflightBytesMax: options.peerInflightBytesMax ?? peerWindowFor(unappliedBytesMax),
    snapshotLagBytes: options.snapshotLagBytes ?? 8 * MIB,
    snapshotsMax: options.snapshotsMax ?? 2,
    snapshotChunkBytes: options.snapshotChunkBytes ?? 256 * 1024,
    snapshotBytesPerSecond: options.snapshotBytesPerSecond ?? 32 * MIB,
    snapshotRateShare: options.snapshotRateShare ?? (() => 1),
    keepLogMs: options.keepLogMs ?? 0,
    transfersPerSecond: options.transfersPerSecond ?? 20,
    onUnknownGroup: options.onUnknownGroup ?? (() => {}),
    onEvent: options.onEvent ?? (() => {}),
    meter: options.meter ?? noopMeter,
  };
  if (typeof resolved.nodeId !== 'string' || resolved.nodeId === '') refuse('nodeId must be a non-empty string');
  for (const name of ['clock', 'storage', 'transport'] as const) {
    if (typeof resolved[name] !== 'object') refuse(`${name} is missing`);
  }
  if (resolved.transport.nodeId !== resolved.nodeId) {
    refuse(`the transport belongs to node ${resolved.transport.nodeId}, not to ${resolved.nodeId}`);
  }
  if (typeof resolved.random !== 'function') refuse('random must be a function that returns a number in [0, 1)');
  for (const name of [
    'heartbeatMs',
    'electionTimeoutMs',
    'leaseMarginMs',
    'timeoutMs',
    'entryBytesMax',
    'proposalBytesMax',
    'unappliedBytesMax',
    'uncommittedBytesMax',
    'pendingReadsMax',
    'peerInflightBytesMax',
    'snapshotLagBytes',
    'snapshotsMax',
    'snapshotChunkBytes',
    'snapshotBytesPerSecond',
    'transfersPerSecond',
  ] as const) {
    const value = resolved[name];
    if (!(value > 0 && value < Number.MAX_SAFE_INTEGER)) refuse(`${name} must be above 0, not ${String(value)}`);
  }
  if (!(resolved.keepLogMs >= 0)) refuse(`keepLogMs must be at least 0, not ${String(resolved.keepLogMs)}`);
  for (const name of ['entryBytesMax', 'snapshotsMax', 'snapshotChunkBytes'] as const) {
    if (!Number.isInteger(resolved[name])) refuse(`${name} must be an integer, not ${resolved[name]}`);
  }
  for (const name of ['entryBytesMax', 'snapshotChunkBytes'] as const) {
    if (resolved[name] > 7 * MIB) refuse(`${name} must not be above 7 MiB: it has to fit into a frame`);
  }
  if (resolved.proposalBytesMax > 256 * MIB) {
    refuse('proposalBytesMax must not be above 256 MiB: queued proposals go to the log in one write');
  }
  if (!(resolved.maxClockDrift >= 0 && resolved.maxClockDrift < 1)) refuse('maxClockDrift must be in [0, 1)');
  if (electionTimeoutMs < 2 * heartbeatMs) refuse('electionTimeoutMs must be at least twice heartbeatMs');
  // Three ticks per heartbeat are fine-grained enough to spread elections.
  const tickMs = heartbeatMs / 3;
  return {
    ...resolved,
    tickMs,
    heartbeatTicks: 3,
    // One extra tick, because the first may come immediately.
    electionTicks: Math.ceil(electionTimeoutMs / tickMs) + 1,
    leaseMsMax: electionTimeoutMs * (1 - resolved.maxClockDrift),
  };
}

/** A multiplicative hash. */
function scatteredRank(groupId: number, replicaId: number): number {
  const mixed = Math.imul(Math.imul(groupId, 0x9e3779b1) ^ replicaId, 0x85ebca6b);
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 0;
}

/** Followers drop what exceeds their `unappliedBytesMax`, and several leaders send to each. */
function peerWindowFor(unappliedBytesMax: number): number {
  return Math.min(Math.max(unappliedBytesMax / 4, MIB), 16 * MIB);
}

/** The core options that all groups of a node share. */
export function coreOptions(
  options: ResolvedMultiOptions,
  nowMs: number,
  leaseEndMs: (startMs: number) => number,
  isFirstStart: boolean,
): Omit<RaftOptions, 'id' | 'storage'> {
  const { random, electionTicks, heartbeatTicks, entryBytesMax, uncommittedBytesMax, unappliedBytesMax } = options;
  const { electionTimeoutMs, maxClockDrift } = options;
  return {
    random,
    electionTicks,
    heartbeatTicks,
    entryBytesMax,
    uncommittedBytesMax,
    // A replica that stops acknowledging must leave room for the other groups.
    inflightBytesMax: Math.ceil(0.75 * options.peerInflightBytesMax),
    // A single group must be able to exceed `unappliedBytesMax`, because only then are appends dropped.
    applyingBytesMax: Math.min(Math.ceil(unappliedBytesMax) + entryBytesWith(entryBytesMax), Number.MAX_SAFE_INTEGER),
    lease: {
      electionTimeoutMinMs: electionTimeoutMs,
      electionTimeoutMaxMs: 2 * electionTimeoutMs,
      maxClockDrift,
      nowMs,
      leaseEndMs,
      isFirstStart,
    },
    commitsWithHeartbeats: true,
  };
}

function refuse(what: string): never {
  throw new RaftError('RAFT_INVALID_OPTION', `Cannot start: ${what}.`);
}
