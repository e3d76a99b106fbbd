import { setTimeout as sleep } from 'node:timers/promises';
import { slowDiskEnv } from '../cluster/slow-disk.mjs';
import { sharedCluster } from '../cluster/variants.mjs';
import { microseconds } from '../figures.mjs';
import { cpuSecondsOf } from '../process-stats.mjs';
import { sum } from '../runner/compare.mjs';
import { costRow, rateRow } from '../runner/rows.mjs';
import { runOnce } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const COUNTERS = { puts: 'kv_requests_total', frames: 'raft_frames_total', syncs: 'wal_fsync_duration_seconds_count' };
const LABELS = { puts: 'operation="put",status="OK"', frames: 'result="sent"' };
/** Nodes update their frame counters once a second. A cost therefore includes that much idling, with its heartbeats. */
const COUNTER_DELAY_MS = 1100;
let slowEnv;

/** @type {(cluster: any) => Promise<Record<string, number>>} */
const totalsOf = async (cluster) => {
  await sleep(COUNTER_DELAY_MS);
  return { ...(await cluster.sumMetrics(COUNTERS, LABELS)), cpuMicros: 1e6 * sum(cluster.pids.map(cpuSecondsOf)) };
};

/** @type {(id: string, what: string, callers: number, operation?: string) => Workload} */
const cost = (id, what, callers, operation = 'put') => ({
  id,
  variants: ['gather', 'spread'],
  sharesServers: true,
  takesSettings: true,
  measure: async (variant, plan) => {
    if (plan.slowSync) slowEnv ??= slowDiskEnv({ syncUs: 1000 });
    const cluster = await sharedCluster(variant, { ...plan, env: slowEnv }, (empty) =>
      runOnce(empty, { ...plan, callers: 16 }, 'put', plan.warmupMs),
    );
    const before = await totalsOf(cluster);
    const perSecond = await runOnce(cluster, { ...plan, callers }, operation, plan.windowMs);
    if (plan.slowSync && perSecond > 1000 * callers) throw new Error('the syncs were not delayed');
    const after = await totalsOf(cluster);
    const perPut = (name) => (after[name] - before[name]) / (after.puts - before.puts);
    return { perSecond, frames: perPut('frames'), syncs: perPut('syncs'), cpuMicros: perPut('cpuMicros') };
  },
  rows: [
    rateRow(`puts, ${what}`),
    ...['frames', 'syncs'].map((name) => costRow(`… ${name} per put`, name, (count) => count.toFixed(3))),
    costRow('… CPU per put', 'cpuMicros', microseconds),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const writes = {
  about: 'Frames, syncs and CPU per put, with gathered and spread leaders',
  // `--slow-sync` adds 1 ms to each sync.
  full: { rounds: 3, nodes: 3, keys: 20_000, valueBytes: 1024, windowMs: 1500, warmupMs: 12_000, slowSync: false },
  quick: { rounds: 1, keys: 2000, windowMs: 500, warmupMs: 500 },
  workloads: [
    ...[1, 16, 64, 512].map((callers) => cost(`cost-${callers}`, `${callers} in flight`, callers)),
    cost('cost-clients', '16 clients', 16, 'put-separately'),
  ],
};
