import { slowDiskEnv } from '../cluster/slow-disk.mjs';
import { fineMilliseconds } from '../figures.mjs';
import { costRow, rateRow } from '../runner/rows.mjs';
import { goLoad, runOnce } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */
/** @typedef {Parameters<typeof goLoad>[0]} Load */

const SSD_US = 100;
const VOLUME_US = 1000;

/** @type {(id: string, readUs: number, load: Load, rows: Workload['rows']) => Workload} */
const delayed = (id, readUs, load, rows) => ({
  id,
  ...goLoad({
    ...load,
    // Nearly every read misses the block cache.
    sizesOf: ({ settings }) => ({
      env: slowDiskEnv({ readUs }),
      settings: { 'block-cache-mb': 4, 'memtable-mb': 4, 'scrub-mb-per-s': 0, ...settings },
    }),
  }),
  variants: ['nori', 'undelayed', 'other'],
  takesSettings: true,
  rows,
});

/** @type {NonNullable<Load['extend']>} One caller's puts, during a further window of the gets. */
const putBeside = async (cluster, generator, plan) => {
  const [putMs] = await Promise.all([
    runOnce(cluster, { ...plan, callers: 1 }, 'put-latency', plan.windowMs),
    generator.run('get', 1.5 * plan.windowMs),
  ]);
  return { putMs };
};

/** @type {import('../runner/rows.mjs').Suite} */
export const diskReads = {
  about: 'One node whose reads each take a fixed time longer, against reads from the page cache',
  full: { rounds: 4, nodes: 1, keys: 100_000, valueBytes: 1024, windowMs: 1500, warmupMs: 4500 },
  quick: { rounds: 1, keys: 20_000, windowMs: 300, warmupMs: 300 },
  workloads: [
    delayed('ssd-get', SSD_US, { operation: 'get', callers: 256, extend: putBeside }, [
      rateRow('gets at 100 µs, 256 callers', { floor: 20_750, goal: 33_200 }),
      costRow('a put beside them: median latency', 'putMs', fineMilliseconds, { floor: 20, goal: 10 }),
    ]),
    delayed('ssd-get-1', SSD_US, { operation: 'get-latency', warmWith: 'get', callers: 1 }, [
      costRow('get at 100 µs, one caller: median latency', 'p50Ms', fineMilliseconds),
    ]),
    delayed('ssd-scan', SSD_US, { operation: 'scan', callers: 16 }, [rateRow('scans at 100 µs, 16 callers')]),
    delayed('volume-get', VOLUME_US, { operation: 'get', callers: 256 }, [rateRow('gets at 1 ms, 256 callers')]),
  ],
};
