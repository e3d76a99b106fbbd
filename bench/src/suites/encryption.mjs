import { join } from 'node:path';
import { runCommand } from '../backup/commands.mjs';
import { load, VALUE_BYTES } from '../cluster/records.mjs';
import { KEY_COMMAND, sharedCluster, untilIdle } from '../cluster/variants.mjs';
import { rateRow, versus } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';
import { syncDisks } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const BOTH = { variants: ['encrypted', 'plaintext'], sharesServers: true, takesSettings: true };

/** @type {(plan: Plan) => Plan} Nearly every read misses the block cache, but not the page cache. */
const beyondCache = ({ records, settings }) => ({
  scope: 'beyond the cache',
  keys: records,
  settings: { 'block-cache-mb': 8, 'memtable-mb': 8, ...settings },
});

/** @type {(id: string, what: string, load: Parameters<typeof goLoad>[0], targets: number[]) => Workload} */
const throughput = (id, what, load, targets) => ({
  id,
  ...goLoad(load),
  ...BOTH,
  rows: [rateRow(`${what}, ${load.callers} callers`, versus('plaintext', ...targets))],
});

/** @type {Workload} With a key, the nodes, the backup and the restored directory are all encrypted. */
const backup = {
  id: 'backup',
  ...BOTH,
  measure: async (variant, plan) => {
    const { records } = plan;
    const { endpoints } = await sharedCluster(variant, { ...plan, scope: 'backup' }, (empty) => load(empty, records));
    /** @type {(args: string[], ...keyOptions: string[]) => Promise<number>} */
    const rateOf = async (args, ...keyOptions) => {
      await untilIdle(30_000);
      syncDisks();
      const keys = variant === 'encrypted' ? keyOptions.map((name) => `--${name}-command=${KEY_COMMAND}`) : [];
      return records / (await runCommand([...args, ...keys])).seconds;
    };
    return inEmptyDirectory('backup', async (dir) => {
      const dest = join(dir, 'backups');
      const data = join(dir, 'data');
      await runCommand(['backup', 'init', dest]);
      return {
        backup: await rateOf(['backup', dest, '--max-mb-per-s=0', `--endpoints=${endpoints}`], 'encryption-key'),
        restore: await rateOf(['restore', dest, '--copy', '--data-dir', data], 'encryption-key', 'data-encryption-key'),
      };
    });
  },
  rows: ['backup', 'restore'].map((name) => rateRow(`${name}, records`, versus('plaintext', 0.8, 0.95), name)),
};

/** @type {import('../runner/rows.mjs').Suite} */
export const encryption = {
  about: 'Encryption at rest, on against off',
  full: {
    rounds: 6,
    nodes: 3,
    keys: 20_000,
    records: 300_000,
    valueBytes: VALUE_BYTES,
    windowMs: 1500,
    warmupMs: 8000,
  },
  quick: { rounds: 1, keys: 1000, records: 20_000, windowMs: 300, warmupMs: 300 },
  workloads: [
    throughput('put-64', 'puts', { operation: 'put', callers: 64 }, [0.9, 0.97]),
    throughput('put-512', 'puts', { operation: 'put', callers: 512 }, [0.9, 0.97]),
    throughput('get', 'cached gets', { operation: 'get', callers: 512 }, [0.98, 1]),
    throughput('cold-get', 'uncached gets', { operation: 'get', callers: 512, sizesOf: beyondCache }, [0.65, 0.85]),
    throughput('cold-scan', 'uncached scans', { operation: 'scan', callers: 16, sizesOf: beyondCache }, [0.65, 0.85]),
    backup,
  ],
};
