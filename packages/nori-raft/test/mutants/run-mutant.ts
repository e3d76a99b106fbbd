// Runs seeds against a mutant until one catches it. They run in a worker thread, which can be terminated if it hangs.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { buildSimulator, type Patch, type Simulator } from './build.js';
import type { SeedReport } from './seeds-worker.js';

/** The result of a search for a seed that catches a mutant. */
export interface Hunt {
  /**
   * `hung`: a seed took longer than `seedMsMax`. The simulator bounds its own steps, so that is a failure, never a
   * catch.
   */
  readonly result: 'caught' | 'survived' | 'hung';
  /** Seeds run, the last one included. */
  readonly seeds: number;
  /** The violation, if the mutant was caught. */
  readonly violation: string | undefined;
}

/** The limits of a search. */
export interface HuntLimits {
  /** The first seed. Default 1. */
  readonly from?: number;
  readonly seedsMax: number;
  /** Wall-clock limit of one seed. Default 5 minutes, because a livelock takes minutes to reach the event limit. */
  readonly seedMsMax?: number;
  /** Default: the core simulation. */
  readonly simulator?: Simulator;
}

const runSeeds = (bundle: string, { from = 1, seedsMax, seedMsMax = 300_000 }: HuntLimits): Promise<Hunt> =>
  new Promise((resolve, reject) => {
    const worker = new Worker(bundle, { workerData: { from, to: from + seedsMax - 1 } });
    let seeds = 0;
    const end = (hunt: Hunt) => {
      clearTimeout(guard);
      resolve(hunt);
      void worker.terminate();
    };
    const guard = setTimeout(() => end({ result: 'hung', seeds: seeds + 1, violation: undefined }), seedMsMax);
    worker.on('message', ({ seed, violation }: SeedReport) => {
      seeds = seed - from + 1;
      guard.refresh();
      if (violation !== undefined) end({ result: 'caught', seeds, violation });
      else if (seeds === seedsMax) end({ result: 'survived', seeds, violation });
    });
    worker.once('error', (error) => {
      clearTimeout(guard);
      reject(error);
    });
  });

/** Builds the simulator with these patches and runs seed after seed. */
export const hunt = async (patches: readonly Patch[], limits: HuntLimits): Promise<Hunt> => {
  const dir = mkdtempSync(join(tmpdir(), 'nori-raft-mutant-'));
  try {
    const bundle = join(dir, 'simulator.mjs');
    await buildSimulator(bundle, patches, limits.simulator);
    return await runSeeds(bundle, limits);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
};
