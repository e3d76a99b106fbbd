// Drives one simulation through virtual time, and reports how it has ended.
import { Rng } from 'nori-testkit';
import type { KeyHasher } from 'norikv-protocol';
import type { Logger } from '../../../src/ports/logger.js';
import { recordAppliesIn } from '../cluster/applied-log.js';
import { BUILDS } from '../cluster/builds.js';
import type { Coverage } from './coverage.js';
import { brief, type EventLog, logKeyHistory } from './event-log.js';
import { type Plan, SHORT_MS } from './plan.js';
import { Simulation } from './simulation.js';

export interface RunReport {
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

/** Runs a plan to its end, or to the first violation. */
export const runSimulation = async (
  plan: Plan,
  hasher: KeyHasher,
  log: EventLog = () => {},
  logger?: Logger,
): Promise<RunReport> => {
  const sim = new Simulation(plan, hasher, log, logger);
  for (const { useClock } of Object.values(BUILDS)) useClock(sim.clock);
  // norikv-client uses Math.random for its backoff and its choice of nodes.
  const { random } = Math;
  const mathRandom = new Rng(plan.seed);
  Math.random = () => mathRandom.next();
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
    sim.log(String(error.stack));
  };
  const checkAssertions = () => globalThis.NORI_VIOLATION && fail(globalThis.NORI_VIOLATION);
  sim.run().then(() => {
    checkAssertions();
    isDone = true;
  }, fail);
  const stepsMax = STEPS_MAX * (sim.profile.has.ageing ? Math.ceil(plan.forMs / SHORT_MS) : 1);
  // An exception in a timer callback would end a node's process.
  for (let step = 0; !isDone && step < stepsMax; step++) {
    await sim.clock.advanceAsync(STEP_MS).catch(fail);
    checkAssertions();
  }
  if (!isDone) fail(new Error('The run does not end'));
  Math.random = random;
  sim.stop();
  recordAppliesIn(undefined);
  for (const caller of sim.callers) caller.close();
  sim.greedy?.close();
  for (const node of sim.nodes) node.kill(false);
  // Connections need virtual time to close.
  await sim.clock.advanceAsync(STEP_MS).catch(fail);
  const { history } = sim;
  return {
    seed: plan.seed,
    features: plan.features,
    violation,
    operations: history.length,
    unknown: history.filter(({ output }) => typeof output === 'symbol' && output.description === 'unknown').length,
    late: sim.wires.late,
    virtualMs: sim.clock.monotonic(),
    coverage: sim.coverage,
  };
};
