// The counters of a multi-group run.
import type { MultiFaultType, MultiReadKind } from './plan.js';

export interface MultiStats {
  events: number;
  virtualMs: number;
  faults: Partial<Record<MultiFaultType, number>>;
  crashes: number;
  crashesAtOperations: number;
  failStops: number;
  opens: number;
  /** Opens that found unacknowledged writes. */
  opensWithMore: number;
  elections: number;
  configs: number;
  groups: number;
  replicas: number;
  removed: number;
  resurrectionsTried: number;
  snapshotsSent: number;
  installs: number;
  halts: number;
  /** States replaced by another replica's, by whether the log had the copy's last entry. */
  replacedWithinLog: number;
  replacedBeyondLog: number;
  checkpoints: number;
  committed: number;
  frames: number;
  framesLost: number;
  /** Responses that confirm the terms of a batch of reads. */
  confirmations: number;
  /** Hints of a crash, true or false. */
  hints: number;
  /** Connections refused because the peer had a different log incarnation. */
  refusals: number;
  noSpace: number;
  /** Bytes corrupted in logs, and logs rejected as corrupt. */
  damages: number;
  damagesFound: number;
  operations: number;
  unknown: number;
  givenUp: number;
  completed: Record<MultiReadKind | 'write', number>;
  /** How often a follower was known to be fresh. */
  freshFollowers: number;
  /** Entries read through `RaftGroup.history` and compared. */
  historyEntries: number;
  recoveryMs: number;
  checkerSteps: number;
}

export function emptyMultiStats(): MultiStats {
  return {
    events: 0,
    virtualMs: 0,
    faults: {},
    crashes: 0,
    crashesAtOperations: 0,
    failStops: 0,
    opens: 0,
    opensWithMore: 0,
    elections: 0,
    configs: 0,
    groups: 0,
    replicas: 0,
    removed: 0,
    resurrectionsTried: 0,
    snapshotsSent: 0,
    installs: 0,
    halts: 0,
    replacedWithinLog: 0,
    replacedBeyondLog: 0,
    checkpoints: 0,
    committed: 0,
    frames: 0,
    framesLost: 0,
    confirmations: 0,
    hints: 0,
    refusals: 0,
    noSpace: 0,
    damages: 0,
    damagesFound: 0,
    operations: 0,
    unknown: 0,
    givenUp: 0,
    completed: { lease: 0, index: 0, follower: 0, log: 0, write: 0 },
    freshFollowers: 0,
    historyEntries: 0,
    recoveryMs: 0,
    checkerSteps: 0,
  };
}
