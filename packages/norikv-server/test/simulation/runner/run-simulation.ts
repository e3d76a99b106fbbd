// Drives one simulation through virtual time, and reports how it has ended.
import { setImmediate } from 'node:timers/promises';
import type { KeyHasher } from 'norikv-protocol';
import { MemoryInode } from '../../../../nori-io/src/memory/memory-inode.js';
import type { Logger } from '../../../src/ports/logger.js';
import { recordAppliesIn } from '../cluster/applied-log.js';
import { BUILDS } from '../cluster/builds.js';
import { seedRuntime } from '../cluster/seeded-runtime.js';
import type { Coverage } from './coverage.js';
import { brief, type EventLog, lineAt, logKeyHistory } from './event-log.js';
import { type Plan, SHORT_MS } from './plan.js';
import { Simulation } from './simulation.js';
import { Trace, type TraceSummary } from './trace.js';

export interface RunReport extends TraceSummary {
  readonly seed: number;
  readonly features: readonly string[];
  /** Undefined if the run passed. */
  readonly violation: string | undefined;
  readonly operations: number;
  readonly unknown: number;
  /** Messages that were delivered more than 5 s after they were sent. */
  readonly late: number;
  readonly virtualMs: number;
  /** How often each event of `sim.count` occurred. */
  readonly coverage: Coverage;
}

/** Virtual time advances in steps of this length, and promises settle between the steps. */
const STEP_MS = 1000;
/** A run that takes more steps is livelocked. An ageing cluster may take as many in each round. */
const STEPS_MAX = 30 * 60;
/** The event loop iterations in which HTTP/2 finishes with the connections of a run that has ended. */
const DRAIN_TURNS = 20;

/** What the current run does with a write to any disk, and with an unhandled rejection. */
let current: { onWrite(bytes: Uint8Array): void; onRejection(reason: unknown): void } | undefined;
const { write } = MemoryInode.prototype;
MemoryInode.prototype.write = function (this: MemoryInode, bytes, position) {
  current?.onWrite(bytes);
  write.call(this, bytes, position);
};
process.on('unhandledRejection', (reason) => current?.onRejection(reason));

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, part) => (typeof part === 'bigint' || typeof part === 'symbol' ? String(part) : part));

/** Runs a plan to its end, or to the first violation. */
export const runSimulation = async (
  plan: Plan,
  hasher: KeyHasher,
  log: EventLog = () => {},
  logger?: Logger,
): Promise<RunReport> => {
  const trace = new Trace();
  const traced: EventLog = (line, atMs) => {
    trace.add('log', line, atMs);
    log(line, atMs);
  };
  // Its constructor may draw too.
  seedRuntime(plan.seed + 1);
  const sim = new Simulation(plan, hasher, traced, logger);
  const { clock } = sim;
  seedRuntime(plan.seed, clock);
  sim.shared.net.onSend = (bytes) => trace.add('sockets', bytes, clock.monotonic());
  // An unhandled rejection would end a node's process.
  let rejection: string | undefined;
  current = {
    onWrite: (bytes) => trace.add('disks', bytes, clock.monotonic()),
    onRejection: (reason) => {
      rejection ??= `Unhandled rejection: ${reason instanceof Error ? reason.stack : reason}`;
    },
  };
  for (const { useClock } of Object.values(BUILDS)) useClock(clock);
  let isDone = false;
  let violation: string | undefined;
  globalThis.NORI_VIOLATION = undefined;
  const fail = (symptom: Error) => {
    if (isDone) return;
    isDone = true;
    // An assertion names the cause, also if a node has caught its error.
    const error = globalThis.NORI_VIOLATION ?? symptom;
    violation = brief(error.message);
    logKeyHistory(error, sim.history, log);
    // The trace leaves it out, because it has the path of the bundle.
    log(lineAt(clock.monotonic(), String(error.stack)), clock.monotonic());
  };
  const checkAssertions = () => globalThis.NORI_VIOLATION && fail(globalThis.NORI_VIOLATION);
  sim.run().then(() => {
    checkAssertions();
    isDone = true;
  }, fail);
  const stepsMax = STEPS_MAX * (sim.profile.has.ageing ? Math.ceil(plan.forMs / SHORT_MS) : 1);
  // An exception in a timer callback would end a node's process.
  for (let step = 0; !isDone && step < stepsMax; step++) {
    await clock.advanceAsync(STEP_MS).catch(fail);
    checkAssertions();
    trace.checkpoints.push(trace.hash);
  }
  if (!isDone) fail(new Error('The run does not end'));
  sim.stop();
  recordAppliesIn(undefined);
  for (const caller of sim.callers) caller.close();
  sim.greedy?.close();
  for (const node of sim.nodes) node.kill(false);
  // Connections need virtual time to close.
  await clock.advanceAsync(STEP_MS).catch(fail);
  // Whatever is left must neither draw the next run's numbers nor fail it.
  for (let turn = 0; turn < DRAIN_TURNS; turn++) await setImmediate();
  current = undefined;
  violation = rejection ?? violation;
  const { history } = sim;
  trace.add('history', textOf([history, sim.coverage, violation?.split('\n')[0]]), clock.monotonic());
  return {
    seed: plan.seed,
    features: plan.features,
    violation,
    operations: history.length,
    unknown: history.filter(({ output }) => typeof output === 'symbol' && output.description === 'unknown').length,
    late: sim.wires.late,
    virtualMs: clock.monotonic(),
    coverage: sim.coverage,
    traceHash: trace.hash,
    checkpoints: trace.checkpoints,
  };
};
