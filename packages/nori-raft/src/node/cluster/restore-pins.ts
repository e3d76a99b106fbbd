import type { LogPin, RaftGroup } from '../../multi/raft-group.js';
import type { PeerNetwork } from './peer-network.js';

/**
 * Keeps the entries that follow a snapshot while a member restores it, and until it has caught up. Raft sees no progress
 * during a restore. After a long one it would have dropped those entries, and would send snapshots forever.
 */
export class RestorePins {
  readonly #pins = new Map<string, LogPin>();

  /** @param snapshotIndex of this node's latest snapshot, after which the log is kept anyway */
  update(group: RaftGroup, network: PeerNetwork, snapshotIndex: number): void {
    for (const { id, clusterId, progress } of network.reports) {
      if (progress.restoringIndex === 0 || clusterId !== network.clusterId || this.#pins.has(id)) continue;
      this.#pins.set(id, group.history.pin(progress.restoringIndex + 1, { isReserved: true }));
    }
    for (const [id, pin] of this.#pins) {
      const progress = network.reportOf(id)?.progress;
      const hasCaughtUp = progress?.restoringIndex === 0 && progress.appliedIndex >= snapshotIndex;
      if (progress !== undefined && !hasCaughtUp) pin.advance(progress.appliedIndex + 1);
      else {
        pin.release();
        this.#pins.delete(id);
      }
    }
  }
}
