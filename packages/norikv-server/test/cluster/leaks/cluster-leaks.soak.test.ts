// What runs for months between processes leaves nothing behind: forwarded calls, peers that reconnect, and backups.
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { until } from 'nori-testkit';
import { onTestFinished, test } from 'vitest';
import { launch, newDestination } from '../../cli/norikv.js';
import { ServerCluster, SPREAD } from '../server-cluster.js';
import { expectNoLeak, FEW_GROUPS, keptForWrites } from './expect-no-leak.js';
import { probeProcesses } from './memory-probe.js';
import { TIMEOUT_MS, Visitor } from './visitor.js';

const TIMES = 60;

const start = async () => {
  const probe = probeProcesses();
  const cluster = await ServerCluster.start({ nodes: 3, tls: true, args: [...FEW_GROUPS, ...SPREAD] });
  const nodes = cluster.numbers.map((number) => [`n${number}`, () => probe.census(cluster.node(number).pid)]);
  return { probe, cluster, nodes: Object.fromEntries(nodes) };
};

test('calls that involve other nodes leave no objects', { timeout: 300_000 }, async () => {
  const { cluster, nodes } = await start();
  const visitor = await Visitor.connect(cluster, 1);
  onTestFinished(() => visitor.close());
  await expectNoLeak(nodes, { ...visitor.reads, ...visitor.writes }, TIMES, keptForWrites(TIMES));
});

test('peers that reconnect leave no objects', { timeout: 300_000 }, async () => {
  const { cluster, nodes } = await start();
  const connections = () => cluster.metric(1, 'norikv_peer_connections{transport="tls"}');
  const db = await cluster.client({ timeoutMs: TIMEOUT_MS });
  const reconnect = async () => {
    for (const link of cluster.linksOf(1)) link.reset();
    await db.count({ prefix: 'k' });
    await until(async () => (await connections()) >= 4, { intervalMs: 50, timeoutMs: TIMEOUT_MS });
  };
  await expectNoLeak(nodes, { reconnect }, TIMES, keptForWrites(0));
});

test('a continuous backup leaves no objects in its command or the nodes', { timeout: 300_000 }, async () => {
  const { probe, cluster, nodes } = await start();
  const db = await cluster.client({ timeoutMs: TIMEOUT_MS });
  // With the default rate, the command lowers its priority, and other tests would starve it.
  const flags = ['--follow', '--interval-s', '1', '--max-mb-per-s', '0', '-o', 'json'];
  const command = launch(['backup', newDestination(join(cluster.dir, 'backups')), ...flags], cluster.commandEnv);
  onTestFinished(() => void command.kill('SIGKILL'));
  const lines = createInterface(command.stdout);
  const backup = () => Promise.all([db.put('k', 'v'), once(lines, 'line')]);
  await expectNoLeak({ command: () => probe.census(command.pid), ...nodes }, { backup }, TIMES, keptForWrites(0));
});
