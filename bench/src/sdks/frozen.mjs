// The slowest call of each SDK while one of three nodes is frozen. The SDKs run at the same time, through their
// conformance drivers (clients/README.md), so that they all wait for the same elections.
import { setTimeout as sleep } from 'node:timers/promises';
import { openNori } from '../cluster/nori-cluster.mjs';
import { stopServers } from '../cluster/servers.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
import { base64, DRIVERS, startDriver } from './drivers.mjs';
import { prepare } from './programs.mjs';

/** Each caller pauses for up to twice this time, so that six clients and three nodes do not saturate the machine. */
const MEAN_PAUSE_MS = 1000;
const HEALTHY_MS = 3000;
const FROZEN_MS = 6000;

/** Sends puts and gets of random keys until `endMs`. @returns `{ calls, failed, slowestMs }` */
const runCallers = async (send, { callers, keys }, endMs) => {
  const result = { calls: 0, failed: 0, slowestMs: 0 };
  const caller = async (_, number) => {
    for (;;) {
      await sleep(Math.random() * 2 * MEAN_PAUSE_MS);
      const startMs = performance.now();
      if (startMs > endMs) return;
      const key = base64(`bench:${Math.floor(Math.random() * keys)}`);
      const { error } = await send(number % 2 === 0 ? { op: 'put', key, value: key } : { op: 'get', key });
      result.calls++;
      if (error !== undefined) result.failed++;
      result.slowestMs = Math.max(result.slowestMs, performance.now() - startMs);
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return result;
};

/** Freezes the leading node. @returns the results of {@link runCallers} in each round, by SDK */
export const measureFrozenNode = (plan) =>
  inEmptyDirectory('sdks', async (dir) => {
    await Promise.all(['go', 'java', 'python'].map(prepare));
    try {
      const cluster = await openNori({ nodes: 3, dir, servers: [] });
      const drivers = Object.entries(DRIVERS).map(([name, command]) => startDriver(name, command, cluster.endpoints));
      const runAll = (ms) => Promise.all(drivers.map((send) => runCallers(send, plan, performance.now() + ms)));
      await runAll(plan.warmupMs);
      const rounds = [];
      for (let round = 0; round < plan.rounds; round++) {
        const { child } = await cluster.leader();
        const running = runAll(HEALTHY_MS + FROZEN_MS);
        await sleep(HEALTHY_MS);
        child.kill('SIGSTOP');
        rounds.push(await running);
        child.kill('SIGCONT');
        await sleep(HEALTHY_MS);
        await cluster.settle();
      }
      return Object.fromEntries(Object.keys(DRIVERS).map((name, at) => [name, rounds.map((results) => results[at])]));
    } finally {
      stopServers();
    }
  });
