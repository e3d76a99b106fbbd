// One run of `bench --targets`: write the keys, then offer each target's rate from several threads.
import { on } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { NoriClient } from 'norikv-client';
import { REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { CommandFailure, EXIT, usageFailure } from '../failure.js';
import type { Assignment } from './generator.js';
import type { BenchPlan } from './plan.js';
import { formatCount, runBench } from './run.js';
import { evaluate, type Measurement, SCAN_KEYS, TARGETS, type TargetResult } from './targets.js';

interface TargetsOptions {
  readonly plan: BenchPlan;
  readonly scale: number;
  readonly threads: number;
  /** The command's options, with which each thread connects. */
  readonly flags: object;
  readonly onProgress: (line: string) => void;
}

export interface TargetsReport {
  readonly nodes: number;
  readonly scale: number;
  readonly threads: number;
  readonly targets: readonly TargetResult[];
}

/** @throws CommandFailure if the plan cannot measure every target */
export const checkPlan = ({ keys, durationS }: BenchPlan): void => {
  if (keys < SCAN_KEYS) throw usageFailure(`--targets requires --keys of at least ${SCAN_KEYS}, the length of a scan`);
  if (durationS === 0) throw usageFailure('--targets requires --duration-s above 0');
};

export const runTargets = async (client: NoriClient, options: TargetsOptions): Promise<TargetsReport> => {
  const { plan, scale, threads, onProgress } = options;
  const nodes = await countNodes(client);
  try {
    await runBench(client, { ...plan, durationS: 0, clean: false }, onProgress);
    return { nodes, scale, threads, targets: await offerTargets(nodes, options) };
  } finally {
    if (plan.clean) await runBench(client, { ...plan, durationS: 0, preload: false }, onProgress);
  }
};

/** The cluster's Raft groups, and its workers on all nodes. */
export interface ClusterShape {
  readonly groups: number;
  readonly members: number;
  readonly replicationFactor?: number;
}

/** A sentence after a space, if more groups would let further members serve a missed target. Otherwise empty. */
const groupLimit = (targets: readonly TargetResult[], shape: ClusterShape | undefined): string => {
  if (shape?.groups !== 1) return '';
  const replicas = Math.max(REPLICATION_FACTOR, shape.replicationFactor ?? 0);
  const serving = (name: TargetResult['name']): number =>
    name === 'put' || name === 'linearizable-get' ? 1 : replicas;
  if (!targets.some(({ name, verdict }) => verdict === 'missed' && serving(name) < shape.members)) return '';
  return (
    ` Its one Raft group limits it: one of its ${shape.members} workers leads, and at most ${replicas} ` +
    'hold data. To use all, run norikv split.'
  );
};

/** @throws CommandFailure unless every target is met */
export const requireMet = (targets: readonly TargetResult[], shape?: ClusterShape): void => {
  const [missed, inconclusive] = ['missed', 'inconclusive'].map((wanted) =>
    targets.flatMap(({ name, verdict }) => (verdict === wanted ? [name] : [])).join(', '),
  );
  if (missed)
    throw new CommandFailure(
      'TARGET_MISSED',
      `The cluster missed these targets: ${missed}.${groupLimit(targets, shape)}`,
    );
  if (!inconclusive) return;
  const advice = targets.some(({ p95Ms, unstarted }) => p95Ms === null && unstarted === 0)
    ? 'No operation was measured. Raise --scale or --duration-s.'
    : 'The load generator did not keep up. Use more --threads, with an idle core for each.';
  throw new CommandFailure('INCONCLUSIVE', `No verdict for ${inconclusive}. ${advice}`, EXIT.incomplete);
};

/** A node counts once however many workers it has, and also while it is down. */
const countNodes = async (client: NoriClient): Promise<number> => {
  for await (const { nodes } of client.watchCluster()) {
    if (nodes.length > 0) return distinctHosts(nodes.map(({ nodeId }) => nodeId)).length;
  }
  throw new CommandFailure('UNAVAILABLE', 'The cluster did not report its nodes.');
};

const offerTargets = async (nodes: number, options: TargetsOptions): Promise<TargetResult[]> => {
  const { plan, scale, threads, flags, onProgress } = options;
  const script = new URL('bench-generator.js', import.meta.url);
  const workers = Array.from({ length: threads }, () => new Worker(script, { workerData: flags }));
  // An inbox throws its thread's error.
  const inboxes = workers.map((worker) => on(worker, 'message'));
  const receive = <T>(): Promise<T[]> => Promise.all(inboxes.map(async (inbox) => (await inbox.next()).value![0]));
  try {
    await receive<'connected'>();
    const results: TargetResult[] = [];
    let { seed } = plan;
    for (const target of TARGETS) {
      const { name } = target;
      const offeredPerS = target.perNodePerS * nodes * scale;
      onProgress(`${name}: offering ${formatCount(offeredPerS)} operations/s`);
      for (const worker of workers) {
        const assignment: Assignment = { name, ratePerS: offeredPerS / threads, plan: { ...plan, seed: seed++ } };
        worker.postMessage(assignment);
      }
      results.push(evaluate(target, offeredPerS, await receive<Measurement>()));
    }
    return results;
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
};
