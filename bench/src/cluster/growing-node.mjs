// Loads one node in steps, and measures it at each size.
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSecondsOf, peakResidentMibOf } from '../process-stats.mjs';
import { startGo } from '../sdks/generators.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */

const MIB = 2 ** 20;
const GET_CALLERS = 64;
const IDLE = { cores: 0.05, sampleMs: 1000, samplesMax: 300 };
const SIZES = { tableBytes: 'norikv_lsm_level_size_bytes', pinnedBytes: 'norikv_sstable_pinned_bytes' };

/** @type {<T>(node: any, plan: Plan, use: (generator: any) => Promise<T>) => Promise<T>} */
const withGenerator = async ({ endpoints }, plan, use) => {
  const generator = await startGo(endpoints, { ...plan, callers: 1 });
  return use(generator).finally(generator.end);
};

/**
 * Adds the keys from number `loaded` to `keys`, and waits for their compactions.
 * @type {(node: any, plan: Plan, loaded: number, keys: number) => Promise<object>}
 */
export const grow = async (node, plan, loaded, keys) => {
  const { pid } = node.servers[0];
  const before = cpuSecondsOf(pid);
  const loadPerS = await withGenerator(node, plan, (generator) => generator.run('grow', 0, { loaded, records: keys }));
  for (let samples = 0, used = 1; used > IDLE.cores && samples < IDLE.samplesMax; samples++) {
    const from = cpuSecondsOf(pid);
    await sleep(IDLE.sampleMs);
    used = (1000 * (cpuSecondsOf(pid) - from)) / IDLE.sampleMs;
  }
  const loadMicros = (1e6 * (cpuSecondsOf(pid) - before)) / (keys - loaded);
  return { loadPerS, loadMicros, loadMib: peakResidentMibOf(pid) };
};

/**
 * Restarts a node with this many keys, reads and overwrites them, and restarts it again after a crash.
 * @type {(node: any, plan: Plan, keys: number) => Promise<object>}
 */
export const measureAt = async (node, plan, keys) => {
  await node.servers[0].end('SIGTERM');
  const startS = await node.restartUntilReady(0);
  const job = { loaded: keys, callers: GET_CALLERS, perSecond: plan.perSecond };
  const { gets, puts } = await withGenerator(node, plan, async (generator) => {
    await generator.run('read', 1000 * plan.warmupS, job);
    const gets = await generator.run('read', 1000 * plan.warmupS, job);
    await generator.run('overwrite', 1000 * plan.warmupS, job);
    return { gets, puts: await generator.run('overwrite', 1000 * plan.durationS, job) };
  });
  const residentMib = peakResidentMibOf(node.servers[0].pid);
  const { tableBytes, pinnedBytes } = await node.sumMetrics(SIZES);
  await node.servers[0].end();
  const crashStartS = await node.restartUntilReady(0);
  const { p50Ms, p99Ms, p999Ms, maxMs } = puts;
  return {
    keys,
    tableMib: tableBytes / MIB,
    pinnedMib: pinnedBytes / MIB,
    residentMib,
    startS,
    crashStartS,
    getsPerS: gets.perSecond,
    p50Ms,
    p99Ms,
    p999Ms,
    maxMs,
    failed: gets.failed + puts.failed,
  };
};
