// Every report of real nodes during planned work under writes: a slow restart, growth, a split and a decommission.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { CLUSTER_FEED_PATH, decodeClusterFrame } from '../../src/adapters/http/cluster-feed.js';
import { summarize } from '../../src/core/health/reports/cluster-summary.js';
import type { ClusterReport } from '../../src/ports/monitoring.js';
import { norikv } from '../cli/norikv.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const RESTARTS = Number(process.env.NORI_ROUNDS ?? 1);
const STOPPED_MS = 30_000;
const EVENTUALLY = { timeout: 180_000, interval: 250 };
/** True on a busy test machine, whatever the cluster does. */
const LOAD = ['PROCESS_BUSY', 'DISK_SLOW', 'CORES_IDLE', 'DISK_FILLS'];

test('planned work under writes never shows as a fault, and no report contradicts itself', {
  timeout: 600_000 + RESTARTS * 240_000,
}, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, plain: true, args: NO_BALLAST });
  const client = await cluster.client({ timeoutMs: 60_000 });
  const run = async (...args) =>
    expect(await norikv(['--endpoints', cluster.rpc(1), ...args])).toMatchObject({ code: 0 });
  const faults = new Set();
  const planned = new Set();
  let step = 'start';
  let isOver = false;
  let last: ClusterReport;

  const note = (view, { code, severity, message }) => {
    if (severity === 'planned') planned.add(message.replaceAll(/\d+ MiB/g, 'N MiB'));
    else if (severity !== 'notice' && !LOAD.includes(code)) faults.add(`${step}, ${view}: ${severity} ${message}`);
  };
  const onReport = (report) => {
    last = report;
    const { problems, nodes, failureTolerance, nodeId } = report;
    for (const problem of problems) note(`dashboard of ${nodeId}`, problem);
    const unsafe = nodes.filter(({ stopObstacles }) => stopObstacles?.length > 0);
    if (failureTolerance > 0 && unsafe.length > 0)
      faults.add(`${step}: ${summarize(report).service} ${unsafe[0].stopObstacles}`);
    if (summarize(report).headline === 'Healthy' && failureTolerance < 1)
      faults.add(`${step}: healthy without a spare voter`);
  };
  const follow = async (number) => {
    for (; !isOver; await sleep(200)) {
      const socket = new WebSocket(`${cluster.http(number).replace('http', 'ws')}/${CLUSTER_FEED_PATH}`);
      socket.binaryType = 'arraybuffer';
      socket.onmessage = ({ data }) => onReport(decodeClusterFrame(data).report);
      await new Promise((resolve) => socket.addEventListener('close', resolve));
    }
  };
  const poll = async () => {
    for (; !isOver; await sleep(300)) {
      const read = async (number) => {
        const health = await cluster.fetch(number, '/health').then(
          (response) => response.json(),
          () => undefined,
        );
        for (const problem of health?.problems ?? []) note(`/health of n${number}`, problem);
      };
      await Promise.all(cluster.runningNumbers.map(read));
    }
  };
  const write = async (writer) => {
    for (let at = 0; !isOver; at++)
      await Promise.all([client.put(`${writer} ${at % 400}`, randomBytes(10_000)), sleep(100)]);
  };
  const writers = Promise.all(Array.from({ length: 7 }, (_, writer) => write(writer)));
  const watchers = Promise.all([follow(1), poll()]);
  onTestFinished(async () => {
    isOver = true;
    await writers.finally(() => cluster.close());
    await watchers;
  });
  const settled = (holds = () => true) =>
    expect
      .poll(
        () =>
          last &&
          holds() &&
          last.failureTolerance > 0 &&
          last.problems
            .filter(({ code, severity }) => severity !== 'notice' && !LOAD.includes(code) && code !== 'SPLIT_PLANNED')
            .map(({ message }) => message),
        EVENTUALLY,
      )
      .toEqual([]);

  await settled();
  for (let round = 1; round <= RESTARTS; round++) {
    step = `restart ${round}`;
    const number = 2 + (round % 2);
    const stopped = cluster.expectExit(number);
    stopped.signal('SIGTERM');
    await Promise.all([stopped.exited, sleep(STOPPED_MS)]);
    const node = cluster.launch(number);
    // It runs for an eighth of the time until it has caught up.
    for (const untilMs = Date.now() + 180_000; last.failureTolerance < 1 && Date.now() < untilMs; await sleep(25)) {
      node.signal('SIGSTOP');
      await sleep(175);
      node.signal('SIGCONT');
    }
    await settled();
  }
  expect([...planned]).toEqual(
    expect.arrayContaining([
      'Node n3 was stopped and has not rejoined.',
      expect.stringMatching(/^Node n3 is (catching up|rejoining)/),
    ]),
  );

  step = 'growth';
  await Promise.all([cluster.startNode(4), cluster.startNode(5)]);
  await run('replicas', '5');
  await settled(() => last.failureTolerance === 2);
  step = 'split';
  await run('split', '--force', '--groups', '6');
  await settled(() => last.groups.length === 6 && last.failureTolerance === 2);
  step = 'shrinking';
  await run('replicas', '3');
  await run('decommission', 'n5');
  await settled(() => last.nodes.length === 4);
  expect([...faults]).toEqual([]);
});
