import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '../backup/commands.mjs';
import { connectClient } from '../cluster/client.mjs';
import { keysOfAllGroups } from '../cluster/keys.mjs';
import { load, VALUE_BYTES } from '../cluster/records.mjs';
import { until } from '../cluster/servers.mjs';
import { withVariant } from '../cluster/variants.mjs';
import { Writers } from '../cluster/writers.mjs';
import { factor, mebibytes, rate, seconds } from '../figures.mjs';
import { peakResidentMibOf } from '../process-stats.mjs';
import { costRow, zeroRow } from '../runner/rows.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */
/** @typedef {import('../cluster/writers.mjs').Span} Span */

const EPOCH_POLL_MS = 20;

/** @type {(durationMs: number) => Promise<Span>} */
const pass = async (durationMs) => {
  const fromMs = performance.now();
  await sleep(durationMs);
  return { fromMs, toMs: performance.now() };
};

/** @type {(cluster: any) => Promise<number>} Resolves after the split, with the time at which its copy began. */
const runSplit = async (cluster) => {
  const { epoch } = await cluster.view();
  const command = runCommand(['split', '--force', '--endpoints', cluster.endpoints.join(',')]);
  while ((await cluster.view()).epoch === epoch) await Promise.race([sleep(EPOCH_POLL_MS), command]);
  const beganMs = performance.now();
  await command;
  await until('all nodes are ready', cluster.servers, async () =>
    (await Promise.all(cluster.servers.map((_, at) => cluster.isReady(at).catch(() => false)))).every(Boolean),
  );
  return beganMs;
};

/** @type {Workload['measure']} */
const measure = (variant, plan) =>
  withVariant(variant, { ...plan, settings: { 'replication-groups': 1, ...plan.settings } }, async (cluster) => {
    const records = Math.ceil((plan.megabytes * 1e6) / VALUE_BYTES);
    const peakMib = () => Math.max(...cluster.pids.map(peakResidentMibOf));
    await load(cluster, records);
    const client = await connectClient(cluster.endpoints);
    const writers = new Writers(client, await keysOfAllGroups(), { records, callers: plan.callers });
    try {
      await sleep(plan.warmupMs);
      const before = await pass(plan.windowMs);
      const peakBeforeMib = peakMib();
      writers.longestGap = { fromMs: 0, toMs: 0 };
      const beganMs = await runSplit(cluster);
      const after = await pass(plan.windowMs);
      await writers.stop();
      const { longestGap, errors } = writers;
      // The longest gap is that of the seal and the restart, which follow the copy.
      const copy = { fromMs: beganMs, toMs: longestGap.fromMs };
      return {
        gapS: (longestGap.toMs - longestGap.fromMs) / 1000,
        copyS: (copy.toMs - copy.fromMs) / 1000,
        puts: { before: writers.perSecond(before), copy: writers.perSecond(copy), after: writers.perSecond(after) },
        errors,
        peakMib: peakMib(),
        peakBeforeMib,
      };
    } finally {
      await writers.stop();
      await client.close();
    }
  });

/** @type {Workload} */
const underLoad = {
  id: 'under-load',
  variants: ['nori', 'other'],
  measure,
  rows: [
    costRow('longest write gap of any key', 'gapS', seconds, { floor: 5, goal: 2 }),
    {
      what: 'puts during the copy; before',
      figure: ({ puts }) => puts.copy / puts.before,
      format: factor,
      floor: 0.6,
      goal: 0.8,
    },
    costRow('duration of the copy', 'copyS', seconds),
    zeroRow('failed calls'),
    costRow('peak memory of a process', 'peakMib', mebibytes),
  ],
  notesOf: (runs) =>
    Object.entries(runs).flatMap(([variant, results]) =>
      results.map(
        ({ gapS, puts, peakBeforeMib, errors }) =>
          `${variant}: a gap of ${seconds(gapS)}; puts ${rate(puts.before)} before, ${rate(puts.copy)} during the ` +
          `copy, ${rate(puts.after)} after; peak memory before: ${mebibytes(peakBeforeMib)}` +
          Object.entries(errors).map(([code, count]) => `; ${count} ${code}`),
      ),
    ),
};

/** @type {import('../runner/rows.mjs').Suite} */
export const split = {
  about: 'The split of one Raft group under puts: the write gap, the rate during the copy, and memory',
  // The window before the split is long enough to include flushes and compactions, as the copy does.
  full: { rounds: 3, nodes: 3, megabytes: 100, callers: 64, warmupMs: 2000, windowMs: 10_000 },
  quick: { rounds: 1, megabytes: 5, warmupMs: 300, windowMs: 500 },
  workloads: [underLoad],
};
