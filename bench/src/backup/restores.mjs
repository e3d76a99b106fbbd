// A restore into many nodes from a plan, against one into a single node that the others join.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openNori } from '../cluster/nori-cluster.mjs';
import { load, withCluster } from '../cluster/records.mjs';
import { assertAlive, stopServers } from '../cluster/servers.mjs';
import { syncDisks } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
import { bytesBelow, runCommand } from './commands.mjs';

const POLL_MS = 500;
const DISK_SAMPLE_MS = 20;
const SNAPSHOTS = { snapshots: 'norikv_raft_snapshots_installed_total' };

/** @typedef {{ repository: string, dir: string }} Place */

/** @type {(count: number) => string[]} */
const nodeIds = (count) => Array.from({ length: count }, (_, at) => `n${at + 1}`);

/** @type {<T>(records: number, use: (place: Place) => Promise<T>) => Promise<T>} */
const withBackupOf = (records, use) =>
  inEmptyDirectory('restore', async (dir) => {
    const repository = join(dir, 'repository');
    try {
      await withCluster(1, join(dir, 'source'), async (node) => {
        await load(node, records);
        await runCommand(['backup', 'init', repository]);
        await runCommand(['backup', repository, '--max-mb-per-s', '0', '--endpoints', node.endpoints.join(',')]);
      });
      return await use({ repository, dir: join(dir, 'restored') });
    } finally {
      stopServers();
    }
  });

/** @type {(place: Place, nodes: number) => Promise<{ args: string[], dataDir: string }[]>} */
const restoresOf = async ({ repository, dir }, nodes) => {
  const ids = nodeIds(nodes);
  const plan = `${dir}.json`;
  if (nodes > 1) await runCommand(['restore', repository, '--copy', '--members', ids.join(',')], plan);
  return ids.map((id) => ({
    args: [
      'restore',
      repository,
      ...(nodes > 1 ? ['--plan', plan] : ['--copy']),
      '--node-id',
      id,
      '--data-dir',
      join(dir, id),
    ],
    dataDir: join(dir, id),
  }));
};

/** @type {(place: Place, restored: number) => Promise<{ seconds: number, snapshots: number }>} Of three nodes. */
const untilSafeToStop = async (place, restored) => {
  const startMs = performance.now();
  await Promise.all((await restoresOf(place, restored)).map(({ args }) => runCommand(args)));
  const cluster = await openNori({ nodes: 3, dir: place.dir, servers: [], settles: false });
  const status = ['status', '--safe-to-stop', 'n1', '--endpoints', cluster.endpoints.join(',')];
  while (!(await runCommand(status).catch(() => false))) {
    assertAlive(cluster.servers);
    await sleep(POLL_MS);
  }
  const seconds = (performance.now() - startMs) / 1000;
  const { snapshots } = await cluster.sumMetrics(SNAPSHOTS);
  await Promise.all(cluster.servers.map((server) => server.end()));
  rmSync(place.dir, { recursive: true });
  syncDisks();
  return { seconds, snapshots };
};

/** @type {(records: number) => Promise<object>} */
export const measureRestoreTime = (records) =>
  withBackupOf(records, async (place) => ({
    joined: await untilSafeToStop(place, 1),
    planned: await untilSafeToStop(place, 3),
  }));

/** @type {(place: Place, nodes: number) => Promise<{ peakBytes: number, peakMib: number }>} The worst node's. */
const peaksOf = async (place, nodes) => {
  const peaks = { peakBytes: 0, peakMib: 0 };
  for (const { args, dataDir } of await restoresOf(place, nodes)) {
    const sample = () => {
      try {
        peaks.peakBytes = Math.max(peaks.peakBytes, bytesBelow(dataDir));
      } catch (error) {
        // The restore has removed a temporary file, or has not begun.
        if (error.code !== 'ENOENT') throw error;
      }
    };
    const timer = setInterval(sample, DISK_SAMPLE_MS);
    const { peakMib } = await runCommand(args).finally(() => clearInterval(timer));
    sample();
    peaks.peakMib = Math.max(peaks.peakMib, peakMib);
    rmSync(dataDir, { recursive: true });
  }
  return peaks;
};

/** @type {(records: number) => Promise<object>} */
export const measureRestoreSize = async (records) => ({
  tenth: await withBackupOf(Math.ceil(records / 10), (place) => peaksOf(place, 6)),
  ...(await withBackupOf(records, async (place) => ({ one: await peaksOf(place, 1), six: await peaksOf(place, 6) }))),
});
