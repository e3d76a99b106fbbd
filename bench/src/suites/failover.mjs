import { constants } from 'node:os';
import { keysOfAllGroups } from '../cluster/keys.mjs';
import { processesOf, withVariant } from '../cluster/variants.mjs';
import { seconds } from '../figures.mjs';
import { median } from '../median.mjs';
import { costRow } from '../runner/rows.mjs';
import { startGo } from '../sdks/generators.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */
/** @typedef {{ what: string, signal: string, workers?: number, median: number[], worst: number[] }} Fault */

/** @type {Record<string, Fault>} Targets are the floor and the goal, in seconds. */
const FAULTS = {
  kill: { what: 'the leading node is killed', signal: 'SIGKILL', median: [0.5, 0.25], worst: [1.5, 0.5] },
  freeze: { what: 'the leading node freezes', signal: 'SIGSTOP', median: [1.35, 1.1], worst: [] },
  worker: { what: 'one of its two workers is killed', signal: 'SIGKILL', workers: 2, median: [0.7, 0.3], worst: [] },
};
const OTHER_KINDS = ['scan', 'txn', 'transact', 'snapshot', 'watch', 'renewal', 'rest'];
/** etcd's client would wait for seconds on a request that went to the failed leader, so it is cancelled and retried. */
const ATTEMPT_MS = { etcd: 250, nori: 10_000 };

/** @type {(fault: Fault, hasOtherKinds: boolean) => Workload['measure']} Each fault has a new cluster. */
const inject =
  ({ signal, workers }, hasOtherKinds) =>
  (variant, plan) =>
    withVariant(variant, { ...plan, workers }, async (cluster) => {
      const victim = await cluster.leader();
      const leaders = await cluster.leaderShares?.();
      const isEtcd = variant === 'etcd';
      const generator = await startGo(cluster.endpoints, plan, isEtcd ? 'etcd-any' : 'sdk');
      const result = await generator
        .run('failover', plan.warmupMs, {
          keys: await keysOfAllGroups(),
          pid: workers === undefined ? victim.pid : processesOf(victim).at(-1),
          signal: constants.signals[signal],
          attemptMs: isEtcd ? ATTEMPT_MS.etcd : ATTEMPT_MS.nori,
          rest: hasOtherKinds ? cluster.https.find((_, at) => cluster.servers[at] !== victim) : undefined,
        })
        .finally(generator.end);
      return { ...result, leaders, putGapS: result.put.seconds, getGapS: result.get.seconds };
    });

/** @type {(what: string, figure: Workload['rows'][0]['figure'], targets: number[], isWorst?: boolean) => any} */
const gapRow = (what, figure, [floor, goal], isWorst = false) =>
  costRow(what, figure, seconds, { floor, goal, summarize: isWorst ? (all) => Math.max(...all) : median });

/** @type {(entry: [string, Fault]) => Workload[]} */
const workloadsOf = ([id, fault]) => {
  const rows = [
    gapRow(`${fault.what}: longest gap of puts, median`, 'putGapS', fault.median),
    gapRow('… worst', 'putGapS', fault.worst, true),
    gapRow('… of gets, median', 'getGapS', fault.median),
    gapRow('… worst', 'getGapS', fault.worst, true),
  ];
  const later = (kind) =>
    gapRow(`… ${kind} resumes after the puts by`, (result) => result[kind].endS - result.put.endS, [0.3, 0.05]);
  return [
    { id, variants: ['nori', ...(fault.workers ? [] : ['etcd']), 'other'], measure: inject(fault, false), rows },
    {
      id: `${id}-all`,
      variants: ['nori', 'other'],
      measure: inject(fault, true),
      rows: [...rows, ...OTHER_KINDS.map(later)],
    },
  ];
};

/** @type {import('../runner/rows.mjs').Suite} */
export const failover = {
  about: 'Gaps after a killed or frozen leader and a killed worker, beside etcd; `-all` adds every kind of request',
  full: { rounds: 9, nodes: 3, callers: 1, keys: 1, valueBytes: 1024, warmupMs: 500 },
  quick: { rounds: 1 },
  workloads: Object.entries(FAULTS).flatMap(workloadsOf),
};
