// Workloads that drive every variant through its Go client, with the same warm-up.
import { connectionSetups } from '../cluster/peers.mjs';
import { sharedCluster, untilIdle } from '../cluster/variants.mjs';
import { cpuSecondsOf, loopbackBytes, loopSecondsOf, peakResidentMibOf } from '../process-stats.mjs';
import { inRounds, sum } from '../runner/compare.mjs';
import { SHARDED, SHARDED_WARMUPS } from '../runner/peers.mjs';
import { monotonicMicros } from '../runner/profile.mjs';
import { startGo } from './generators.mjs';

/**
 * @typedef {import('../runner/rows.mjs').Plan} Plan
 * @typedef {{ run(operation: string, ms?: number, details?: object): Promise<any>, end(): Promise<void>,
 *   setup?: object }} Generator
 * @typedef {string | Record<string, string>} Operation One of ../go/generator, or one for each variant.
 */

/** @type {(result: any) => number | undefined} Some operations return several figures. */
const rateOf = (result) => (typeof result === 'number' ? result : result.perSecond);

/** @type {(operation: Operation, variant: string) => string} */
const nameOf = (operation, variant) => (typeof operation === 'string' ? operation : operation[variant]);

/**
 * Tries each way to connect to etcd, or to one NoriKV node without an SDK.
 * @type {(cluster: any, plan: Plan, driver: string, operation: string, details?: object) => Promise<Generator>}
 */
export const fastestClient = async (cluster, plan, driver, operation, details) => {
  const trials = [];
  const counts = operation.endsWith('-separately') ? [plan.callers] : undefined;
  for (const setup of connectionSetups(cluster.endpoints.length, counts)) {
    const endpoints = setup.toLeader && driver === 'etcd' ? [await cluster.leaderEndpoint()] : cluster.endpoints;
    const generator = await startGo(endpoints, { ...plan, clientEnv: cluster.clientEnv }, driver, setup.clients);
    // Opens the connections.
    await generator.run(operation, plan.windowMs / 20, details);
    const perSecond = rateOf(await generator.run(operation, plan.windowMs / 3, details));
    trials.push({ ...generator, setup, perSecond });
  }
  const [fastest, ...others] = trials.toSorted((a, b) => b.perSecond - a.perSecond);
  await Promise.all(others.map((generator) => generator.end()));
  return fastest;
};

/**
 * etcd's leader serves one caller fastest.
 * @type {(cluster: any, plan: Plan, start?: typeof startGo) => Promise<Generator>}
 */
export const connect = async (cluster, plan, start = startGo) => {
  const own = { ...plan, clientEnv: cluster.clientEnv };
  return 'leaderEndpoint' in cluster
    ? start([await cluster.leaderEndpoint()], own, 'etcd')
    : start(cluster.endpoints, own);
};

/** @type {(cluster: any, plan: Plan, operation: string, ms?: number, job?: object) => Promise<any>} */
export const runOnce = async (cluster, plan, operation, ms, job) => {
  const generator = await connect(cluster, plan);
  return generator.run(operation, ms, job).finally(generator.end);
};

/** @type {(cluster: any, plan: Plan) => Promise<void>} Writes every key, unless an earlier workload has. */
const fill = async (cluster, plan) => {
  const data = `${plan.keys} of ${plan.valueBytes} bytes from ${plan.loadWith ?? 'put'}`;
  if (cluster.data !== data) await runOnce(cluster, { ...plan, callers: 512 }, 'load', 0, { operation: plan.loadWith });
  cluster.data = data;
};

/** @type {(cluster: any, generator: Generator, operation: string, ms: number, job?: object) => Promise<any>} */
export const measureWindow = async (cluster, generator, operation, ms, job) => {
  const { pids } = cluster;
  const loops = pids.map(loopSecondsOf);
  const all = sum(pids.map(cpuSecondsOf));
  const from = monotonicMicros();
  const bytes = loopbackBytes();
  const result = await generator.run(operation, ms, job);
  const figure = rateOf(result);
  const to = monotonicMicros();
  const microsEach = 1e12 / (figure * (to - from));
  const figures = operation.endsWith('-latency')
    ? { p50Ms: figure }
    : {
        perSecond: figure,
        loopMicros: microsEach * Math.max(...pids.map((pid, at) => loopSecondsOf(pid) - loops[at])),
        cpuMicros: microsEach * (sum(pids.map(cpuSecondsOf)) - all),
        networkKib: (microsEach * (loopbackBytes() - bytes)) / 1e6 / 1024,
        peakMibPerNode: sum(pids.map(peakResidentMibOf)) / cluster.servers.length,
      };
  const details = typeof result === 'object' && result;
  const leaders = await cluster.leaderShares?.();
  return { ...(figure !== undefined && figures), ...details, ...generator.setup, leaders, windows: [[from, to]] };
};

/**
 * @param {object} load
 * @param {Operation} load.operation
 * @param {number} load.callers
 * @param {Operation} [load.warmWith] a faster operation on the same code, because V8 optimizes only after many calls
 * @param {(plan: Plan, variant: string) => Plan} [load.sizesOf] overrides parts of the plan
 * @param {number} [load.measuredMs] the length of a round. Default: the plan's window
 * @param {string} [load.servers] the variant whose servers all variants use. Default: each has its own
 * @param {string} [load.driver] replaces NoriKV's SDK
 * @param {typeof startGo} [load.start] replaces the Go generator in the measurement
 * @param {(cluster: any, generator: Generator, plan: Plan) => Promise<object>} [load.extend] measures more in a round
 * @returns {Partial<import('../runner/rows.mjs').Workload>}
 */
export const goLoad = ({ operation, callers, warmWith, sizesOf, measuredMs, servers, driver, start, extend }) => ({
  variants: ['nori', 'etcd', 'other'],
  sharesServers: true,
  run: async (common) => {
    const sides = {};
    try {
      for (const variant of common.variants) {
        const plan = { ...common, callers, ...sizesOf?.(common, variant) };
        const warmUp = (empty) => runOnce(empty, { ...plan, callers: 16 }, 'put', plan.windowMs);
        const cluster = await sharedCluster(
          servers ?? variant,
          servers ? { ...plan, variants: [servers] } : plan,
          warmUp,
        );
        await fill(cluster, plan);
        const tuned = variant === 'etcd' ? !start && !operation.endsWith('-latency') && 'etcd' : driver;
        const generator = await (tuned
          ? fastestClient(cluster, plan, tuned, operation)
          : connect(cluster, plan, start));
        sides[variant] = [cluster, generator];
      }
      for (const variant of common.variants.filter((each) => SHARDED.includes(each))) {
        await sides[variant][1].run(nameOf(warmWith ?? operation, variant), (SHARDED_WARMUPS - 1) * common.warmupMs);
      }
      // V8 discards optimized code after some idle seconds, so the variants also warm up in turns.
      const rounds = Math.ceil(common.warmupMs / common.windowMs);
      for (const each of warmWith === undefined ? [operation] : [warmWith, operation]) {
        await inRounds({ ...common, rounds }, (variant) =>
          sides[variant][1].run(nameOf(each, variant), common.warmupMs / rounds),
        );
      }
      return await inRounds(common, async (variant) => {
        await untilIdle();
        const result = await measureWindow(
          ...sides[variant],
          nameOf(operation, variant),
          measuredMs ?? common.windowMs,
        );
        return { ...result, ...(await extend?.(...sides[variant], common)) };
      });
    } finally {
      await Promise.all(Object.values(sides).map(([, generator]) => generator.end()));
    }
  },
});

/**
 * Compares operations on the same NoriKV nodes. The keys of `operations` are the variants.
 * @type {(operations: Record<string, string>, load: Omit<Parameters<typeof goLoad>[0], 'operation'>) =>
 *   ReturnType<typeof goLoad>}
 */
export const goAlternatives = (operations, load) => ({
  ...goLoad({ ...load, operation: operations, servers: 'nori' }),
  variants: Object.keys(operations),
  takesSettings: true,
});
