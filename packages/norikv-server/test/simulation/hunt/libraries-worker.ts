// A worker thread that runs one seed of a library's simulation for each message.
import { parentPort } from 'node:worker_threads';
import { runMultiSeed } from '../../../../nori-raft/test/multi-sim/run-seeds.js';
import { simulateFirstStart } from '../../../../nori-raft/test/node/first-start-simulation.js';
import { MISTAKES, simulateMistake } from '../../../../nori-raft/test/node/mistake-simulation.js';
import { Simulation } from '../../../../nori-raft/test/node/simulation.js';
import { type RunResult, runSeed } from '../../../../nori-raft/test/sim/run-seeds.js';
import { runRandomFaults } from '../../../../nori-swim/test/helpers/random-faults.js';
import type { Library, LibraryJob, LibraryResult } from './libraries.js';

const resultOf = ({ violation, traceHash }: Pick<RunResult, 'violation' | 'traceHash'>): LibraryResult => ({
  violation: violation && `${violation.kind}: ${violation.message}`,
  traceHash,
});

const SIMULATIONS: Readonly<Record<Library, (seed: number) => Promise<LibraryResult>>> = {
  raft: async (seed) => resultOf(runSeed(seed)),
  'multi-raft': async (seed) => resultOf(await runMultiSeed(seed)),
  'raft-node': async (seed) => {
    await new Simulation(seed).run();
    await simulateMistake(MISTAKES[seed % MISTAKES.length], seed);
    await simulateFirstStart(seed);
    return {};
  },
  swim: async (seed) => {
    runRandomFaults(seed);
    return {};
  },
};

// An error ends the thread, and with it whatever the failed run has left.
parentPort!.on('message', async ({ library, seed }: LibraryJob) => {
  const result = await SIMULATIONS[library](seed);
  // An unhandled rejection of this seed comes first.
  setImmediate(() => parentPort!.postMessage(result));
});
