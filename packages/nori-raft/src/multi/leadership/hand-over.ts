// Transfers the leaderships of a node that is about to close or cannot write, so that no group waits for an election.
import type { GroupDriver } from '../group-driver.js';
import type { DriverClock } from '../ports.js';
import { isReplicatingVoter, type LeaderTransfers } from './leader-transfers.js';

const POLL_MS = 20;
/** A target that has not taken over within this time is skipped for the next candidate. */
const OFFER_MS = 250;

/** Offers each leadership once, to its best candidate. */
export const transferLeaderships = (groups: Iterable<GroupDriver>, transfers: LeaderTransfers): void => {
  for (const group of groups) {
    if (group.role !== 'leader') continue;
    const [target] = transfers.candidates(group);
    if (target !== undefined) group.transferLeader(target);
  }
};

/**
 * Offers each leadership to its candidates, the best first, until none is left that another replica could take.
 * @param groups the groups of this node; called on each poll
 * @returns how many are still led here: they have no follower, or none took over within `timeoutMs`
 */
export const handOver = async (
  groups: () => Iterable<GroupDriver>,
  transfers: LeaderTransfers,
  clock: DriverClock,
  timeoutMs: number,
): Promise<number> => {
  const startMs = clock.monotonic();
  const offers = new Map<GroupDriver, { readonly tried: readonly number[]; readonly atMs: number }>();
  for (;;) {
    let led = 0;
    let waiting = 0;
    const nowMs = clock.monotonic();
    for (const group of groups()) {
      if (group.failure !== undefined || group.role !== 'leader' || group.isSoleVoter) continue;
      led++;
      const { progress, transferee } = group.core;
      // A voter that lags is worth waiting for: it may catch up in time.
      if (!progress.some((follower) => isReplicatingVoter(group, follower))) continue;
      waiting++;
      const { tried = [], atMs = Number.NEGATIVE_INFINITY } = offers.get(group) ?? {};
      const isRecent = nowMs - atMs < OFFER_MS;
      if (transferee !== 0 && isRecent) continue;
      const candidates = transfers.candidates(group);
      const untried = candidates.find((id) => !tried.includes(id));
      // Once all have been tried, start over after a pause.
      const target = untried ?? (transferee === 0 && !isRecent ? candidates[0] : undefined);
      if (target === undefined) continue;
      offers.set(group, { tried: untried === undefined ? [target] : [...tried, target], atMs: nowMs });
      group.transferLeader(target);
    }
    if (waiting === 0 || nowMs - startMs >= timeoutMs) return led;
    await new Promise<void>((resolve) => clock.setTimer(POLL_MS, resolve));
  }
};
