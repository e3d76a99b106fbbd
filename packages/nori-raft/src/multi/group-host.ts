// What the groups of a node have in common. `Group` is GroupDriver, whose file imports this one; `never` says that no group is handed over.
import type { Candidacy } from '../core/options.js';
import type { Message } from '../types.js';
import type { Backlog } from './flow-control/backlog.js';
import type { CatchUpLimiter } from './flow-control/catch-up-limiter.js';
import type { DeferredAcks } from './flow-control/deferred-acks.js';
import type { PeerLags } from './flow-control/peer-lag.js';
import type { SendWindows } from './flow-control/send-windows.js';
import type { LeaseClock } from './lease/lease-clock.js';
import type { AbsentNodes } from './log/absent-nodes.js';
import type { DiskState } from './log/disk-state.js';
import type { LogQueue } from './log/log-queue.js';
import type { ResolvedMultiOptions } from './multi-options.js';
import type { QuiescenceTable } from './quiescence/quiescence-table.js';
import type { ReadyScheduler } from './ready/ready-cycle.js';
import type { OpenedSnapshot, SnapshotSlots } from './snapshot/snapshot-slots.js';
import type { Outbox } from './wire/outbox.js';

export interface GroupHost<Group> {
  readonly options: ResolvedMultiOptions;
  readonly clock: LeaseClock;
  /** Number of the last tick. */
  readonly tick: number;
  readonly scheduler: ReadyScheduler;
  readonly disk: DiskState;
  readonly log: LogQueue;
  readonly backlog: Backlog;
  readonly deferredAcks: DeferredAcks;
  readonly outbox: Outbox;
  readonly quiescenceTable: QuiescenceTable;
  /** For whom logs are kept. */
  readonly absentNodes: AbsentNodes;
  readonly windows: SendWindows;
  readonly lags: PeerLags;
  readonly candidacy: Candidacy;
  readonly catchUpLimiter: CatchUpLimiter;
  /** For snapshots that are to be opened. */
  readonly snapshotSlots: SnapshotSlots;
  /** Sends a snapshot for which there is room. */
  sendSnapshot(group: Group, message: Message, opened: OpenedSnapshot): void;
  /** The group has another role, or another leader. */
  roleChanged(group: Group): void;
  /** A proposal that was made at `sinceMs` is applied. */
  readonly proposalApplied: (sinceMs: number) => void;
}
