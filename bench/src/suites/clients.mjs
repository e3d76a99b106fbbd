import { untilIdle } from '../cluster/variants.mjs';
import { fineMilliseconds, microseconds, times } from '../figures.mjs';
import { median } from '../median.mjs';
import { cpuSecondsOf } from '../process-stats.mjs';
import { sum } from '../runner/compare.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';
import { startPython } from '../sdks/generators.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const CALLERS = 64;
/** The puts per second of the latency curve. */
export const RATES = [500, 1000, 2000, 3000, 4000];

/** @type {(id: string, what: string, load: Parameters<typeof goLoad>[0], goal?: number) => Workload} */
const throughput = (id, what, load, goal = 2) => ({
  id,
  ...goLoad(load),
  rows: [rateRow(what, versus('etcd', 1, goal)), costRow("… all servers' CPU for each", 'cpuMicros', microseconds)],
});

/** @type {(isSecure: boolean) => Workload[]} */
const separate = (isSecure) =>
  ['get', 'put'].map((name) =>
    throughput(
      `${isSecure ? 'secure' : 'separate'}-${name}`,
      `${name}s, ${CALLERS} separate clients${isSecure ? ' with TLS and tokens' : ''}`,
      { operation: `${name}-separately`, callers: CALLERS, sizesOf: () => (isSecure ? { isSecure } : {}) },
      name === 'put' ? 3 : 2,
    ),
  );

/** @type {(kib: number) => Workload[]} On new servers, with the same amount of data. */
const large = (kib) =>
  ['get', 'put'].map((operation) =>
    throughput(`${operation}-${kib}k`, `${operation}s of ${kib} KiB, ${CALLERS} callers`, {
      operation,
      callers: CALLERS,
      sizesOf: ({ keys }) => ({ valueBytes: kib * 1024, keys: Math.ceil(keys / kib), scope: kib }),
    }),
  );

/** @type {(callers: number) => Workload[]} */
const python = (callers) =>
  ['get', 'put'].map((operation) =>
    throughput(
      `python-${operation}-${callers}`,
      `Python: ${callers === 1 ? `blocking ${operation}s, one caller` : `${operation}s, ${callers} tasks`}`,
      { operation, callers, start: startPython },
    ),
  );

/** @type {(cluster: any, generator: import('../sdks/rounds.mjs').Generator, plan: Plan) => Promise<object>} */
const measureCurve = async ({ pids }, generator, { windowMs }) => {
  const figures = { errors: {} };
  for (const perSecond of RATES) {
    await untilIdle();
    const startMs = performance.now();
    const cpuSeconds = sum(pids.map(cpuSecondsOf));
    const { p50Ms, p99Ms, failed } = await generator.run('paced', windowMs, { operation: 'put-separately', perSecond });
    const cores = (1000 * (sum(pids.map(cpuSecondsOf)) - cpuSeconds)) / (performance.now() - startMs);
    for (const [name, figure] of Object.entries({ p50Ms, p99Ms, cores })) figures[`${perSecond}-${name}`] = figure;
    if (failed > 0) figures.errors[perSecond] = failed;
  }
  return figures;
};

/** @type {Workload} */
export const curve = {
  id: 'curve',
  ...goLoad({ operation: 'put-separately', callers: CALLERS, measuredMs: 100, extend: measureCurve }),
  rows: RATES.flatMap((perSecond) => [
    costRow(`${perSecond} puts/s of separate clients, median`, `${perSecond}-p50Ms`, fineMilliseconds),
    costRow('… p99', `${perSecond}-p99Ms`, fineMilliseconds),
    costRow('… cores that the servers use', `${perSecond}-cores`, times),
  ]).map((row) => ({ ...row, summarize: median })),
};

/** @type {import('../runner/rows.mjs').Suite} */
export const clients = {
  about: 'Separate clients, TLS and tokens, large values, Python, and latency against rate, beside etcd',
  full: { rounds: 6, nodes: 3, keys: 20_000, valueBytes: 1024, windowMs: 1500, warmupMs: 6000 },
  quick: { rounds: 1, keys: 1000, windowMs: 300, warmupMs: 300 },
  workloads: [
    ...separate(false),
    throughput('separate-transact', 'callback transfers, 16 separate clients', {
      operation: 'transact-separately',
      callers: 16,
    }),
    curve,
    ...python(1),
    ...python(CALLERS),
    ...separate(true),
    ...large(16),
    ...large(100),
  ],
};
