// Options of the core, their defaults and their validation.
import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import type { LogReader, Message } from '../types.js';
import { type Behaviour, type EtcdOptions, resolveBehaviour } from './behaviour.js';
import type { FollowerProgress, InflightLimits } from './progress.js';

const NAMES = (
  'id storage random appliedIndex electionTicks heartbeatTicks preVote checkQuorum stepDownOnRemoval ' +
  'forwardProposals appendBytesMax inflightAppendsMax inflightBytesMax uncommittedBytesMax applyingBytesMax ' +
  'entryBytesMax lease commitsWithHeartbeats sendHeartbeat candidacy flow etcd'
).split(' ');

const LEASE_NAMES = 'electionTimeoutMinMs electionTimeoutMaxMs maxClockDrift nowMs leaseEndMs isFirstStart'.split(' ');

/**
 * Leader leases (MULTI-RAFT.md). A lease lasts `electionTimeoutMinMs * (1 - maxClockDrift)` from the start of a
 * heartbeat round that a quorum acknowledged.
 */
export interface LeaseOptions {
  /** A replica does not vote within this time of hearing from a leader. At most `(electionTicks - 1)` ticks. */
  readonly electionTimeoutMinMs: number;
  /** A restarted replica does not vote for this long. */
  readonly electionTimeoutMaxMs: number;
  /** Maximum difference in rate between any two clocks, as a fraction: 0.1 is 10 %. */
  readonly maxClockDrift: number;
  /** The current time on the clock that is passed to `tick` and `step`. */
  readonly nowMs: number;
  /**
   * For shorter leases: returns the end of the lease of a round that starts at `startMs`, on the lease clock. It must
   * never fall, and never be further away than the default. Followers must be given a `promiseMs` with each later
   * message of this leader that lasts until then, at the largest drift. Default: the full length.
   */
  readonly leaseEndMs?: (startMs: number) => number;
  /** The replica has never run, although its storage has a later term than 1. It has made no promises, so it votes. */
  readonly isFirstStart?: boolean;
}

/** Whether a replica wants to lead. The driver may change it at any time. It never affects voting. */
export interface Candidacy {
  /** Decline leadership transfers. The leader is notified and resumes at once. */
  readonly declinesTransfers: boolean;
  /** With it, a replica that declines transfers still accepts one whose leader states a higher number. */
  readonly unfitness?: number;
  /** Campaign only as the sole voter, on request, or after several election timeouts without a leader. */
  readonly avoidsElections: boolean;
  /** Never campaign. Default false. */
  readonly refusesElections?: boolean;
  /**
   * A non-negative integer. With it and `preVote`, the first election after a leader's loss has no random wait: it
   * starts after exactly `electionTicks`, and among the most complete logs the highest rank wins. Default: all election
   * timeouts are random.
   */
  readonly rank?: number;
}

/** Lets a driver limit a leader's appends across groups. Called synchronously; must not change the core. */
export interface FlowControl {
  /**
   * Decides on the next append to a follower that lacks entries. After `wait`, call `RaftCore.resumeAppends`.
   * `snapshot` sends a snapshot instead of the entries, and needs `inflightBytes` to be 0.
   * @param isCatchUp the leader has already applied the next entry that the follower lacks
   */
  admit(follower: FollowerProgress, isCatchUp: boolean): 'send' | 'wait' | 'snapshot';
  /** An admitted append with `bytes` of entry data was sent. */
  sent(follower: FollowerProgress, bytes: number, isCatchUp: boolean): void;
  /** A follower has acknowledged appends with `bytes` of entry data. */
  acknowledged(follower: FollowerProgress, bytes: number): void;
}

/** Options of {@link RaftCore}. */
export interface RaftOptions {
  /** This replica's ID. It must never be reused in the group. */
  readonly id: number;
  /** This replica's log. */
  readonly storage: LogReader;
  /** Source of randomness in [0, 1), for election timeouts and read tokens. */
  readonly random: () => number;
  /** The state machine's applied index. Default: the index before the log's first entry. */
  readonly appliedIndex?: number;
  /** A follower campaigns after one to two times this many ticks without a message from a leader. Default 10. */
  readonly electionTicks?: number;
  /** Ticks between heartbeats; below `electionTicks`. Default 1. */
  readonly heartbeatTicks?: number;
  /** Run a pre-vote, so that a replica that cannot win does not disrupt the group with a new term. Default true. */
  readonly preVote?: boolean;
  /**
   * A leader steps down after an election timeout without responses from a quorum, and followers ignore vote requests
   * while their leader is alive. Default true.
   */
  readonly checkQuorum?: boolean;
  /** A leader steps down when it is removed or demoted to a learner. Default true. */
  readonly stepDownOnRemoval?: boolean;
  /** Followers forward proposals to the leader instead of throwing `RAFT_NOT_LEADER`. Default false. */
  readonly forwardProposals?: boolean;
  /** Bytes of entries in one append. Default 1 MiB. At least one entry is sent. */
  readonly appendBytesMax?: number;
  /** Appends in flight to one follower. Default 256. */
  readonly inflightAppendsMax?: number;
  /** Bytes in flight to one follower. Default 64 MiB. */
  readonly inflightBytesMax?: number;
  /**
   * The leader rejects proposals above this many appended but unapplied bytes. It always accepts one proposal when
   * there are none. Default 64 MiB.
   */
  readonly uncommittedBytesMax?: number;
  /** Limit for entries emitted in `committed` and not yet reported as applied. Default 64 MiB. */
  readonly applyingBytesMax?: number;
  /** Maximum data size of one entry. Default 16 MiB. */
  readonly entryBytesMax?: number;
  /** Requires `checkQuorum`. Default: no leases, and `leaseExpiresAtMs` stays 0. */
  readonly lease?: LeaseOptions;
  /**
   * Followers learn the commit index from the next append or heartbeat instead of an extra message. This halves the
   * messages for an isolated proposal, and followers apply it up to a heartbeat later. Default false.
   */
  readonly commitsWithHeartbeats?: boolean;
  /**
   * Called synchronously with heartbeats, and with responses to them that need not wait for the disk. They may be sent
   * at once, so an idle replica needs no Ready. Default: they are emitted with the next Ready.
   */
  readonly sendHeartbeat?: (message: Message) => void;
  /**
   * Makes the replica decline leadership transfers or avoid elections. With `rank`, `suspectLeader(nowMs)` starts the
   * ranked election early. Default: the replica campaigns whenever Raft allows it.
   */
  readonly candidacy?: Candidacy;
  /** Lets a driver limit appends across groups. Default: only the limits of each follower apply. */
  readonly flow?: FlowControl;
  /** Default: none. For tests only; see {@link EtcdOptions}. */
  readonly etcd?: EtcdOptions;
}

const MIB = 1024 * 1024;

/** Options that are not plain settings. */
type OwnOptions = 'id' | 'storage' | 'random' | 'appliedIndex' | 'lease' | 'sendHeartbeat' | 'candidacy' | 'flow';

/** The numeric and boolean options, validated and with defaults filled in. */
export interface Settings extends Required<Omit<RaftOptions, OwnOptions | 'etcd'>> {
  readonly inflight: InflightLimits;
}

/** {@link RaftOptions}, validated and with defaults filled in. */
export interface ResolvedOptions extends Pick<RaftOptions, 'id' | 'storage' | 'random'> {
  readonly appliedIndex: number | undefined;
  readonly lease: LeaseOptions | undefined;
  readonly sendHeartbeat: ((message: Message) => void) | undefined;
  readonly candidacy: Candidacy | undefined;
  readonly flow: FlowControl | undefined;
  readonly behaviour: Behaviour;
  readonly settings: Settings;
}

/** @throws RaftError RAFT_INVALID_OPTION */
export function resolveOptions(options: RaftOptions): ResolvedOptions {
  checkOptions('RaftCore', options, NAMES);
  checkOptions('lease', options?.lease, LEASE_NAMES);
  const { id, storage, random, appliedIndex, lease, sendHeartbeat, candidacy, flow } = options;
  // List each property: objects built by spreading get different shapes, which slows the code that reads them.
  const settings: Settings = {
    electionTicks: options.electionTicks ?? 10,
    heartbeatTicks: options.heartbeatTicks ?? 1,
    preVote: options.preVote ?? true,
    checkQuorum: options.checkQuorum ?? true,
    stepDownOnRemoval: options.stepDownOnRemoval ?? true,
    forwardProposals: options.forwardProposals ?? false,
    appendBytesMax: options.appendBytesMax ?? MIB,
    inflightAppendsMax: options.inflightAppendsMax ?? 256,
    inflightBytesMax: options.inflightBytesMax ?? 64 * MIB,
    uncommittedBytesMax: options.uncommittedBytesMax ?? 64 * MIB,
    applyingBytesMax: options.applyingBytesMax ?? 64 * MIB,
    entryBytesMax: options.entryBytesMax ?? 16 * MIB,
    commitsWithHeartbeats: options.commitsWithHeartbeats ?? false,
    inflight: {
      appendsMax: options.inflightAppendsMax ?? 256,
      bytesMax: options.inflightBytesMax ?? 64 * MIB,
    },
  };
  positiveInteger('id', id);
  if (typeof storage?.initialState !== 'function') refuse('storage must be a LogReader');
  if (typeof random !== 'function') refuse('random must be a function that returns a number in [0, 1)');
  if (appliedIndex !== undefined && !(Number.isSafeInteger(appliedIndex) && appliedIndex >= 0)) {
    refuse(`appliedIndex must be a non-negative integer, not ${String(appliedIndex)}`);
  }
  for (const name of [
    'electionTicks',
    'heartbeatTicks',
    'appendBytesMax',
    'inflightAppendsMax',
    'inflightBytesMax',
    'uncommittedBytesMax',
    'applyingBytesMax',
    'entryBytesMax',
  ] as const) {
    positiveInteger(name, settings[name]);
  }
  if (settings.electionTicks <= settings.heartbeatTicks) refuse('electionTicks must be above heartbeatTicks');
  const behaviour = resolveBehaviour(options.etcd);
  if (behaviour.tickBasedReads && !settings.checkQuorum) refuse('lease-based reads need checkQuorum');
  if (lease !== undefined) checkLease(lease, settings.checkQuorum);
  return {
    id,
    storage,
    random,
    appliedIndex,
    lease,
    sendHeartbeat,
    candidacy,
    flow,
    behaviour,
    settings,
  };
}

function checkLease(lease: LeaseOptions, checkQuorum: boolean): void {
  if (!checkQuorum) refuse('lease needs checkQuorum');
  const { electionTimeoutMinMs, electionTimeoutMaxMs, maxClockDrift, nowMs } = lease;
  if (!(electionTimeoutMinMs > 0 && electionTimeoutMinMs < Infinity))
    refuse('lease.electionTimeoutMinMs must be above 0');
  if (!(electionTimeoutMaxMs >= electionTimeoutMinMs && electionTimeoutMaxMs < Infinity)) {
    refuse('lease.electionTimeoutMaxMs must not be below electionTimeoutMinMs');
  }
  if (!(maxClockDrift >= 0 && maxClockDrift < 1)) refuse('lease.maxClockDrift must be in [0, 1)');
  if (!Number.isFinite(nowMs)) refuse('lease.nowMs must be a finite number');
}

function positiveInteger(name: string, value: number): void {
  if (!Number.isSafeInteger(value) || value < 1) refuse(`${name} must be a positive integer, not ${String(value)}`);
}

function refuse(what: string): never {
  throw new RaftError('RAFT_INVALID_OPTION', `Cannot start a replica: ${what}.`);
}
