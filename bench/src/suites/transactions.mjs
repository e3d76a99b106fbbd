import { setTimeout as sleep } from 'node:timers/promises';
import { NoriClient } from 'norikv-client';
import { generate } from '../cluster/generate.mjs';
import { withCluster } from '../cluster/preloaded.mjs';
import { withVariant } from '../cluster/variants.mjs';
import { fineMilliseconds } from '../figures.mjs';
import { cpuSecondsOf, residentMibOf } from '../process-stats.mjs';
import { inRounds, sum } from '../runner/compare.mjs';
import { costRow, failedOf, rateRow, versus, zeroRow } from '../runner/rows.mjs';
import { startGo } from '../sdks/generators.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const MB_PER_MIB = 2 ** 20 / 1e6;
const LOCK_TTL_MS = 2000;

/** @type {(endpoints: string[]) => Promise<void>} The first cross-group transaction raises the feature level. */
const activate = async (endpoints) => {
  const db = await NoriClient.connect({ endpoints, timeoutMs: 30_000 });
  await db.txn({ writes: [...'abcdefgh'].map((key) => ({ type: 'increment', key })) }).finally(() => db.close());
};

/** @type {Workload} */
const fenced = {
  id: 'fenced',
  variants: ['nori', 'other'],
  measure: (variant, plan) =>
    withVariant(variant, plan, async ({ endpoints }) => {
      await activate(endpoints);
      const db = await NoriClient.connect({ endpoints });
      const result = { lost: 0, written: 0, rejected: 0, failed: 0 };
      const endMs = performance.now() + plan.lockMs;
      const value = Buffer.alloc(plan.valueBytes);
      const write = async ({ check, signal }) => {
        while (performance.now() < endMs && !signal.aborted) {
          const key = `row:${Math.floor(Math.random() * plan.keys)}`;
          const outcome = await db.txn({ checks: [check], writes: [{ type: 'put', key, value }] }).then(
            ({ ok }) => (ok ? 'written' : 'rejected'),
            () => sleep(10, 'failed'),
          );
          result[outcome]++;
        }
      };
      try {
        while (performance.now() < endMs) {
          const lock = await db.lock('lock', { ttlMs: LOCK_TTL_MS });
          const rejected = result.rejected;
          await Promise.all(Array.from({ length: plan.contenders }, () => write(lock)));
          if (lock.signal.aborted || result.rejected > rejected) result.lost++;
        }
      } finally {
        await db.close();
      }
      return { ...result, perSecond: (1000 * result.written) / plan.lockMs };
    }),
  rows: [
    zeroRow('callers write under one lock with a TTL of 2 s: locks lost', 'lost'),
    zeroRow('… failed writes'),
    rateRow('… writes'),
  ],
};

/**
 * Each sale raises a counter and puts a key of another group. `busy` saturates one counter, and `even` spreads the rate
 * that `busy` last reached over many. Two more processes time gets and scans of keys that no sale touches.
 * @type {Workload}
 */
const busyKey = {
  id: 'busy-key',
  variants: ['busy', 'even'],
  takesSettings: true,
  run: (plan) =>
    withCluster('busy', plan.nodes, plan, async ({ endpoints, servers }) => {
      const { keys, valueBytes, contenders, windowMs, warmupMs } = plan;
      await activate(endpoints);
      let perSecond;
      const measure = async (variant, durationMs) => {
        // The first second, in which the generators start, is left out.
        const common = {
          endpoints,
          keys,
          valueBytes,
          warmupMs: 0,
          durationMs: durationMs + 1000,
          pieces: { count: 1, settleMs: 1000 },
        };
        const jobs = [
          variant === 'busy'
            ? { task: 'closed', operation: 'sell-one', callers: contenders }
            : { task: 'open', operation: 'sell-any', perSecond },
          { task: 'open', operation: 'get', perSecond: 500 },
          { task: 'open', operation: 'scan-prefix', perSecond: 100 },
        ];
        const results = await Promise.all(
          jobs.map(async (job) => (await generate('nori', { ...common, ...job }, servers)).pieces[0]),
        );
        const [sales, get, scan] = results;
        if (sales.count === 0) throw new Error(`no sale succeeded: ${JSON.stringify(sales.errors)}`);
        if (variant === 'busy') perSecond = sales.perSecond;
        return {
          perSecond: sales.perSecond,
          get,
          scan,
          failed: sum(results.map((each) => failedOf(each) + each.misses)),
        };
      };
      for (const variant of plan.variants) await measure(variant, warmupMs / 2);
      return inRounds(plan, (variant) => measure(variant, windowMs));
    }),
  rows: [
    ...['get', 'scan'].map((read) =>
      costRow(
        `p99 of unrelated ${read}s beside a saturated key`,
        (result) => result[read].p99Ms,
        fineMilliseconds,
        versus('even', 2, 1.2),
      ),
    ),
    rateRow('… transactions'),
    zeroRow('… failed requests'),
  ],
};

/** @type {Workload} */
const transferLatency = {
  id: 'transfer-latency',
  variants: ['transfer', 'put'],
  takesSettings: true,
  run: (plan) =>
    withVariant('transfer', plan, async ({ endpoints }) => {
      const nori = await startGo(endpoints, plan);
      for (const operation of plan.variants) await nori.run(operation, plan.warmupMs / 2);
      return inRounds(plan, async (operation) => ({ p50Ms: await nori.run(`${operation}-latency`, plan.windowMs) }));
    }),
  rows: [costRow("one caller's transfer, median", 'p50Ms', fineMilliseconds, versus('put', 2.5, 2))],
};

/** The nodes' resident memory after an idle period, and their CPU use in its first half. */
const idleUsage = async ({ servers }, { idleMs }) => {
  const sumOf = (read) => servers.reduce((sum, { child }) => sum + read(child.pid), 0);
  const cpuSeconds = sumOf(cpuSecondsOf);
  await sleep(idleMs / 2);
  const cpuPercent = (100 * (sumOf(cpuSecondsOf) - cpuSeconds)) / (idleMs / 2000);
  await sleep(idleMs / 2);
  return { mb: sumOf(residentMibOf) * MB_PER_MIB, cpuPercent };
};

/** @type {Workload} */
const idle = {
  id: 'idle',
  takesSettings: true,
  measure: (variant, plan) =>
    withVariant(variant, plan, async (cluster) => {
      const nori = await startGo(cluster.endpoints, plan);
      // Starts all groups and loads the code, neither of which depends on the number of watches.
      await nori.run('fan-out', plan.windowMs);
      const before = await idleUsage(cluster, plan);
      const openedPerSecond = await nori.run('idle', plan.idleWatches);
      return { before, openedPerSecond, after: await idleUsage(cluster, plan) };
    }),
  rows: [
    costRow(
      'memory for 10,000 idle watches',
      ({ before, after }) => after.mb - before.mb,
      (mb) => `${mb.toFixed(0)} MB`,
      { floor: 100, goal: 30 },
    ),
  ],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const transactions = {
  about: 'A lock under fenced writes, reads beside a busy key, the latency of a transfer, and idle watches',
  full: {
    rounds: 3,
    nodes: 3,
    callers: 64,
    contenders: 200,
    keys: 20_000,
    valueBytes: 100,
    windowMs: 5000,
    warmupMs: 15_000,
    lockMs: 60_000,
    idleWatches: 10_000,
    // Longer than the time after which an idle node releases its garbage.
    idleMs: 26_000,
  },
  quick: { rounds: 1, keys: 1000, windowMs: 2000, warmupMs: 4000, lockMs: 4000, idleMs: 2000 },
  workloads: [fenced, busyKey, transferLatency, idle],
};
