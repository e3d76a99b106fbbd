// Bundles the simulation, with a mutant's patches if there are any, and runs seeds in worker threads.
import { buildSimulator, type Patch } from '../../../../nori-raft/test/mutants/build.js';
import { BASE, buildReleasedNode, hasReleased } from '../../cluster/released-build.js';
import { AGEING_PATCHES } from '../limits/ageing-patches.js';
import { CONSTANT_PATCHES } from '../limits/constants.js';
import { sizePatches } from '../limits/scaled-sizes.js';
import { TABLE_OPTIONS_PATCH } from '../limits/table-options.js';
import { patch } from '../mutants/mutant.js';
import type { Run } from './plan.js';
import { type Repeats, runChecked } from './repeat.js';
import type { SeedJob, SeedResult } from './seeds-worker.js';
import { ThreadPool } from './thread-pool.js';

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

/** Runs seeds in the threads of one bundle. */
export class SeedRunner extends ThreadPool<SeedJob, SeedResult> {
  readonly released = hasReleased(BASE.commit) ? buildReleasedNode() : undefined;

  constructor(patches: readonly Patch[], timeoutMs?: number) {
    super((bundle) => buildSimulator(bundle, patches, 'world'), timeoutMs);
  }

  override async run(job: SeedJob, earlier?: SeedResult): Promise<SeedResult> {
    return super.run({ ...job, released: await this.released }, earlier);
  }
}

export interface SeedRun extends Omit<SeedJob, keyof Run> {
  readonly runs: readonly Run[];
  /** Default: 1. */
  readonly workers?: number;
  /** Default: all workers stop after the first failing seed. */
  readonly keepsGoing?: boolean;
  /** Which seeds run twice. Default: none. */
  readonly repeats?: Repeats;
  readonly onResult?: (result: SeedResult) => void;
}

/** Resolves with the results in the order of their seeds. */
export const runSeedsOn = async (
  runner: SeedRunner,
  { runs, workers = 1, keepsGoing = false, repeats, onResult, ...job }: SeedRun,
): Promise<SeedResult[]> => {
  const results: SeedResult[] = [];
  // Seeds differ widely in cost, so each worker takes the next one when it is free.
  const left = [...runs];
  const work = async (): Promise<void> => {
    while (left.length > 0) {
      const next = { ...job, ...left.shift()! };
      const result = await (repeats === undefined ? runner.run(next) : runChecked(runner, next, repeats));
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
