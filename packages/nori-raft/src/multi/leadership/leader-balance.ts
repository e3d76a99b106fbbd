// Hands leaderships to the replicas that are meant to have them, a few at a time.
import type { GroupDriver } from '../group-driver.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { LeaderTransfers } from './leader-transfers.js';

type Transfers = Pick<LeaderTransfers, 'acceptsTransfers' | 'start'>;

export class LeaderBalance {
  readonly #transfers: Transfers;
  readonly #options: ResolvedMultiOptions;
  /** Groups that lead and would rather be led by another. */
  readonly #misplaced = new Set<GroupDriver>();
  /** Transfers that may begin now; they are earned with time. */
  #transfersLeft = 0;

  constructor(options: ResolvedMultiOptions, transfers: Transfers) {
    this.#transfers = transfers;
    this.#options = options;
  }

  /** The role of a group has changed, or who is to lead it. */
  note(group: GroupDriver): void {
    const { role, replicaId, preferredLeader } = group;
    if (role === 'leader' && preferredLeader !== 0 && preferredLeader !== replicaId) this.#misplaced.add(group);
    else this.#misplaced.delete(group);
  }

  /** Once a tick. */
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
      const { progress, transferee, lastIndex } = group.status();
      const preferred = progress.find(({ id }) => id === preferredLeader);
      if (preferred === undefined || preferred.learner || transferee !== 0) continue;
      // The next leader would have to begin anew with it.
      if (progress.some(({ state }) => state === 'snapshot')) continue;
      if (preferred.state !== 'replicate') group.preferredSinceMs = undefined;
      else group.preferredSinceMs ??= nowMs;
      // Who has just come back is not elected before that: proposals would be refused meanwhile, in vain.
      if (group.preferredSinceMs === undefined || nowMs - group.preferredSinceMs < settledMs) continue;
      if (!preferred.recentActive || preferred.match < lastIndex) continue;
      this.#transfers.start(group, preferredLeader);
      // Who does not take it is asked again when all others have had their turn.
      this.#misplaced.delete(group);
      this.#misplaced.add(group);
      if (--this.#transfersLeft < 1) return;
    }
  }
}
