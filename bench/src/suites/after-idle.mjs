import { setTimeout as sleep } from 'node:timers/promises';
import { openVariant } from '../cluster/variants.mjs';
import { rateRow, versus } from '../runner/rows.mjs';
import { startGo } from '../sdks/generators.mjs';
import { measureWindow, runOnce } from '../sdks/rounds.mjs';

/** The operation of the Go generator, and the bytes of its values. */
const LOADS = { puts: ['put', 1024], gets: ['get-linearizable', 1024], transfers: ['transact-transfer', 100] };

/** @type {import('../runner/rows.mjs').Workload['run']} Each load has a cluster, which idles while the others run. */
const run = async (plan) => {
  const sides = [];
  for (const [name, [operation, valueBytes]] of Object.entries(LOADS)) {
    const cluster = await openVariant('idle', plan);
    await runOnce(cluster, { ...plan, valueBytes, callers: 512 }, 'load');
    const generator = await startGo(cluster.endpoints, { ...plan, valueBytes });
    await generator.run(operation, 2 * plan.warmupMs);
    sides.push({ name, operation, cluster, generator, usedMs: performance.now() });
  }
  const runs = { idle: [], warm: [] };
  for (let round = 0; round < plan.rounds; round++) {
    const idle = {};
    const warm = {};
    for (const side of sides) {
      const { name, operation, cluster, generator } = side;
      await sleep(Math.max(0, side.usedMs + plan.idleMs - performance.now()));
      idle[name] = (await measureWindow(cluster, generator, operation, plan.windowMs)).perSecond;
      await generator.run(operation, plan.warmupMs);
      warm[name] = (await measureWindow(cluster, generator, operation, plan.windowMs)).perSecond;
      side.usedMs = performance.now();
    }
    runs.idle.push(idle);
    runs.warm.push(warm);
  }
  return runs;
};

/** @type {import('../runner/rows.mjs').Suite} */
export const afterIdle = {
  about: 'The first 2 s after 30 s without requests, against the same cluster when it is warm',
  full: { rounds: 3, nodes: 3, callers: 64, keys: 20_000, idleMs: 30_000, windowMs: 2000, warmupMs: 5000 },
  quick: { rounds: 1, keys: 1000, idleMs: 500, windowMs: 300, warmupMs: 300 },
  workloads: [
    {
      id: 'first-seconds',
      variants: ['idle', 'warm'],
      takesSettings: true,
      run,
      rows: Object.keys(LOADS).map((name) => rateRow(`${name}, 64 callers`, versus('warm', 0.7, 0.95), name)),
    },
  ],
};
