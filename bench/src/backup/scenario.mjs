// One data set on its way through all commands: loaded, backed up, restored, exported and imported.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { connectClient } from '../cluster/client.mjs';
import { assertClean, generate } from '../cluster/generate.mjs';
import { keyAt, valuesOf } from '../cluster/keys.mjs';
import { writeAll } from '../cluster/loops.mjs';
import { CALLERS, jobFor, load, VALUE_BYTES, withCluster } from '../cluster/records.mjs';
import { stopServers } from '../cluster/servers.mjs';
import { syncDisks } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
import { bytesBelow, runCommand } from './commands.mjs';

/** What `norikv backup` reads from each node by default. */
const THROTTLE_BYTES_PER_S = 32 * 2 ** 20;
const CHANGED_EVERY = 100;
const WARMUP_MS = 3000;

const endpointsOf = (cluster) => ['--endpoints', cluster.endpoints.join(',')];

const withClient = async ({ endpoints }, use) => {
  const client = await connectClient(endpoints);
  try {
    return await use(client);
  } finally {
    await client.close();
  }
};

const assertHolds = (cluster, records) =>
  withClient(cluster, async (client) => {
    let count = 0;
    for await (const { key, value } of client.scan({})) {
      const isRight = Buffer.from(key).toString() === keyAt(count++) && value.length === VALUE_BYTES;
      if (!isRight) throw new Error(`record ${count - 1} is missing or wrong`);
    }
    if (count !== records) throw new Error(`${count} of ${records} records are present`);
  });

const changeOnePercent = (cluster, records) =>
  withClient(cluster, (client) => {
    const values = valuesOf(64, VALUE_BYTES);
    const job = { keys: Math.floor(records / CHANGED_EVERY), callers: CALLERS };
    return writeAll(job, (index) => client.put(keyAt(index * CHANGED_EVERY), values[index % values.length]));
  });

/**
 * Put latency at half the peak rate, in windows of the length of a backup at the full default rate. A backup that
 * yields spans several windows. The one in which it ends counts only if it is the first.
 */
const measureLatency = async (cluster, records, dir, rounds) => {
  const backUp = async () => {
    const repository = join(dir, 'under-load');
    await runCommand(['backup', 'init', repository]);
    const { seconds } = await runCommand(['backup', repository, ...endpointsOf(cluster)]);
    return { seconds, remove: () => rmSync(repository, { recursive: true }) };
  };
  const idle = await backUp();
  idle.remove();
  const job = jobFor(cluster, records);
  const durationMs = Math.max(1000, (1000 * records * VALUE_BYTES) / (cluster.endpoints.length * THROTTLE_BYTES_PER_S));
  const closed = { ...job, task: 'closed', callers: CALLERS, warmupMs: WARMUP_MS, durationMs: durationMs / 2 };
  const perSecond = (await generate('nori', closed, cluster.servers)).perSecond / 2;
  const window = async (onMeasuring) => {
    const open = { ...job, task: 'open', perSecond, warmupMs: WARMUP_MS, durationMs };
    const result = await generate('nori', open, cluster.servers, { onMeasuring });
    assertClean(result);
    return result;
  };
  const results = { perSecond, idleSeconds: idle.seconds, backupSeconds: [], without: [await window()], during: [] };
  for (let round = 0; round < rounds; round++) {
    let backup;
    let isRunning = true;
    const start = () => {
      backup = backUp().finally(() => (isRunning = false));
      backup.catch(() => {});
    };
    results.during.push(await window(start));
    while (isRunning) {
      const result = await window();
      if (isRunning) results.during.push(result);
    }
    const { seconds, remove } = await backup;
    results.backupSeconds.push(seconds);
    remove();
    results.without.push(await window());
  }
  return results;
};

/** The number of callers with which the SDK loads one node fastest. */
export const findBestCallers = (records) =>
  inEmptyDirectory('backup', async (dir) => {
    const trials = [];
    for (const callers of [CALLERS, 4 * CALLERS, 16 * CALLERS]) {
      trials.push({ callers, seconds: await withCluster(1, dir, (node) => load(node, records, callers)) });
    }
    return trials.toSorted((a, b) => a.seconds - b.seconds)[0].callers;
  });

/**
 * @param latencyRounds backups under load; 0 for none
 * @returns `commands`, with the time and memory of each, and the other results
 */
export const runScenario = ({ records, bestCallers, latencyRounds }, say) =>
  inEmptyDirectory('backup', async (dir) => {
    const repository = join(dir, 'repository');
    const file = join(dir, 'keys.jsonl');
    const result = { records, commands: {} };
    const run = async (name, args, outputFile) => {
      result.commands[name] = await runCommand(args, outputFile);
      say(`${records} records: ${name} ${JSON.stringify(result.commands[name])}`);
    };
    try {
      await withCluster(3, join(dir, 'source'), async (cluster) => {
        result.clusterLoadSeconds = await load(cluster, records, CALLERS);
        await runCommand(['backup', 'init', repository]);
        await run('backup', ['backup', repository, '--max-mb-per-s', '0', ...endpointsOf(cluster)]);
        result.fullBytes = bytesBelow(repository);
        await changeOnePercent(cluster, records);
        await run('backup, incremental', ['backup', repository, ...endpointsOf(cluster)]);
        result.incrementalBytes = bytesBelow(repository) - result.fullBytes;
        await run('export', ['export', ...endpointsOf(cluster)], file);
        if (latencyRounds > 0) result.latency = await measureLatency(cluster, records, dir, latencyRounds);
      });
      await run('verify', ['verify', repository]);
      await run('export --from', ['export', '--from', repository], file);

      const restored = join(dir, 'restored');
      const restore = ['restore', repository, '--copy', '--node-id', 'n1', '--data-dir', join(restored, 'n1')];
      await run('restore, regrouping', [...restore, '--replication-groups', '48']);
      rmSync(restored, { recursive: true });
      syncDisks();
      const startMs = performance.now();
      await run('restore', restore);
      await withCluster(1, restored, async (node) => {
        await withClient(node, (client) => client.put(keyAt(0), Buffer.alloc(VALUE_BYTES)));
        result.servingSeconds = (performance.now() - startMs) / 1000;
        await assertHolds(node, records);
      });

      result.loadSeconds = await withCluster(1, join(dir, 'loaded'), (node) => load(node, records, bestCallers));
      await withCluster(1, join(dir, 'imported'), async (node) => {
        await run('import', ['import', file, ...endpointsOf(node)]);
        await assertHolds(node, records);
      });
      return result;
    } finally {
      stopServers();
    }
  });
