import { assertAlive } from '../cluster/servers.mjs';
import { discardShared, sharedCluster, untilIdle } from '../cluster/variants.mjs';
import { milliseconds, percent, times } from '../figures.mjs';
import { mean } from '../runner/compare.mjs';
import { costRow, rateRow } from '../runner/rows.mjs';
import { startGo } from '../sdks/generators.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */

/** The offered loads, as multiples of the variant's own capacity. */
export const LOADS = [0.5, 1, 1.5, 2.5, 4];
const GOODPUT_TARGETS = { 2.5: { floor: 0.6, goal: 0.9 } };
/** A higher goodput shows that the measured capacity was too low, which would flatter every step. */
const GOODPUT_MAX = 2;
/** With the short timeout, the closed loop alone could overload cold servers. */
const CAPACITY_TIMEOUT_MS = 10_000;
const BYSTANDER = { clients: 1, valueBytes: 100, perSecond: 50 };

/** @type {(load: number, figure: string) => string} The name of a figure in a result. */
export const figureAt = (load, figure) => `${load}-${figure}`;

/** @type {(cluster: any, plan: Plan) => Promise<{ offer(job: object): Promise<any>, end(): Promise<void> }>} */
const startClients = async (cluster, plan) => {
  const { clients, windowMs, warmupMs, timeoutMs } = plan;
  const isEtcd = 'leaderEndpoint' in cluster;
  const endpoints = isEtcd ? [await cluster.leaderEndpoint()] : cluster.endpoints;
  // Unlike the driver `etcd`, `etcd-any` does not log each failure.
  const { run, end } = await startGo(endpoints, { ...plan, callers: clients }, isEtcd ? 'etcd-any' : 'sdk', clients);
  const operation = isEtcd ? 'put' : 'put-separately';
  // Connects while the servers are idle.
  await run('offer', 1, { operation, timeoutMs, callers: clients });
  return { offer: (job) => run('offer', windowMs, { operation, warmupMs, timeoutMs, ...job }), end };
};

/** @type {import('../runner/rows.mjs').Workload['measure']} */
const measure = async (variant, plan) => {
  // `measuresMemory` leaves etcd its default garbage collection.
  const cluster = await sharedCluster(variant, { ...plan, measuresMemory: true }, async () => {});
  let senders;
  let bystander;
  try {
    senders = await startClients(cluster, plan);
    bystander = await startClients(cluster, { ...plan, ...BYSTANDER });
    const offer = async (job) => {
      await untilIdle(plan.settleS * 1000);
      const both = await Promise.all([senders.offer(job), bystander.offer({ perSecond: BYSTANDER.perSecond })]);
      assertAlive(cluster.servers);
      return both;
    };
    // One caller per client warms the code up first.
    await senders.offer({ callers: plan.clients, warmupMs: 0 });
    const [{ goodPerS: capacity }] = await offer({ callers: plan.callers, timeoutMs: CAPACITY_TIMEOUT_MS });
    if (capacity === 0) throw new Error(`${variant} completed no put while its capacity was measured`);
    const result = { capacity };
    for (const load of LOADS) {
      const [heavy, light] = await offer({ perSecond: load * capacity });
      if (!plan.quick && heavy.goodPerS > GOODPUT_MAX * capacity) {
        throw new Error(`${variant} reached ${heavy.goodPerS}/s, far above its capacity of ${capacity}/s; run again`);
      }
      const figures = {
        offered: heavy.offeredPerS / capacity,
        goodput: heavy.goodPerS / capacity,
        failedPercent: heavy.failedPercent,
        unknownPercent: heavy.unknownPercent,
        bystanderP50Ms: light.p50Ms,
        bystanderP99Ms: light.p99Ms,
        bystanderFailedPercent: light.failedPercent,
      };
      for (const [figure, value] of Object.entries(figures)) result[figureAt(load, figure)] = value;
    }
    return result;
  } finally {
    await Promise.all([senders?.end(), bystander?.end()]);
    await discardShared(variant);
  }
};

/** @type {(load: number) => import('../runner/rows.mjs').Row[]} A figure can be 0, so the mean is arithmetic. */
const rowsOf = (load) =>
  [
    { what: `${load} times the capacity: load really offered`, figure: 'offered', format: times },
    { what: '… goodput', figure: 'goodput', format: times, ...GOODPUT_TARGETS[load] },
    costRow('… failed puts', 'failedPercent', percent),
    costRow('… failures with an unknown outcome', 'unknownPercent', percent),
    costRow("… bystander's median", 'bystanderP50Ms', milliseconds),
    costRow("… bystander's p99", 'bystanderP99Ms', milliseconds),
    costRow("… bystander's failed puts", 'bystanderFailedPercent', percent),
  ].map((row) => ({ ...row, figure: figureAt(load, row.figure), summarize: mean }));

/** @type {import('../runner/rows.mjs').Suite} */
export const overload = {
  about: "Goodput and a bystander's latency against the offered load, beside etcd",
  full: {
    rounds: 1,
    nodes: 3,
    clients: 8,
    callers: 256,
    keys: 5000,
    valueBytes: 20_000,
    timeoutMs: 2000,
    warmupMs: 6000,
    windowMs: 8000,
    settleS: 4,
  },
  quick: { callers: 32, warmupMs: 300, windowMs: 500, settleS: 0.2 },
  workloads: [
    {
      id: 'puts',
      variants: ['nori', 'etcd', 'other'],
      measure,
      rows: [rateRow('capacity', {}, 'capacity'), ...LOADS.flatMap(rowsOf)],
      notesOf: () => [],
    },
  ],
};
