import type { GroupDriver } from '../group-driver.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { LeaderTransfers } from './leader-transfers.js';

type Transfers = Pick<LeaderTransfers, 'acceptsTransfers' | 'start'>;

/** Transfers leaderships back to the preferred replicas, at a limited rate. */
export class LeaderBalance {
  readonly #transfers: Transfers;
  readonly #options: ResolvedMultiOptions;
  /** Groups led here whose preferred leader is another replica. */
  readonly #misplaced = new Set<GroupDriver>();
  /** Token bucket of transfers. */
  #transfersLeft = 0;

  constructor(options: ResolvedMultiOptions, transfers: Transfers) {
    this.#transfers = transfers;
    this.#options = options;
  }

  /** Called when a group's role or preferred leader changes. */
  note(group: GroupDriver): void {
    const { role, replicaId, preferredLeader } = group;
    if (role === 'leader' && preferredLeader !== 0 && preferredLeader !== replicaId) this.#misplaced.add(group);
    else this.#misplaced.delete(group);
  }

  /** Called on each tick. */
  tick(nowMs: number, mayTransfer: boolean): void {
    const { transfersPerSecond, tickMs, electionTimeoutMs, maxClockDrift } = this.#options;
    const settledMs = 2 * electionTimeoutMs * (1 + maxClockDrift);
    const earned = (transfersPerSecond * tickMs) / 1000;
    this.#transfersLeft = Math.min(this.#transfersLeft + earned, Math.max(1, transfersPerSecond));
    if (this.#transfersLeft < 1 || !mayTransfer) return;
    for (const group of this.#misplaced) {
      const { preferredLeader } = group;
      if (group.failure !== undefined) {
        this.#misplaced.delete(group);
        continue;
      }
      // Checked first, because `status` wakes a quiesced group.
      if (!this.#transfers.acceptsTransfers(group, preferredLeader)) continue;
      const { progress, transferee, commit } = group.status();
      const preferred = progress.find(({ id }) => id === preferredLeader);
      if (preferred === undefined || preferred.learner || transferee !== 0) continue;
      // The next leader would have to restart the snapshot transfer.
      if (progress.some(({ state }) => state === 'snapshot')) continue;
      // It may also lack the log that follows a snapshot.
      if (progress.some(({ id, match }) => match < commit && group.followers.copies.isInProgress(id))) continue;
      if (preferred.state !== 'replicate') group.preferredSinceMs = undefined;
      else group.preferredSinceMs ??= nowMs;
      // A restarted replica cannot be elected before then, and the transfer would block proposals for nothing.
      if (group.preferredSinceMs === undefined || nowMs - group.preferredSinceMs < settledMs) continue;
      // Under steady writes, no follower ever has the last entry.
      if (!preferred.recentActive || preferred.match < commit) continue;
      this.#transfers.start(group, preferredLeader);
      // Move the group to the end of the queue, in case the target does not take over.
      this.#misplaced.delete(group);
      this.#misplaced.add(group);
      if (--this.#transfersLeft < 1) return;
    }
  }
}
