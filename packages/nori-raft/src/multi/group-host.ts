// What the groups of a node have in common. `Group` is GroupDriver, whose file imports this one; `never` says that no group is handed over.
import type { Candidacy } from '../core/options.js';
import type { Message } from '../types.js';
import type { Backlog } from './flow-control/backlog.js';
import type { OldEntries } from './flow-control/catch-up-limiter.js';
import type { HeldAnswers } from './flow-control/deferred-acks.js';
import type { PeerLags } from './flow-control/peer-lag.js';
import type { SendWindows } from './flow-control/send-windows.js';
import type { LeaseClock } from './lease/lease-clock.js';
import type { AwayNodes } from './log/absent-nodes.js';
import type { DiskState } from './log/disk-state.js';
import type { LogQueue } from './log/log-queue.js';
import type { ResolvedMultiOptions } from './multi-options.js';
import type { PeerMaps } from './peer-maps.js';
import type { RestTable } from './quiescence/quiescence-table.js';
import type { Turns } from './ready/ready-cycle.js';
import type { OpenedSnapshot } from './snapshot/opened-snapshots.js';
import type { SnapshotRoom } from './snapshot/snapshot-slots.js';
import type { Outbox } from './wire/outbox.js';

export interface GroupHost<Group> {
  readonly options: ResolvedMultiOptions;
  readonly clock: LeaseClock;
  /** Number of the last tick. */
  readonly tick: number;
  readonly turns: Turns;
  readonly disk: DiskState;
  readonly log: LogQueue;
  readonly backlog: Backlog;
  readonly heldAnswers: HeldAnswers;
  readonly outbox: Outbox;
  readonly rests: RestTable;
  /** Where the replicas of its groups are. */
  readonly peerMaps: PeerMaps;
  /** For whom logs are kept. */
  readonly away: AwayNodes;
  readonly windows: SendWindows;
  readonly lags: PeerLags;
  readonly candidacy: Candidacy;
  readonly oldEntries: OldEntries;
  /** For snapshots that are to be opened. */
  readonly snapshotRoom: SnapshotRoom;
  /** Sends a snapshot for which there is room. */
  sendSnapshot(group: Group, message: Message, opened: OpenedSnapshot): void;
  /** The group has another role, or another leader. */
  roleChanged(group: Group): void;
  /** A proposal that was made at `sinceMs` is applied. */
  readonly proposalApplied: (sinceMs: number) => void;
}
