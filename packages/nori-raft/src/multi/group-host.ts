import type { Message } from '../types.js';
import type { Backlog } from './flow-control/backlog.js';
import type { CatchUpLimiter } from './flow-control/catch-up-limiter.js';
import type { DeferredAcks } from './flow-control/deferred-acks.js';
import type { PeerLags } from './flow-control/peer-lag.js';
import type { SendWindows } from './flow-control/send-windows.js';
import type { NodeFitness } from './leadership/group-candidacy.js';
import type { HeartbeatPace } from './lease/heartbeat-pace.js';
import type { LeaseClock } from './lease/lease-clock.js';
import type { LatestLeaseEnd } from './lease/lease-end.js';
import type { AbsentNodes } from './log/absent-nodes.js';
import type { DiskState } from './log/disk-state.js';
import type { LogQueue } from './log/log-queue.js';
import type { ResolvedMultiOptions } from './multi-options.js';
import type { NodeId } from './ports.js';
import type { QuiescenceTable } from './quiescence/quiescence-table.js';
import type { ReadyScheduler } from './ready/ready-cycle.js';
import type { ReplayQueue } from './ready/replay-queue.js';
import type { Confirmations } from './requests/confirmations.js';
import type { OpenedSnapshot, SnapshotSlots } from './snapshot/snapshot-slots.js';
import type { Outbox } from './wire/outbox.js';

/**
 * The state and services that all groups of a node share. `Group` is `GroupDriver`; it is a type parameter to avoid an
 * import cycle. Components that pass no group use `never`.
 */
export interface GroupHost<Group> {
  readonly options: ResolvedMultiOptions;
  /** Whether the program has passed `onEvent`. */
  readonly hasListener: boolean;
  readonly clock: LeaseClock;
  readonly latestLeaseEnd: LatestLeaseEnd;
  readonly pace: HeartbeatPace;
  /** The peers whose election timeout is shorter than this node's, and with it their promises. */
  readonly shortTimeoutPeers: ReadonlySet<NodeId>;
  /** Number of the last tick. */
  readonly tick: number;
  readonly scheduler: ReadyScheduler;
  readonly confirmations: Confirmations;
  readonly replays: ReplayQueue;
  readonly disk: DiskState;
  readonly log: LogQueue;
  readonly backlog: Backlog;
  readonly deferredAcks: DeferredAcks;
  readonly outbox: Outbox;
  readonly quiescenceTable: QuiescenceTable;
  readonly absentNodes: AbsentNodes;
  readonly windows: SendWindows;
  readonly lags: PeerLags;
  readonly fitness: Readonly<NodeFitness>;
  readonly catchUpLimiter: CatchUpLimiter;
  readonly snapshotSlots: SnapshotSlots;
  /** See `IdentityGuard.explain`. */
  explain(groupId: number): string | undefined;
  /** Starts sending a snapshot that has a slot. */
  sendSnapshot(group: Group, message: Message, opened: OpenedSnapshot): void;
  /** Called when the group's role, leader or preferred leader changes. */
  roleChanged(group: Group): void;
  /** Called when `GroupCandidacy.avoidsLeading` may have changed. */
  candidacyChanged(group: Group): void;
  /** Called when a proposal made at `sinceMs` is applied. */
  readonly proposalApplied: (sinceMs: number) => void;
}
