// Three nodes, of which the one with the most leaderships gets a slow disk or loses a link.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { NoriClient } from 'norikv-client';
import { assertClean, generate } from '../cluster/generate.mjs';
import { openNori } from '../cluster/nori-cluster.mjs';
import { CALLERS, jobFor } from '../cluster/records.mjs';
import { freePorts } from '../cluster/servers.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

const FAULTS = fileURLToPath(new URL('./faults.cjs', import.meta.url));
const KEYS = 100_000;
const SYNC_MS = 500;
const CALL_TIMEOUT_MS = 2000;
const CALL_INTERVAL_MS = 200;

/** @type {<T>(placement: string, work: (cluster: any, inject: Function) => Promise<T>) => Promise<T>} */
const withFaults = (placement, work) =>
  inEmptyDirectory('impaired', async (dir) => {
    const file = join(dir, 'fault.json');
    const ports = Object.fromEntries((await freePorts(3)).map((port, at) => [`n${at + 1}`, port]));
    const flags = (name) => ['--leader-placement', placement, '--peer-addr', `127.0.0.1:${ports[name]}`];
    const preload = { execArgv: () => ['--require', FAULTS], env: { BENCH_FAULT_FILE: file } };
    const cluster = await openNori({ nodes: 3, dir, servers: [], flags, ...preload });
    const inject = async (fault) => {
      const { name, child } = await cluster.leader();
      writeFileSync(file, JSON.stringify({ ...fault, port: fault.how && ports[name === 'n1' ? 'n2' : 'n1'] }));
      child.kill('SIGUSR2');
    };
    try {
      if (placement === 'gather') await cluster.awaitGathered();
      return await work(cluster, inject);
    } finally {
      await Promise.all(cluster.servers.map((server) => server.end()));
    }
  });

/** @type {(cluster: any, job: object) => Promise<{ p99Ms: number, perSecond: number }>} */
const puts = async (cluster, job) => {
  const result = await generate('nori', { ...jobFor(cluster, KEYS), task: 'closed', ...job }, cluster.servers);
  assertClean(result);
  return { p99Ms: result.p99Ms, perSecond: result.perSecond };
};

/** @type {(plan: any, variant: { placement: string, callers: number }) => Promise<object>} */
export const slowDisk = ({ windowMs: durationMs }, { placement, callers }) =>
  withFaults(placement, async (cluster, inject) => {
    const healthy = await puts(cluster, { callers, warmupMs: durationMs / 2, durationMs });
    await inject({ syncMs: SYNC_MS });
    return { healthy, slow: await puts(cluster, { callers, warmupMs: 30_000, durationMs }) };
  });

/** @type {(url: string, init?: object) => Promise<void>} */
const rest = async (url, init) => {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(CALL_TIMEOUT_MS) });
  const body = await response.text();
  if (!response.ok) throw new Error(body);
};

/** @type {(cluster: any, client: NoriClient, round: number) => Promise<unknown>[]} Through all nodes, ready or not. */
const callsOf = ({ https }, client, round) => [
  client.txn(
    { writes: ['a', 'b', 'c'].map((name) => ({ type: 'increment', key: `${name}${round}`, by: 1 })) },
    { timeoutMs: CALL_TIMEOUT_MS },
  ),
  ...https.map((http, at) => rest(`${http}/kv/rest${round}-${at}`, { method: 'PUT', body: 'x' })),
  ...https.map((http) => rest(`${http}/kv/?prefix=a&limit=10`)),
];

/** @type {(plan: any, variant: { placement: string, how: string }) => Promise<object>} */
export const missingLink = ({ windowMs }, { placement, how }) =>
  withFaults(placement, async (cluster, inject) => {
    const client = await NoriClient.connect({ endpoints: cluster.endpoints });
    try {
      for (let round = -50; round < 0; round++)
        await Promise.allSettled([...callsOf(cluster, client, round), sleep(50)]);
      await inject({ how });
      const startMs = performance.now();
      const calls = [];
      const failedMs = [];
      for (let round = 0, atMs = 0; atMs < 15_000 + windowMs; round++, atMs = performance.now() - startMs) {
        calls.push(...callsOf(cluster, client, round).map((call) => call.catch(() => failedMs.push(atMs))));
        await sleep(CALL_INTERVAL_MS);
      }
      await Promise.all(calls);
      return { calls: calls.length, failed: failedMs.length, lastFailureS: Math.max(0, ...failedMs) / 1000 };
    } finally {
      await client.close();
    }
  });

/** @type {(plan: any, variant: { placement: string }) => Promise<object>} */
export const fullLoad = ({ loadMs }, { placement }) =>
  withFaults(placement, async (cluster) => ({
    ...(await puts(cluster, { callers: CALLERS, warmupMs: 0, durationMs: loadMs })),
    ...(await cluster.sumMetrics({ impairments: 'norikv_cluster_leader_impairments_total' })),
  }));
