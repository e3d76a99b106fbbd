// The scenarios of the `ycsb` table. Each starts its own servers and calls `report(row, result)` for every job.
import { slowDiskEnv } from '../cluster/slow-disk.mjs';
import { flushNode } from '../node-process.mjs';
import { pairedLoad } from './paired-load.mjs';
import { withSession } from './session.mjs';
import { SCAN_CALLERS, WORKLOADS } from './workloads.mjs';

const SLOW_DISK = { records: 200_000, quickRecords: 50_000, cacheMb: 4, callers: 64, delayMs: 1 };

/** The record counts of the `scan-small`, `long-scan` and `large` rows. */
export const smallCount = ({ records }) => Math.ceil(records / 10);
export const longCount = ({ records }) => Math.ceil(records / 5);
export const largeCount = ({ records }) => records * 10;

/** Combines the two parts of the load. Percentiles do not add up, so they are those of the second part. */
export const joinLoads = (first, second) => {
  const both = (name) => (second[name] === undefined ? undefined : first[name] + second[name]);
  const perOperation = (name) => (first[name] * first.count + second[name] * second.count) / both('count');
  const errors = { ...first.errors };
  for (const [name, count] of Object.entries(second.errors)) errors[name] = (errors[name] ?? 0) + count;
  const totals = ['count', 'attempts', 'seconds', 'blockReads', 'compactedBytes', 'warmedBytes', 'stalls'];
  return {
    ...second,
    ...Object.fromEntries(totals.map((name) => [name, both(name)])),
    errors,
    perSecond: both('count') / both('seconds'),
    maxMs: Math.max(first.maxMs, second.maxMs),
    windows: [...first.windows, ...second.windows],
    serverCpuMicros: perOperation('serverCpuMicros'),
    generatorCpuMicros: perOperation('generatorCpuMicros'),
  };
};

/** The rows that follow the load, in execution order. Those that write come last. */
const AFTER_LOAD = [...new Set(['get', 'scan', 'scan-rate', 'long-scan', ...Object.keys(WORKLOADS)])];

const longScans = async (session, plan, report) => {
  const modes = { 'long-scan-values': 'values', 'long-scan': 'keys', 'long-scan-count': 'count' };
  const job = { task: 'long-scan', keys: longCount(plan), durationMs: (plan.durationS * 1000) / 3 };
  for (const [name, mode] of Object.entries(modes)) {
    const result = await session.run({ ...job, mode }, name);
    if (!result.isUnsupported) report(name, result);
  }
};

/** The rate of `scan-rate`. Undefined until etcd has run `scan`, unless the plan gives one. */
export const scanRateOf = ({ scanRate }, { etcd }) => scanRate ?? (etcd?.scan && Math.ceil(etcd.scan.perSecond / 2));

/** One load on three nodes, which pauses after a tenth for `scan-small`, followed by the selected workloads. */
const threeNodes = (store, plan, report, say, results) =>
  withSession(store, plan, { nodes: 3 }, async (session) => {
    const first = await session.load(smallCount(plan), 'load');
    await session.tune(say);
    if (plan.rows.includes('scan-small')) report('scan-small', await session.mix(WORKLOADS.scan, 'scan-small'));
    const workloads = AFTER_LOAD.filter((row) => plan.rows.includes(row));
    if (workloads.length === 0 && !plan.rows.includes('load')) return;
    report('load', joinLoads(first, await session.load(plan.records, 'load')));
    for (const row of workloads) {
      if (row === 'long-scan') {
        if (store !== 'etcd') await longScans(session, plan, report);
      } else if (row === 'scan-rate') {
        const perSecond = scanRateOf(plan, results);
        if (perSecond > 0) report(row, await session.mix({ ...WORKLOADS[row], perSecond }, row));
        else say(`${row}, ${store} was skipped: it needs etcd's result for scan, or --scan-rate`);
      } else report(row, await session.mix(WORKLOADS[row], row));
    }
  });

/** Uniform gets on one node whose cache holds almost nothing, and whose disk reads are delayed. */
const slowDisk = async (store, plan, report) => {
  const env = slowDiskEnv('reads');
  const flags = { '--block-cache-mb': String(SLOW_DISK.cacheMb) };
  await withSession(store, plan, { nodes: 1, flags, env }, async (session) => {
    await session.load(plan.quick ? SLOW_DISK.quickRecords : SLOW_DISK.records);
    await flushNode(session.cluster.endpoints[0]);
    const alone = await session.mix({ ...WORKLOADS.get, callers: 1, warmupCount: 2000 });
    if (alone.p50Ms < SLOW_DISK.delayMs) throw new Error(`reads were not delayed: the median took ${alone.p50Ms} ms`);
    report('slow-disk-1', alone);
    const { probe, ...many } = await session.mix(
      { ...WORKLOADS.get, callers: SLOW_DISK.callers, withProbe: true },
      'slow-disk',
    );
    report('slow-disk', many);
    report('slow-disk-cached', probe);
  });
};

/** Loads one node, kills it, restarts it, and verifies every record. */
const large = (store, plan, report) =>
  withSession(store, plan, { nodes: 1 }, async (session) => {
    const { cluster } = session;
    report('large', await session.load(largeCount(plan), 'large'));
    await cluster.servers[0].end(plan.profiledRow === undefined ? 'SIGKILL' : 'SIGTERM');
    const restartS = await cluster.restartUntilReady(0);
    // Builds without a memory budget lack the metric.
    const { budgetBytes } = await cluster.sumMetrics({ budgetBytes: 'norikv_memory_budget_bytes' });
    const readBack = await session.run({ task: 'read-back', callers: SCAN_CALLERS });
    report('large-read', { ...readBack, restartS, budgetMib: budgetBytes > 0 ? budgetBytes / 2 ** 20 : undefined });
  });

/** `rows` are the names that `--only` accepts. `stores` run in this order: etcd sets the rate of `scan-rate`. */
export const SCENARIOS = [
  { rows: ['load', 'scan-small', ...AFTER_LOAD], stores: ['etcd', 'nori', 'previous'], run: threeNodes },
  { rows: ['load-paired'], stores: ['nori'], run: pairedLoad },
  { rows: ['slow-disk'], stores: ['nori', 'previous'], run: slowDisk },
  { rows: ['large'], stores: ['nori'], run: large, isOptIn: true },
];
