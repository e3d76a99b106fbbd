import { sharedCluster } from '../cluster/variants.mjs';
import { times } from '../figures.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';
import { goLoad, runOnce } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const BOTH = { variants: ['compressed', 'uncompressed'], sharesServers: true, takesSettings: true };

/** @type {(plan: Plan) => Plan} */
const withOrders = () => ({ loadWith: 'put-json' });

/** @type {(plan: Plan) => Plan} Nearly every read misses the block cache, but not the page cache. */
const beyondCache = ({ settings }) => ({
  loadWith: 'put-json',
  scope: 'beyond the cache',
  settings: { 'block-cache-mb': 8, 'memtable-mb': 8, ...settings },
});

/** @type {(id: string, what: string, load: Parameters<typeof goLoad>[0], targets: number[]) => Workload} */
const throughput = (id, what, load, targets) => ({
  id,
  ...goLoad(load),
  ...BOTH,
  rows: [rateRow(`${what}, ${load.callers} callers`, versus('uncompressed', ...targets))],
});

/** @type {Workload} */
const space = {
  id: 'space',
  ...BOTH,
  run: async (plan) => {
    const runs = {};
    for (const variant of plan.variants) {
      const cluster = await sharedCluster(variant, { ...plan, nodes: 1, scope: 'space' }, async () => {});
      await runOnce(cluster, { ...plan, callers: 512 }, 'load', 0, { operation: 'put-json' });
      await cluster.flush();
      const { bytes } = await cluster.sumMetrics({ bytes: 'norikv_lsm_level_size_bytes' });
      runs[variant] = [{ share: bytes / (plan.keys * plan.valueBytes) }];
    }
    return runs;
  },
  rows: [costRow('tables per byte of JSON', 'share', times, { floor: 0.45, goal: 0.4 })],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const compression = {
  about: 'Compression of tables, on against off, with JSON and with random values',
  full: { rounds: 6, nodes: 3, keys: 200_000, valueBytes: 1024, windowMs: 2000, warmupMs: 6000 },
  quick: { rounds: 1, keys: 2000, windowMs: 300, warmupMs: 300 },
  workloads: [
    throughput('put-random', 'puts of random bytes', { operation: 'put', callers: 512 }, [0.97, 1]),
    throughput('put-json', 'puts of JSON', { operation: 'put-json', callers: 512, sizesOf: withOrders }, [0.9, 1]),
    throughput('get', 'cached gets of JSON', { operation: 'get', callers: 512, sizesOf: withOrders }, [0.97, 1]),
    throughput(
      'cold-get',
      'uncached gets of JSON',
      { operation: 'get', callers: 512, sizesOf: beyondCache },
      [0.8, 0.95],
    ),
    throughput(
      'cold-scan',
      'uncached scans of JSON',
      { operation: 'scan', callers: 16, sizesOf: beyondCache },
      [0.7, 0.9],
    ),
    space,
  ],
};
