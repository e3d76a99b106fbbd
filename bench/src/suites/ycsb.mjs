import { discardShared, sharedCluster, untilIdle } from '../cluster/variants.mjs';
import { fineMilliseconds, milliseconds } from '../figures.mjs';
import { inRounds } from '../runner/compare.mjs';
import { SHARDED, SHARDED_WARMUPS } from '../runner/peers.mjs';
import { costRow, rateRow, versus, withManyGroups, zeroRow } from '../runner/rows.mjs';
import { syncDisks } from '../storage/children.mjs';
import { Session } from '../ycsb/session.mjs';
import { WORKLOADS } from '../ycsb/workloads.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const SHARED = { variants: ['nori', 'other', 'etcd'], sharesServers: true };

/** @type {(plan: Plan) => number} */
const smallCount = ({ records }) => Math.ceil(records / 10);

/** @type {(plan: Plan) => Promise<boolean>} */
const settle = ({ settleS }) => untilIdle(settleS * 1000, 1000).finally(syncDisks);

/** @type {(plan: Plan, records: number, variants?: string[]) => Promise<Record<string, any>>} By variant. */
const sessionsWith = async (plan, records, variants = plan.variants) => {
  const sessions = {};
  for (const variant of variants) {
    const { session } = await sharedCluster(variant, plan, async (cluster) => {
      cluster.session = new Session(cluster, plan);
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
  for (const variant of SHARDED.filter((each) => each in sessions)) {
    for (let left = SHARDED_WARMUPS - 1; left > 0; left--) await sessions[variant].warmUp(mix);
  }
  // V8 discards optimized code after some idle seconds, so the variant that is measured first warms up last.
  for (const session of Object.values(sessions).toReversed()) await session.warmUp(mix);
};

/** @type {(plan: Plan, mix: object, records?: number) => ReturnType<typeof inRounds>} */
const compare = async (plan, mix, records = plan.records) => {
  const sessions = await sessionsWith(plan, records);
  await warmUp(sessions, mix);
  return inRounds(plan, async (variant) => {
    await untilIdle();
    return sessions[variant].mix(mix);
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

/** @type {(variant: string, plan: Plan, round: number) => Promise<object>} Scans before and after the compactions. */
const loadOnce = async (variant, plan, round) => {
  if (round > 0) await discardShared(variant);
  // The first tenth is not timed. It lets the code of puts and scans warm up.
  const { [variant]: session } = await sessionsWith(plan, smallCount(plan), [variant]);
  await warmUp({ [variant]: session }, WORKLOADS.scan);
  await session.tune('put');
  const loaded = await session.load(plan.records);
  const fresh = await session.mix(WORKLOADS.scan);
  const hasSettled = await settle(plan);
  return { ...loaded, fresh, hasSettled, settled: await session.mix(WORKLOADS.scan) };
};

/** @type {Workload} It has `--loads` rounds, because etcd's load takes longer than all other workloads together. */
const load = {
  id: 'load',
  ...SHARED,
  run: async (plan) => {
    const loadAll = (variants) =>
      inRounds({ variants, rounds: plan.loads }, (variant, round) => loadOnce(variant, plan, round));
    // No later workload uses these clusters, so they load first, and leave the page cache to the others.
    const sharded = {};
    for (const variant of plan.variants.filter((each) => SHARDED.includes(each))) {
      Object.assign(sharded, await loadAll([variant]));
      await discardShared(variant);
    }
    return { ...(await loadAll(plan.variants.filter((variant) => !SHARDED.includes(variant)))), ...sharded };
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

/** @type {import('../runner/rows.mjs').Suite} */
export const ycsb = {
  about: 'YCSB A to F and scans on data that is larger than the cache; needs 30 GiB',
  full: {
    rounds: 3,
    loads: 1,
    nodes: 3,
    records: 2_000_000,
    durationS: 5,
    warmupS: 15,
    settleS: 60,
    scanRate: 0,
  },
  quick: {
    rounds: 1,
    records: 200_000,
    durationS: 2,
    warmupS: 2,
    settings: { 'block-cache-mb': 12, 'memtable-mb': 12 },
  },
  workloads: [
    withManyGroups({
      ...mixed('scan-small', '50-key scans in a tenth of the records', 1, 2),
      run: (plan) => compare(plan, WORKLOADS.scan, smallCount(plan)),
    }),
    withManyGroups(load),
    mixed('scan', '50-key scans in all records', 0.8, 1.5),
    scanRate,
    mixed('e', 'E: 95 % scans of 1 to 100 keys, 5 % inserts', 1, 2),
    // Gets come after the scans, because they can make `auto` spread the leaders.
    mixed('get', 'uniform gets', 2, 4),
    mixed('a', 'A: 50 % gets, 50 % updates', 3, 8),
    mixed('b', 'B: 95 % gets, 5 % updates', 3, 8),
    mixed('c', 'C: gets only', 3, 8),
    mixed('f', 'F: 50 % gets, 50 % read-modify-writes', 3, 8),
    mixed('d', 'D: 95 % gets of recent records, 5 % inserts', 3, 8),
  ],
};
