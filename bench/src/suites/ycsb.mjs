import { slowDiskEnv } from '../cluster/slow-disk.mjs';
import { sharedCluster, untilIdle, withVariant } from '../cluster/variants.mjs';
import { factor, fineMilliseconds, milliseconds, seconds } from '../figures.mjs';
import { flushNode } from '../node-process.mjs';
import { inRounds } from '../runner/compare.mjs';
import { costRow, rateRow, versus, zeroRow } from '../runner/rows.mjs';
import { syncDisks } from '../storage/children.mjs';
import { newSession } from '../ycsb/session.mjs';
import { SCAN_CALLERS, WORKLOADS } from '../ycsb/workloads.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const SHARED = { variants: ['nori', 'other', 'etcd'], sharesServers: true };
/** Each round has a new generator, which must open its connections. */
const CONNECT_MS = 200;

/** @type {(plan: Plan) => number} */
const smallCount = ({ records }) => Math.ceil(records / 10);

/** @type {(plan: Plan) => Promise<boolean>} */
const settle = ({ settleS }) => untilIdle(settleS * 1000, 1000).finally(syncDisks);

/** @type {(plan: Plan, records: number) => Promise<Record<string, any>>} By variant, with at least `records`. */
const sessionsWith = async (plan, records) => {
  const sessions = {};
  for (const variant of plan.variants) {
    const { session } = await sharedCluster(variant, plan, async (cluster) => {
      cluster.session = newSession(variant, cluster, plan);
    });
    if (session.records < records) {
      await session.load(records);
      await settle(plan);
    }
    sessions[variant] = session;
  }
  return sessions;
};

/** @type {(sessions: Record<string, any>, mix: any) => Promise<void>} */
const warmUp = async (sessions, mix) => {
  for (const session of Object.values(sessions)) await session.tune(mix.like);
  // V8 discards optimized code after some idle seconds, so the variant that is measured first warms up last.
  for (const session of Object.values(sessions).toReversed()) await session.mix({ ...mix, durationMs: 1 });
};

/** @type {(session: any, mix: object) => Promise<any>} A Node.js generator needs its own warm-up in every round. */
const measure = (session, mix) => session.mix(session.plan.nodeClient ? mix : { ...mix, warmupMs: CONNECT_MS });

/** @type {(plan: Plan, mix: object, records?: number) => ReturnType<typeof inRounds>} */
const compare = async (plan, mix, records = plan.records) => {
  const sessions = await sessionsWith(plan, records);
  await warmUp(sessions, mix);
  return inRounds(plan, async (variant) => {
    await untilIdle();
    return measure(sessions[variant], mix);
  });
};

/** @type {(id: string, what: string, floor: number, goal: number) => Workload} */
const mixed = (id, what, floor, goal) => ({
  id,
  ...SHARED,
  run: (plan) => compare(plan, WORKLOADS[id]),
  rows: [rateRow(what, versus('etcd', floor, goal))],
});

/** @type {(state: string) => (result: any) => number} A figure of `load`. */
export const scanRateWhen = (state) => (result) => result[state].perSecond;

/** @type {Workload} Each round loads an equal part of the records, and scans before and after its compactions. */
const load = {
  id: 'load',
  ...SHARED,
  run: async (plan) => {
    const first = smallCount(plan);
    const sessions = await sessionsWith(plan, first);
    await warmUp(sessions, WORKLOADS.scan);
    for (const session of Object.values(sessions)) await session.tune('put');
    return inRounds(plan, async (variant, round) => {
      const session = sessions[variant];
      const loaded = await session.load(first + Math.ceil(((plan.records - first) * (round + 1)) / plan.rounds));
      const fresh = await measure(session, WORKLOADS.scan);
      const hasSettled = await settle(plan);
      return { ...loaded, fresh, hasSettled, settled: await measure(session, WORKLOADS.scan) };
    });
  },
  rows: [
    rateRow('load of all records', versus('etcd', 4, 8)),
    costRow('… slowest put', 'maxMs', milliseconds, versus('etcd', 1, 0.3)),
    zeroRow('… failed puts'),
    ...Object.entries({ fresh: 'right after a load', settled: 'once its compactions have ended' }).flatMap(
      ([state, when]) => [
        rateRow(`50-key scans ${when}`, {}, scanRateWhen(state)),
        costRow('… p95', (result) => result[state].p95Ms, milliseconds),
      ],
    ),
  ],
};

/** @type {Workload} The rate is `--scan-rate`, or half of what the last variant, which is the peer, can do. */
const scanRate = {
  id: 'scan-rate',
  ...SHARED,
  run: async (plan) => {
    const halfOfPeak = async () => {
      const peer = plan.variants.at(-1);
      const runs = await compare({ ...plan, rounds: 1 }, WORKLOADS.scan);
      return Math.ceil(runs[peer][0].perSecond / 2);
    };
    return compare(plan, { ...WORKLOADS['scan-rate'], perSecond: plan.scanRate || (await halfOfPeak()) });
  },
  rows: [
    costRow('50-key scans at a fixed rate, p95', 'p95Ms', fineMilliseconds, {
      floor: { times: 1 / 0.6, of: 'etcd', and: 15 },
      goal: { times: 1, of: 'etcd' },
    }),
    rateRow('… that rate'),
  ],
};

/** @type {Workload} */
const longScan = {
  id: 'long-scan',
  variants: ['keys', 'values', 'count'],
  sharesServers: true,
  takesSettings: true,
  measure: async (mode, plan) => {
    const { nori } = await sessionsWith({ ...plan, variants: ['nori'] }, plan.records);
    return nori.run({ task: 'long-scan', mode, keys: 2 * smallCount(plan), durationMs: plan.durationS * 1000 });
  },
  rows: [rateRow('one scan of a fifth of the keys', versus('values', 4, 10))],
};

/** @type {Workload} Uniform gets on one node whose cache holds almost nothing, and whose disk reads are delayed. */
const slowDisk = {
  id: 'slow-disk',
  variants: ['nori', 'other'],
  measure: (variant, plan) => {
    const settings = { ...plan.settings, 'block-cache-mb': 4 };
    return withVariant(variant, { ...plan, nodes: 1, settings, env: slowDiskEnv('reads') }, async (cluster) => {
      const session = newSession(variant, cluster, { ...plan, nodeClient: true });
      await session.load(plan.quick ? 50_000 : 200_000);
      await flushNode(cluster.endpoints[0]);
      const alone = await session.mix({ ...WORKLOADS.get, callers: 1, warmupCount: 2000 });
      if (alone.p50Ms < 1) throw new Error(`reads were not delayed: the median took ${alone.p50Ms} ms`);
      return { ...(await session.mix({ ...WORKLOADS.get, callers: 64, withProbe: true })), alone };
    });
  },
  rows: [
    rateRow('one node, 1 ms disk reads: gets, 64 callers'),
    {
      what: '… against one caller',
      figure: ({ perSecond, alone }) => perSecond / alone.perSecond,
      format: factor,
      floor: 8,
      goal: 40,
    },
    costRow('… a cached get beside them, against a cold one', ({ probe, alone }) => probe.p50Ms / alone.p50Ms, factor, {
      floor: 5,
      goal: 1,
    }),
  ],
};

/** @type {(id: string, method: string) => Workload} Each variant has the Node.js client of its own build. */
const json = (id, method) => ({
  id,
  variants: ['nori', 'other'],
  isOptIn: true,
  measure: (variant, plan) =>
    withVariant(variant, { ...plan, nodes: 1 }, (cluster) =>
      newSession(variant, cluster, { ...plan, nodeClient: true }).mix({ task: 'json', method, callers: 256 }),
    ),
  rows: [
    rateRow(`one node: \`${method}\` of a 1 KiB record, 256 callers`, versus('other', 0.9, 1)),
    costRow(
      "… the client's CPU per call",
      'generatorCpuMicros',
      (micros) => `${micros.toFixed(1)} µs`,
      versus('other', 1.25, 1),
    ),
  ],
});

/** @type {Workload} Loads one node, kills it, restarts it, and verifies every record. */
const large = {
  id: 'large',
  isOptIn: true,
  takesSettings: true,
  measure: (variant, plan) =>
    withVariant(variant, { ...plan, nodes: 1 }, async (cluster) => {
      const session = newSession(variant, cluster, plan);
      const loaded = await session.load(10 * plan.records);
      await cluster.servers[0].end(plan.isProfiled ? 'SIGTERM' : 'SIGKILL');
      const restartS = await cluster.restartUntilReady(0);
      const { budgetBytes } = await cluster.sumMetrics({ budgetBytes: 'norikv_memory_budget_bytes' });
      const read = await session.run({ task: 'read-back', callers: SCAN_CALLERS });
      const budgetShare = (Math.max(loaded.peakResidentMib, read.peakResidentMib) * 2 ** 20) / budgetBytes;
      return { ...loaded, restartS, read, budgetShare };
    }),
  rows: [
    rateRow('one node: load of ten times the records'),
    zeroRow('… failed puts'),
    costRow('… time until ready after SIGKILL', 'restartS', seconds),
    rateRow('… records read back by scans', {}, ({ read }) => read.perSecond),
    zeroRow('… records not verified', ({ read }) => read.records - read.count),
    costRow('… peak resident memory, against the budget', 'budgetShare', factor, { floor: 1, goal: 1 }),
  ],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const ycsb = {
  about: 'YCSB A to F and scans on data that is larger than the cache, and a slow disk; needs 30 GiB',
  full: {
    rounds: 3,
    nodes: 3,
    records: 2_000_000,
    durationS: 5,
    warmupS: 15,
    settleS: 60,
    scanRate: 0,
    // `--node-client` drives NoriKV from Node.js instead of Go.
    nodeClient: false,
  },
  quick: {
    rounds: 1,
    records: 200_000,
    durationS: 2,
    warmupS: 2,
    settings: { 'block-cache-mb': 12, 'memtable-mb': 12 },
  },
  workloads: [
    {
      ...mixed('scan-small', '50-key scans in a tenth of the records', 1, 2),
      run: (plan) => compare(plan, WORKLOADS.scan, smallCount(plan)),
    },
    load,
    mixed('scan', '50-key scans in all records', 0.8, 1.5),
    scanRate,
    longScan,
    mixed('e', 'E: 95 % scans of 1 to 100 keys, 5 % inserts', 1, 2),
    // Gets come after the scans, because they can make `auto` spread the leaders.
    mixed('get', 'uniform gets', 2, 4),
    mixed('a', 'A: 50 % gets, 50 % updates', 3, 8),
    mixed('b', 'B: 95 % gets, 5 % updates', 3, 8),
    mixed('c', 'C: gets only', 3, 8),
    mixed('f', 'F: 50 % gets, 50 % read-modify-writes', 3, 8),
    mixed('d', 'D: 95 % gets of recent records, 5 % inserts', 3, 8),
    slowDisk,
    json('get-json', 'getJson'),
    json('put-json', 'putJson'),
    large,
  ],
};
