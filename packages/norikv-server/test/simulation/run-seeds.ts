// Bundles the simulation, with a mutant's patches if there are any, and runs seeds in worker threads.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { buildSimulator, type Patch } from '../../../nori-raft/test/mutants/build.js';
import { patch } from './mutant.js';
import { sizePatches } from './scaled-sizes.js';
import type { SeedResult, SeedWork } from './seeds-worker.js';
import { SMALL_SWEEP_PATCHES } from './small-sweeps.js';
import { TABLE_OPTIONS_PATCH } from './small-tables.js';

/** Effect records are trimmed once a minute, and most runs are shorter. */
const FREQUENT_TRIMS = patch('core/history/history-retention', 'TRIM_INTERVAL_MS = 60_000', 'TRIM_INTERVAL_MS = 1000');

/** A history has only four keys, which would always fit into one page of a view. */
const SHORT_VIEW_PAGES = patch(
  'core/service/view-dispatcher',
  'async scan(bytes: Uint8Array, query: ScanQuery): Promise<ScanPage> {',
  'async scan(bytes, query) { query = { ...query, limit: Math.min(query.limit || 3, Math.random() < 0.6 ? 1 : 3) };',
);

/** For test timeouts. A seed takes a few seconds. */
export const SEED_TIMEOUT_MS = 60_000;

export interface SeedRun extends SeedWork {
  readonly patches?: readonly Patch[];
  /** Default: 1. */
  readonly workers?: number;
  readonly onResult?: (result: SeedResult) => void;
}

/** Resolves with the results in the order of their seeds. */
export const runSeeds = async ({ patches = [], workers = 1, onResult, ...work }: SeedRun): Promise<SeedResult[]> => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-world-'));
  const threads: Worker[] = [];
  try {
    const bundle = join(dir, 'world.mjs');
    const scaling = [...sizePatches(), ...SMALL_SWEEP_PATCHES, TABLE_OPTIONS_PATCH, FREQUENT_TRIMS, SHORT_VIEW_PAGES];
    await buildSimulator(bundle, [...patches, ...scaling], 'world');
    const results: SeedResult[] = [];
    // Seeds differ widely in cost, so each worker takes the next one when it is free.
    const next = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const runWorker = (): Promise<unknown> =>
      new Promise((resolve, reject) => {
        const worker = new Worker(bundle, {
          workerData: { work, next },
          resourceLimits: { maxYoungGenerationSizeMb: 96 },
        });
        threads.push(worker);
        worker.on('message', (result: SeedResult) => {
          results.push(result);
          onResult?.(result);
        });
        worker.once('error', reject);
        worker.once('exit', resolve);
      });
    await Promise.all(Array.from({ length: Math.min(workers, work.seeds.length) }, runWorker));
    return results.sort((a, b) => a.seed - b.seed);
  } finally {
    await Promise.all(threads.map((worker) => worker.terminate()));
    rmSync(dir, { recursive: true, force: true });
  }
};
