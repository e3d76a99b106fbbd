// One bench run: write the keys, warm up, measure, report.
import { type Clock, systemClock } from 'nori-io';
import type { NoriClient } from 'norikv-client';
import { forEachConcurrently, withRetries } from '../bulk.js';
import { runClosedLoop, runOpenLoop } from './loops.js';
import type { BenchPlan, OperationName } from './plan.js';
import { type OperationResult, Recorder } from './recorder.js';
import { Workload } from './workload.js';

const PRELOAD_CALLERS = 512;

export interface BenchReport {
  readonly plan: BenchPlan;
  readonly preload: { readonly keys: number; readonly seconds: number; readonly throughputPerS: number } | undefined;
  /** Successful operations per second, of all kinds. */
  readonly throughputPerS: number;
  /** Open loop only: operations that were not started because too many were in flight. */
  readonly unstarted: number;
  /** CPU usage of this process, in percent of one core. Above 90, the generator may be the bottleneck. */
  readonly generatorCpuPercent: number;
  readonly operations: Partial<Record<OperationName, OperationResult>>;
}

const PROGRESS_INTERVAL_MS = 1000;

/** Runs a plan. `onProgress` receives one progress line per second. */
export const runBench = async (
  client: NoriClient,
  plan: BenchPlan,
  onProgress: (line: string) => void,
  clock: Clock = systemClock,
): Promise<BenchReport> => {
  const workload = new Workload(plan);
  try {
    return await runWorkload(client, workload, plan, onProgress, clock);
  } finally {
    if (plan.clean) {
      onProgress(`deleting ${formatCount(plan.keys)} keys`);
      await deleteKeys(client, workload, plan.keys, clock);
    }
  }
};

const runWorkload = async (
  client: NoriClient,
  workload: Workload,
  plan: BenchPlan,
  onProgress: (line: string) => void,
  clock: Clock,
): Promise<BenchReport> => {
  const preloaded = plan.preload ? await runPreload(client, workload, plan, onProgress, clock) : undefined;
  if (plan.durationS === 0) {
    return {
      plan,
      preload: preloaded,
      throughputPerS: 0,
      unstarted: 0,
      generatorCpuPercent: preloaded?.cpuPercent ?? 0,
      operations: {},
    };
  }
  const fromMs = clock.monotonic() + plan.warmupS * 1000;
  const endMs = fromMs + plan.durationS * 1000;
  const recorder = new Recorder(fromMs, endMs);
  const context = { client, workload, recorder, clock, endMs };
  const startMs = clock.monotonic();
  const cpu = process.cpuUsage();
  let previous = 0;
  const progress = everySecond(clock, () => {
    const seconds = Math.round((clock.monotonic() - startMs) / 1000);
    const phase = clock.monotonic() < fromMs ? 'warming up' : 'measuring';
    onProgress(`${seconds} s ${phase}: ${formatCount(recorder.total - previous)} operations/s`);
    previous = recorder.total;
  });
  let unstarted = 0;
  if (plan.ratePerS === undefined) await runClosedLoop(context, plan.callers);
  else unstarted = await runOpenLoop(context, plan.ratePerS, plan.callers);
  progress.stop();
  const operations = recorder.results(plan.mix);
  const throughputPerS = Object.values(operations).reduce((sum, result) => sum + result.throughputPerS, 0);
  const generatorCpuPercent = cpuPercent(cpu, clock.monotonic() - startMs);
  return { plan, preload: preloaded, throughputPerS, unstarted, generatorCpuPercent, operations };
};

const runPreload = async (
  client: NoriClient,
  workload: Workload,
  plan: BenchPlan,
  onProgress: (line: string) => void,
  clock: Clock,
) => {
  const startMs = clock.monotonic();
  const cpu = process.cpuUsage();
  const written: PreloadProgress = { written: 0 };
  const progress = everySecond(clock, () =>
    onProgress(`writing keys: ${formatCount(written.written)} of ${formatCount(plan.keys)}`),
  );
  try {
    await preload(client, workload, plan.keys, clock, written);
  } finally {
    progress.stop();
  }
  const elapsedMs = clock.monotonic() - startMs;
  const seconds = elapsedMs / 1000;
  return { keys: plan.keys, seconds, throughputPerS: plan.keys / seconds, cpuPercent: cpuPercent(cpu, elapsedMs) };
};

/** CPU time of this process since `before` as a share of `elapsedMs`. */
const cpuPercent = (before: NodeJS.CpuUsage, elapsedMs: number): number => {
  const used = process.cpuUsage(before);
  return (used.user + used.system) / 10 / elapsedMs;
};

const everySecond = (clock: Clock, fn: () => void): { stop(): void } => {
  const arm = () =>
    clock.setTimer(PROGRESS_INTERVAL_MS, () => {
      fn();
      timer = arm();
    });
  let timer = arm();
  return { stop: () => timer.cancel() };
};

/** `12,345`. */
export const formatCount = (count: number): string => Math.round(count).toLocaleString('en-US');

/** Progress of a preload. */
interface PreloadProgress {
  written: number;
}

/** @throws the error of a key that could not be written, after retrying transient errors */
const preload = (
  client: NoriClient,
  workload: Workload,
  keys: number,
  clock: Clock,
  progress: PreloadProgress,
): Promise<void> =>
  forEachConcurrently(keysOf(workload, keys), PRELOAD_CALLERS, async (key) => {
    const value = workload.nextValue();
    await withRetries(() => client.put(key, value), clock);
    progress.written++;
  });

/** Deletes every key of the plan, whether or not this run wrote it. */
const deleteKeys = (client: NoriClient, workload: Workload, keys: number, clock: Clock): Promise<void> =>
  forEachConcurrently(keysOf(workload, keys), PRELOAD_CALLERS, async (key) => {
    await withRetries(() => client.delete(key), clock);
  });

function* keysOf(workload: Workload, keys: number): Generator<Uint8Array> {
  for (let at = 0; at < keys; at++) yield workload.keyAt(at);
}
