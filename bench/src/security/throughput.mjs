// Throughput of two clusters that run at once and receive load alternately from this process.
import { join } from 'node:path';
import { DRIVERS } from '../cluster/drivers.mjs';
import { assertClean } from '../cluster/generate.mjs';
import { keyAt, valuesOf } from '../cluster/keys.mjs';
import { closedLoop, writeAll } from '../cluster/loops.mjs';
import { assertAlive, stopServers } from '../cluster/servers.mjs';
import { cpuSecondsOf } from '../process-stats.mjs';
import { inRounds } from '../runner/compare.mjs';
import { syncDisks } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
import { openCluster } from './clusters.mjs';

export const VALUE_BYTES = 1024;
/** Not measured at the start of each interval, while the other cluster finishes its work. */
const SETTLE_MS = 100;

const openSide = async (mode, { nodes, operation, callers }, plan, dir) => {
  const { cluster, options } = await openCluster(mode, nodes, join(dir, mode));
  const driver = await DRIVERS.nori(options);
  const keys = Array.from({ length: plan.keys }, (_, index) => driver.keyForm(keyAt(index)));
  const values = valuesOf(64, VALUE_BYTES);
  await writeAll({ keys: keys.length, callers }, (index) => driver.put(keys[index], values[index % values.length]));
  let calls = 0;
  const call = () => {
    const key = keys[Math.floor(Math.random() * keys.length)];
    calls++;
    return operation === 'put' ? driver.put(key, values[calls % values.length]) : driver.get(key);
  };
  const cpuSeconds = () => cluster.servers.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  const measure = async () => {
    const [callsBefore, cpuBefore] = [calls, cpuSeconds()];
    const result = await closedLoop({ callers, warmupMs: SETTLE_MS, durationMs: plan.intervalMs }, call, () => {});
    assertAlive(cluster.servers);
    assertClean(result);
    return { ...result, cpuMicros: ((cpuSeconds() - cpuBefore) * 1e6) / (calls - callsBefore) };
  };
  return { measure, close: () => driver.close() };
};

/**
 * Measures one pair of fresh clusters. Returns the intervals of each, as `{ off, on }`.
 * @param round odd rounds start the clusters in the opposite order
 */
export const measureRound = (row, plan, round) =>
  inEmptyDirectory('security', async (dir) => {
    const variants = round % 2 === 0 ? ['off', 'on'] : ['on', 'off'];
    const sides = {};
    try {
      for (const side of variants) sides[side] = await openSide(row[side], row, plan, dir);
      syncDisks();
      const measure = (side) => sides[side].measure();
      await inRounds({ variants, rounds: plan.warmupPairs }, measure);
      return await inRounds({ variants, rounds: plan.pairs }, measure);
    } finally {
      for (const side of Object.values(sides)) await side.close();
      stopServers();
    }
  });
