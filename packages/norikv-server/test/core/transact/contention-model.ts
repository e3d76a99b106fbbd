// Concurrent read-modify-write transactions on one key, through a first-come pool of connections, in virtual time.
import { VirtualClock } from 'nori-testkit';
import { ContentionQueues } from '../../../src/core/transact/contention-queues.js';

const TIMEOUT_MS = 10_000;
const COMMIT_MS = 3;

/** Returns how many calls timed out, the runs of all calls, and the longest wait of an unrelated request. */
export const contend = async ({ calls, connections, roundTripMs, pool, countsRuns = false }) => {
  const clock = new VirtualClock();
  const queues = new ContentionQueues(clock, () => {});
  const startMs = clock.monotonic();
  const deadlineMs = startMs + TIMEOUT_MS;
  const sleep = (ms) => new Promise((resolve) => clock.setTimer(ms, resolve));
  const waiting = [];
  const totals = { committed: 0, runs: 0, lastCommitMs: 0, otherWaitMs: 0 };
  let free = connections;

  const request = async (serve) => {
    if (free > 0) free--;
    else await new Promise((resolve) => waiting.push(resolve));
    await sleep(roundTripMs / 2);
    const response = await serve();
    await sleep(roundTripMs / 2);
    if (waiting.length > 0) waiting.shift()();
    else free++;
    return response;
  };
  const open = async (run) => {
    try {
      const permit = await queues.enter(1, { deadlineMs, pool, run: countsRuns ? run : 0 });
      return { permit, openedMs: clock.now(), read: totals.committed };
    } catch ({ retryAfterMs }) {
      return { retryAfterMs };
    }
  };
  const commit = async ({ permit, openedMs, read }) => {
    await sleep(COMMIT_MS);
    const isApplied = read === totals.committed && clock.monotonic() < deadlineMs;
    if (isApplied) Object.assign(totals, { committed: read + 1, lastCommitMs: clock.monotonic() - startMs });
    queues.finish({ queue: 1, permit, openedMs }, isApplied ? 'write' : 'overtaken');
    return isApplied;
  };
  const transact = async () => {
    for (let run = 1; clock.monotonic() < deadlineMs;) {
      const view = await request(() => open(run));
      if (view.retryAfterMs === undefined) {
        totals.runs++;
        run++;
        if (await request(() => commit(view))) return;
      } else await sleep(view.retryAfterMs);
    }
  };
  const getOthers = async () => {
    while (totals.committed < calls && clock.monotonic() < deadlineMs) {
      const sentMs = clock.monotonic();
      await request(() => {});
      totals.otherWaitMs = Math.max(totals.otherWaitMs, clock.monotonic() - sentMs);
      await sleep(100);
    }
  };

  const all = Promise.all([...Array.from({ length: calls }, transact), getOthers()]);
  await clock.advanceAsync(10 * TIMEOUT_MS);
  await all;
  return totals;
};
