// Loads clusters of two builds in alternating time slices. Consecutive loads can differ by a third on a shared host,
// whereas slices this short give both builds the same machine. A cluster is suspended outside its slices, because its
// flushes and compactions would otherwise run at the other's expense.
import { setTimeout as sleep } from 'node:timers/promises';
import { monotonicMicros, withSession } from './session.mjs';

/** Far below the election and gossip timeouts. */
const SLICE_MS = 100;
/** A fifth of the default memtable, so that a fifth of the records cause as many flushes as the full load. */
const CLUSTER = { nodes: 3, flags: { '--memtable-mb': '25' } };

/** @param {{ records: number }} plan */
export const pairedCount = ({ records }) => Math.ceil(records / 5);

/**
 * The total time that `slices` share with a window.
 * @param {[number, number][]} slices
 * @param {[number, number]} window
 */
export const timeWithin = (slices, [from, to]) =>
  slices.reduce((sum, [start, end]) => sum + Math.max(0, Math.min(end, to) - Math.max(start, from)), 0);

/**
 * @param {import('./session.mjs').Session[]} sessions
 * @param {number} records
 * @returns {Promise<object[]>} the result of each load, with the rate over its own slices
 */
const loadInSlices = async (sessions, records) => {
  const slices = sessions.map(() => []);
  let isOver = false;
  const alternate = async () => {
    // The slices continue after the faster load has ended, so that the other's conditions do not change.
    for (let at = 0; !isOver; at = 1 - at) {
      sessions[1 - at].signal('SIGSTOP');
      const startMicros = monotonicMicros();
      sessions[at].signal('SIGCONT');
      await sleep(SLICE_MS);
      slices[at].push([startMicros, monotonicMicros()]);
    }
    for (const session of sessions) session.signal('SIGCONT');
  };
  const alternating = alternate();
  const results = await Promise.all(sessions.map((session) => session.load(records))).finally(() => {
    isOver = true;
    return alternating;
  });
  return results.map((result, at) => {
    const seconds = timeWithin(slices[at], result.windows[0]) / 1e6;
    return { ...result, seconds, perSecond: result.count / seconds };
  });
};

/**
 * @param {string} store
 * @param {{ records: number, nodeFlags: Record<string, string> }} plan
 * @param {(row: string, result: object, store?: string) => void} report
 */
export const pairedLoad = (store, plan, report) => {
  const options = { ...CLUSTER, flags: { ...CLUSTER.flags, ...plan.nodeFlags } };
  return withSession(store, plan, options, (ours) =>
    withSession('previous', plan, options, async (previous) => {
      // A new cluster is slow and erratic until its code is compiled, and might lose its leaders if suspended too.
      for (const session of [ours, previous]) await session.load(Math.ceil(pairedCount(plan) / 10));
      const [own, other] = await loadInSlices([ours, previous], pairedCount(plan));
      report('load-paired', own);
      report('load-paired', other, 'previous');
    }),
  );
};
