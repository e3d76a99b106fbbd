// Three nodes with several workers each, beside three with one.
import { freePorts } from 'nori-testkit';
import { generate } from './cluster/generate.mjs';
import { mean } from './compare.mjs';
import { mebibytes, microseconds, perSecond } from './figures.mjs';
import { childrenOf, cpuSecondsOf, loopSecondsOf, peakResidentMibOf } from './process-stats.mjs';
import { grid } from './report.mjs';
import { startGo } from './sdks/generators.mjs';
import { inRounds } from './sdks/rounds.mjs';
import { failuresRow, limitRow, pairedRow, runWorkloads } from './workload-command.mjs';
import { NODES, withClusters } from './writes/clusters.mjs';

/** @typedef {import('./writes.mjs').Workload} Workload */

const WORKERS = Number(process.env.BENCH_WORKERS ?? 4);
const FULL = { workers: WORKERS, keys: 100_000, valueBytes: 1024, rounds: 4, windowMs: 2500, warmupMs: 12_000 };
const QUICK = { workers: WORKERS, keys: 2000, valueBytes: 1024, rounds: 2, windowMs: 500, warmupMs: 1000 };
const USAGE = `npm run bench -- workers [WORKLOAD…] [--previous DIR] [--quick]

Workloads: scaling, kill and previous (default: all). They need Go and Linux. BENCH_WORKERS sets the workers of each
node (default: 4). The rates show the speed-up if the machine has two cores for each worker, and some for the generator.

  --previous DIR   built checkout that the workload previous compares with
  --quick          smoke test with short measurements
`;

/** Enough to saturate three nodes with one worker each. */
const CALLERS = { put: 512, get: 512, scan: 64 };
/** What the manual plans for each worker. */
const WORKER_MIB = 1024;
const PORTS_PER_WORKER = 3;

/** @type {(workers: number) => Promise<object>} */
const variantWith = async (workers) => {
  const ranges = {};
  for (let node = 1; node <= NODES; node++) {
    const ports = await freePorts(workers * PORTS_PER_WORKER, { consecutive: true });
    ranges[`n${node}`] = `${ports[0]}-${ports.at(-1)}`;
  }
  const sizes = ['--workers', String(workers), '--memory-budget', `${workers * WORKER_MIB}MiB`];
  return { workers, flags: (name) => [...sizes, '--worker-ports', ranges[name]] };
};

/** @type {(server: { pid: number }) => number[]} */
const processesOf = ({ pid }) => [pid, ...childrenOf(pid)];

/** @type {(cluster: any, generator: any) => any} A generator whose runs also return the CPU time per operation. */
const withCosts = (cluster, generator) => ({
  run: async (operation, ms) => {
    const pids = cluster.servers.flatMap(processesOf);
    const [loops, all, startMs] = [pids.map(loopSecondsOf), pids.map(cpuSecondsOf), performance.now()];
    const rate = await generator.run(operation, ms);
    const microsEach = 1e6 / ((rate * (performance.now() - startMs)) / 1000);
    return {
      rate,
      loop: microsEach * Math.max(...pids.map((pid, at) => loopSecondsOf(pid) - loops[at])),
      all: microsEach * pids.reduce((sum, pid, at) => sum + cpuSecondsOf(pid) - all[at], 0),
    };
  },
});

/** @type {(clusters: Record<string, any>, plan: any, operation: string) => Promise<Record<string, any[]>>} */
const costsOf = async ({ one, many }, plan, operation) => {
  const callers = CALLERS[operation];
  const sides = { one: [one, callers], equal: [many, callers], scaled: [many, callers * plan.workers] };
  const [loads, generators] = [{}, []];
  for (const [name, [cluster, count]] of Object.entries(sides)) {
    const generator = await startGo(cluster.endpoints, { ...plan, callers: count });
    if (operation === 'put' && name !== 'scaled') await generator.run('load');
    // Each worker's compiler needs as many calls as that of a single one.
    await generator.run(operation, name === 'one' ? plan.warmupMs / 2 : plan.warmupMs);
    loads[name] = [withCosts(cluster, generator), operation];
    generators.push(generator);
  }
  const rounds = await inRounds(plan, loads);
  await Promise.all(generators.map((generator) => generator.end()));
  return rounds;
};

/** @type {Workload} */
const scaling = {
  run: async (plan) =>
    withClusters({ one: await variantWith(1), many: await variantWith(plan.workers) }, async (clusters) => {
      const costs = {};
      for (const operation of Object.keys(CALLERS)) costs[operation] = await costsOf(clusters, plan, operation);
      const peakOf = (server) => processesOf(server).reduce((sum, pid) => sum + peakResidentMibOf(pid), 0);
      return { workers: plan.workers, costs, peakMib: Math.max(...clusters.many.servers.map(peakOf)) };
    }),
  rows: ({ workers, costs, peakMib }) => {
    const row = (what, operation, figure, ...targets) => {
      const of = (side) => costs[operation][side].map((round) => round[figure]);
      return pairedRow(`${what} per ${operation}, ${workers} workers against 1`, of('one'), of('scaled'), ...targets);
    };
    return [
      row("busiest loop's CPU", 'put', 'loop', 0.37, 0.27),
      row("busiest loop's CPU", 'get', 'loop', 0.33, 0.27),
      row("all processes' CPU", 'put', 'all', 1.5, 1.1),
      row("all processes' CPU", 'scan', 'all', 2.5, 1.5),
      limitRow("peak memory of a node's processes", peakMib, workers * WORKER_MIB, workers * WORKER_MIB, mebibytes),
    ];
  },
  note: ({ workers, costs }) => {
    const rows = Object.entries(costs).flatMap(([operation, sides]) =>
      Object.entries(sides).map(([side, rounds]) => {
        const [rate, loop, all] = ['rate', 'loop', 'all'].map((name) => mean(rounds.map((round) => round[name])));
        const counts = [side === 'one' ? 1 : workers, CALLERS[operation] * (side === 'scaled' ? workers : 1)];
        const figures = [perSecond(rate), microseconds(loop), microseconds(all), perSecond(1e6 / loop)];
        return [operation, ...counts.map(String), ...figures];
      }),
    );
    const header = ['operation', 'workers', 'callers', 'measured', 'busiest loop', 'all processes', 'projected'];
    return `cost per operation, and the cluster's rate with a core for each loop\n\n${grid(header, rows)}\n`;
  },
};

/** @type {Workload} */
const kill = {
  run: async (plan) =>
    withClusters({ many: await variantWith(plan.workers) }, async ({ many: { endpoints, servers } }) => {
      const load = { task: 'closed', operation: 'put', callers: 64, warmupMs: plan.warmupMs / 4, durationMs: 8000 };
      const onMeasuring = () => {
        for (const pid of processesOf(servers[0]).toReversed()) process.kill(pid, 'SIGKILL');
      };
      const { count, errors, maxMs } = await generate('nori', { ...plan, ...load, endpoints }, servers, {
        onMeasuring,
      });
      return { done: count, failed: Object.values(errors).reduce((sum, each) => sum + each, 0), maxMs };
    }),
  rows: (result) => [failuresRow('a node is killed with all its workers: failed puts', result)],
  note: ({ maxMs }) => `the slowest put after the kill took ${maxMs.toFixed(0)} ms`,
};

/** @type {Workload} */
const previous = {
  needsPrevious: true,
  run: (plan) =>
    withClusters({ previous: { root: plan.previous }, ours: {} }, async (clusters) => {
      const [results, generators] = [{}, {}];
      for (const [name, { endpoints }] of Object.entries(clusters)) {
        generators[name] = await startGo(endpoints, { ...plan, callers: CALLERS.put });
        await generators[name].run('load');
      }
      for (const operation of ['put', 'get']) {
        const loads = Object.entries(generators).map(([name, generator]) => [name, [generator, operation]]);
        for (const generator of Object.values(generators)) await generator.run(operation, plan.warmupMs / 2);
        const short = { rounds: 4 * plan.rounds, windowMs: plan.windowMs / 2 };
        results[operation] = await inRounds(short, Object.fromEntries(loads));
      }
      return results;
    }),
  rows: (results) =>
    Object.entries(results).map(([operation, { previous, ours }]) =>
      pairedRow(`${operation}s with one worker, beside the previous build`, previous, ours, 0.97, 1),
    ),
  note: (results) =>
    Object.entries(results)
      .map(([name, sides]) => `${name}s: ${perSecond(mean(sides.ours))}, previous ${perSecond(mean(sides.previous))}`)
      .join('; '),
};

await runWorkloads({
  name: 'workers',
  usage: USAGE,
  plans: { full: FULL, quick: QUICK },
  workloads: { scaling, kill, previous },
});
