// The points at which the core differs from etcd/raft, as named flags. The `etcd` option, which exists to replay
// etcd's recorded tests (TRANSCRIPTS.md), is resolved here and read nowhere else.

/** Makes the core behave like etcd/raft, to replay its recorded tests. Not for production use. */
export interface EtcdOptions {
  /**
   * Emits committed entries only once they are durable locally. The token's `acks` then also hold all of
   * `afterAppend`, in etcd's order.
   */
  readonly asyncStorageWrites: boolean;
  /** `lease-based`: reads trust the tick count, as in etcd. */
  readonly readOnly: 'safe' | 'lease-based';
  /** Proposes configuration changes without validating them. */
  readonly disableConfChangeValidation: boolean;
}

/** Safeguards that this core adds. All are on, except with the `etcd` option. */
interface Safeguards {
  /** A candidate becomes leader only once its own vote, and therefore its term, is durable. */
  readonly waitsForOwnVote: boolean;
  /** Of two simultaneous pre-candidates with equal logs, the one with the higher ID rejects the other. */
  readonly breaksPreVoteTies: boolean;
  /** Rejecting a vote in a new term does not reset the election timer. */
  readonly keepsTimerOnRejectedVote: boolean;
  /** A rejected vote carries the commit index. */
  readonly sendsCommitWithRejectedVote: boolean;
  /** A follower that cannot campaign forgets its leader after an election timeout. */
  readonly forgetsSilentLeader: boolean;
  /** A follower responds to a heartbeat only once the leader's term is durable. */
  readonly syncsTermBeforeHeartbeatAck: boolean;
  /** A replica does not start if its log ends in a later term than its hard state. */
  readonly checksStoredTerm: boolean;
  /** A large probe is sent without its entries, and pauses the follower. */
  readonly limitsProbes: boolean;
  /** Appends of already applied entries are limited in size and number. */
  readonly limitsCatchUp: boolean;
  /** A replica receives a snapshot only after it has responded to a heartbeat. */
  readonly snapshotWaitsForHeartbeat: boolean;
  /** A replica accepts a snapshot whose configuration does not include it. */
  readonly acceptsSnapshotWithoutSelf: boolean;
  /** A snapshot's configuration takes effect when it is installed, not when it arrives. */
  readonly restoresConfigAfterInstall: boolean;
  /** A Ready with a snapshot sets `mustSync`. */
  readonly syncsSnapshots: boolean;
  /** Configuration changes are not forwarded, and an invalid one throws instead of becoming an empty entry. */
  readonly strictConfChanges: boolean;
  /** A new leader accepts no configuration change until its first entry is applied. */
  readonly confChangeWaitsForOwnEntry: boolean;
  /** A leader aborts a transfer as soon as the target declines it. */
  readonly abortsDeclinedTransfer: boolean;
  /** Aborting a transfer resumes a pending exit from a joint configuration. */
  readonly leavesJointAfterAbort: boolean;
}

export interface Behaviour extends Safeguards {
  // The remaining flags are off, except with the `etcd` option.
  /** Committed entries are emitted before they are durable locally. */
  readonly appliesUnstable: boolean;
  /** The token's `acks` hold all messages that wait for the write, including those for other replicas. */
  readonly singleAckList: boolean;
  /** A leader serves reads without a heartbeat round, trusting the tick count. */
  readonly tickBasedReads: boolean;
  readonly skipsConfChangeValidation: boolean;
}

export function resolveBehaviour(etcd: EtcdOptions | undefined): Behaviour {
  return etcd === undefined ? DEFAULT_BEHAVIOUR : behaviourFor(etcd);
}

const DEFAULT_BEHAVIOUR = behaviourFor(undefined);

function behaviourFor(etcd: EtcdOptions | undefined): Behaviour {
  const safe = etcd === undefined;
  return {
    waitsForOwnVote: safe,
    breaksPreVoteTies: safe,
    keepsTimerOnRejectedVote: safe,
    sendsCommitWithRejectedVote: safe,
    forgetsSilentLeader: safe,
    syncsTermBeforeHeartbeatAck: safe,
    checksStoredTerm: safe,
    limitsProbes: safe,
    limitsCatchUp: safe,
    snapshotWaitsForHeartbeat: safe,
    acceptsSnapshotWithoutSelf: safe,
    restoresConfigAfterInstall: safe,
    syncsSnapshots: safe,
    strictConfChanges: safe,
    confChangeWaitsForOwnEntry: safe,
    abortsDeclinedTransfer: safe,
    leavesJointAfterAbort: safe,
    appliesUnstable: etcd !== undefined && !etcd.asyncStorageWrites,
    singleAckList: etcd?.asyncStorageWrites === true,
    tickBasedReads: etcd?.readOnly === 'lease-based',
    skipsConfChangeValidation: etcd?.disableConfChangeValidation === true,
  };
}
