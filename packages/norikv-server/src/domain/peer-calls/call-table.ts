// Every call between nodes, one row each. docs/formats/peer-call.md has their bytes, and explains how to add one.
import {
  ActivityService,
  Backup,
  CompactionService,
  ContactService,
  PacingService,
  PlacementService,
  Relay,
  SnapshotsService,
  SpaceService,
  SplitService,
  TransactionsService,
  TransactionViewsService,
} from 'norikv-protocol';
import { isForwardedRead } from './forwarded-operation.js';

export interface PeerCall {
  /** Its number on the wire. A number is never reused. */
  readonly method: number;
  /** Whether the callee may replace a response with `UNAVAILABLE` under congestion. The caller then retries. */
  readonly isRead?: true | ((request: Uint8Array) => boolean);
  /** Whether its messages depend on which keys a Raft group has. Both nodes must then have the same layout. */
  readonly usesGroups?: true;
  /** Whether a node that has not joined the cluster yet may make the call. */
  readonly admitsApplicants?: true;
  /** The protobuf service that defines the requests and responses. Without one, the call has a codec of its own. */
  readonly service?: { readonly kind: 'service' };
}

export const PEER_CALLS = {
  /** Request: empty. Response: the callee's meta state, without the users. */
  fetchMeta: { method: 1, isRead: true, admitsApplicants: true },
  /** Request: a meta command. Response: its result, and the meta state after it, without the users. */
  proposeMeta: { method: 2, admitsApplicants: true },
  /** Request and response: scan-part.ts. */
  scanPart: { method: 3, usesGroups: true, isRead: true },
  /** Request and response: forwarded-operation.ts. */
  forward: { method: 4, usesGroups: true, isRead: isForwardedRead },
  /** Request and response: JSON, see core/health/peer-facts.ts. */
  report: { method: 5, isRead: true },
  /** Request: empty. Response: clock-reading.ts. */
  readClock: { method: 6 },
  /** Request: a node id as UTF-8. Response: empty. See core/placement/slow-nodes.ts. */
  reportSlowNode: { method: 7 },
  /** Request and response: read-indexes.ts. */
  readIndexes: { method: 8, usesGroups: true, isRead: true },
  /** Request: a revision of the users to wait for (varint). Response: the one that the callee has stored (varint). */
  awaitUsers: { method: 9 },
  /** A call of `BackupNode`, relayed for a backup command. */
  backupRelay: { method: 10, usesGroups: true, isRead: true, service: Backup },
  /** A step of a consistent cut (cut-step.ts), or a search for leaders (core/leaders/leader-messages.ts). */
  backupCut: { method: 11, usesGroups: true },
  /** A step of copying a replica's state for a repair. Request and response: repair-step.ts. */
  repair: { method: 12, usesGroups: true },
  /** A step of a consistency check. Request and response: check-step.ts. */
  check: { method: 13, usesGroups: true },
  /** Request: a node id as UTF-8. Response: absence-survey.ts. */
  surveyAbsence: { method: 14 },
  /** A long poll for the changes of Raft groups. Request and response: read-changes.ts. */
  readChanges: { method: 15, usesGroups: true, isRead: true },
  /** Help for a node that serves watches while one of its links is down. */
  relay: { method: 17, usesGroups: true, isRead: true, service: Relay },
  /** Load reports, and probes of links and disks, for the placement of leaders. */
  placement: { method: 18, service: PlacementService },
  /** The prepares, resolves and inquiries of transactions over several Raft groups. */
  transactions: { method: 19, usesGroups: true, service: TransactionsService },
  /** The links and leaders that a node observes, for readiness and the health checks. */
  contact: { method: 20, isRead: true, service: ContactService },
  /** Whether the caller's disk is full. */
  space: { method: 22, service: SpaceService },
  /** A limit on writes, from a node whose log would otherwise outgrow its disk during a snapshot. */
  pacing: { method: 23, service: PacingService },
  /** Opening, reading and closing the snapshots of clients. */
  snapshots: { method: 24, usesGroups: true, isRead: true, service: SnapshotsService },
  /** The baselines and validations of callback transactions. */
  transactionViews: { method: 25, usesGroups: true, isRead: true, service: TransactionViewsService },
  /** Request: the groups that the caller has begun to lead (core/leaders/leader-messages.ts). Response: empty. */
  announceLeader: { method: 26, usesGroups: true },
  /** The reservations and the progress of a manual compaction. */
  compaction: { method: 27, usesGroups: true, isRead: true, service: CompactionService },
  /** The progress, the seals and the reports of a split. */
  split: { method: 28, service: SplitService },
  /** A sample of the busiest keys and clients. */
  activity: { method: 29, isRead: true, service: ActivityService },
} as const satisfies Readonly<Record<string, PeerCall>>;

/** A node that has the new groups of a split adds this to the methods that use groups (docs/rules.md, 23). */
export const AFTER_SPLIT = 64;

const BY_METHOD: ReadonlyMap<number, PeerCall> = new Map(Object.values(PEER_CALLS).map((call) => [call.method, call]));

/** Undefined if this release does not know the method. */
export const peerCallOf = (method: number): PeerCall | undefined => BY_METHOD.get(method);

/** See {@link PeerCall.isRead}. */
export const isReadCall = (method: number, request: Uint8Array): boolean => {
  const isRead = peerCallOf(method)?.isRead ?? false;
  return typeof isRead === 'function' ? isRead(request) : isRead;
};
