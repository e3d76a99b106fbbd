// Bundles the simulation, with a mutant's patches if there are any, and runs seeds in worker threads.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { buildSimulator, type Patch } from '../../../../nori-raft/test/mutants/build.js';
import { BASE, buildReleasedNode, hasReleased } from '../../cluster/released-build.js';
import { AGEING_PATCHES } from '../limits/ageing-patches.js';
import { CONSTANT_PATCHES } from '../limits/constants.js';
import { sizePatches } from '../limits/scaled-sizes.js';
import { TABLE_OPTIONS_PATCH } from '../limits/table-options.js';
import { patch } from '../mutants/mutant.js';
import type { Run } from './plan.js';
import type { SeedJob, SeedResult } from './seeds-worker.js';

/** A history has only four keys, which would always fit into one page of a view. */
const SHORT_VIEW_PAGES = patch(
  'core/service/view-dispatcher',
  'async scan(bytes: Uint8Array, query: ScanQuery): Promise<ScanPage> {',
  'async scan(bytes, query) { query = { ...query, limit: Math.min(query.limit || 3, Math.random() < 0.6 ? 1 : 3) };',
);

/** For test timeouts. A seed takes a few seconds. */
export const SEED_TIMEOUT_MS = 60_000;

/** What the simulation changes in the source, with and without a mutant. */
export const simulationPatches = (): Patch[] => [
  ...sizePatches(),
  ...CONSTANT_PATCHES,
  ...AGEING_PATCHES,
  TABLE_OPTIONS_PATCH,
  SHORT_VIEW_PAGES,
];

/** One bundle, with a thread for each concurrent run. Threads are reused, because their first seed is twice as slow. */
export class SeedRunner {
  readonly #dir = mkdtempSync(join(tmpdir(), 'norikv-world-'));
  readonly #bundle = join(this.#dir, 'world.mjs');
  readonly #threads: Worker[] = [];
  readonly #idle: Worker[] = [];
  readonly #built: Promise<void>;
  readonly #released = hasReleased(BASE.commit) ? buildReleasedNode() : undefined;

  constructor(patches: readonly Patch[]) {
    this.#built = buildSimulator(this.#bundle, patches, 'world');
  }

  async run(job: SeedJob): Promise<SeedResult> {
    await this.#built;
    const released = await this.#released;
    const thread = this.#idle.pop() ?? this.#startThread();
    thread.postMessage({ ...job, released });
    const [result] = await once(thread, 'message');
    this.#idle.push(thread);
    return result;
  }

  #startThread(): Worker {
    const thread = new Worker(this.#bundle, { resourceLimits: { maxYoungGenerationSizeMb: 96 } });
    this.#threads.push(thread);
    return thread;
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#built, ...this.#threads.map((thread) => thread.terminate())]);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

export interface SeedRun extends Omit<SeedJob, keyof Run> {
  readonly runs: readonly Run[];
  /** Default: 1. */
  readonly workers?: number;
  /** Default: all workers stop after the first failing seed. */
  readonly keepsGoing?: boolean;
  readonly onResult?: (result: SeedResult) => void;
}

/** Resolves with the results in the order of their seeds. */
export const runSeedsOn = async (
  runner: SeedRunner,
  { runs, workers = 1, keepsGoing = false, onResult, ...job }: SeedRun,
): Promise<SeedResult[]> => {
  const results: SeedResult[] = [];
  // Seeds differ widely in cost, so each worker takes the next one when it is free.
  const left = [...runs];
  const work = async (): Promise<void> => {
    while (left.length > 0) {
      const result = await runner.run({ ...job, ...left.shift()! });
      if (result.violation !== undefined && !keepsGoing) left.length = 0;
      results.push(result);
      onResult?.(result);
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
  return results.sort((a, b) => a.seed - b.seed);
};

/** Like {@link runSeedsOn}, with a bundle of its own. */
export const runSeeds = (run: SeedRun, patches: readonly Patch[] = []): Promise<SeedResult[]> => {
  const runner = new SeedRunner([...patches, ...simulationPatches()]);
  return runSeedsOn(runner, run).finally(() => runner.close());
};
