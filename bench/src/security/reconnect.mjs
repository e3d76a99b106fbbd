// Many clients lose their connections to three nodes at the same moment, while another client keeps writing.
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { NoriClient } from 'norikv-client';
import { keyAt, valuesOf } from '../cluster/keys.mjs';
import { writeAll } from '../cluster/loops.mjs';
import { assertAlive, startProcess, stopServers } from '../cluster/servers.mjs';
import { cpuSecondsOf } from '../process-stats.mjs';
import { inRounds } from '../runner/compare.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
import { openCluster } from './clusters.mjs';
import { VALUE_BYTES } from './throughput.mjs';

const CLIENTS = fileURLToPath(new URL('./reconnecting-clients.mjs', import.meta.url));
const TICK_MS = 10;
/** An election that the reconnects cause may start only after an election timeout. */
const AFTERMATH_MS = 2500;
const ELECTIONS = { started: 'norikv_raft_elections_total\\{result="started"\\}' };

/** Writes at a fixed rate. The returned function stops, and resolves to the failures and the highest latency. */
const startWriting = (client, { keys, writesPerS }) => {
  const [value] = valuesOf(1, VALUE_BYTES);
  const outcome = { failedWrites: 0, slowestWriteMs: 0 };
  const writes = [];
  const startMs = performance.now();
  const write = async (plannedMs) => {
    await client.put(keyAt(Math.floor(Math.random() * keys)), value).catch(() => outcome.failedWrites++);
    outcome.slowestWriteMs = Math.max(outcome.slowestWriteMs, performance.now() - plannedMs);
  };
  const timer = setInterval(() => {
    const plannedMs = () => startMs + (writes.length * 1000) / writesPerS;
    while (plannedMs() <= performance.now()) writes.push(write(plannedMs()));
  }, TICK_MS);
  return async () => {
    clearInterval(timer);
    await Promise.all(writes);
    return outcome;
  };
};

const openSide = async (mode, plan, dir) => {
  // A client connects to a node by reading a key that the node leads.
  const { cluster, options } = await openCluster(mode, 3, join(dir, mode), ['--leader-placement', 'spread']);
  const writer = await NoriClient.connect(options);
  // This starts every Raft group, so that their first elections are not counted.
  await writeAll({ keys: plan.keys, callers: 256 }, (index) => writer.put(keyAt(index), 'value'));
  await cluster.settle();
  const job = JSON.stringify({ clients: plan.clients, nodesPerClient: plan.nodesPerClient, options });
  const clients = startProcess('the clients', process.execPath, [CLIENTS, job], { stdio: 'pipe' });
  const lines = createInterface({ input: clients.child.stdout });
  const report = async () => {
    const line = await Promise.race([once(lines, 'line'), clients.over]);
    assertAlive([clients, ...cluster.servers]);
    return JSON.parse(line[0]);
  };
  await report();
  const cpuOf = (processes) => processes.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  const measure = async () => {
    const stopWriting = startWriting(writer, plan);
    let result;
    try {
      await sleep(1000);
      const before = await cluster.sumMetrics(ELECTIONS);
      if (before.started === 0) throw new Error('the nodes report no elections at all, so the metric is missing');
      const [nodeCpu, clientCpu] = [cpuOf(cluster.servers), cpuOf([clients])];
      clients.child.stdin.write('\n');
      result = await report();
      result.nodeCpuS = cpuOf(cluster.servers) - nodeCpu;
      result.clientCpuS = cpuOf([clients]) - clientCpu;
      await sleep(AFTERMATH_MS);
      result.elections = (await cluster.sumMetrics(ELECTIONS)).started - before.started;
    } finally {
      result = { ...result, ...(await stopWriting()) };
    }
    return result;
  };
  return { measure, close: () => writer.close() };
};

/** Returns the result of each reconnect, as `{ off, on }`. */
export const measureReconnects = (plan) =>
  inEmptyDirectory('security', async (dir) => {
    if (plan.nodesPerClient > 3) throw new Error('--nodes-per-client must be 1, 2 or 3');
    const sides = {};
    try {
      sides.off = await openSide('off', plan, dir);
      sides.on = await openSide('auth', plan, dir);
      return await inRounds(plan, (side) => sides[side].measure());
    } finally {
      for (const side of Object.values(sides)) await side.close();
      stopServers();
    }
  });
