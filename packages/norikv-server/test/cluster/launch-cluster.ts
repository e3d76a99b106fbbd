// Starts the nodes of a cluster as child processes, on loopback and free ports.
import { join } from 'node:path';
import { freePort, sleep, until } from 'nori-testkit';
import type { NodeProcess } from '../node-process.js';
import { launchNode } from './launch.js';

/** An address whose port is free for UDP and TCP alike. */
export const freeGossipAddress = async (host = '127.0.0.1'): Promise<string> =>
  `${host.includes(':') ? `[${host}]` : host}:${await freePort(host)}`;

export interface ClusterPlan {
  /** The gossip addresses of n1, n2 and so on. */
  readonly gossip: readonly string[];
  readonly dir: string;
}

export const planCluster = async (dir: string, nodes: number): Promise<ClusterPlan> => ({
  dir,
  gossip: await Promise.all(Array.from({ length: nodes }, () => freeGossipAddress())),
});

/** The arguments with which node `number` (from 1) bootstraps the cluster of the plan. */
export const clusterArguments = ({ gossip }: ClusterPlan, number: number): string[] => [
  ...['--node-id', `n${number}`, '--gossip-addr', gossip[number - 1]!, '--peer-addr', '127.0.0.1:0'],
  ...['--join', gossip.join(','), '--expect', String(gossip.length)],
];

export const launchMember = (
  plan: ClusterPlan,
  number: number,
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<NodeProcess> => launchNode(join(plan.dir, `n${number}`), [...clusterArguments(plan, number), ...args], env);

/** Returns a function that waits for a condition, and reports the logs of `nodes` after a timeout. */
export const waiterFor =
  (nodes: () => Iterable<NodeProcess>, timeoutMs: number) =>
  (what: string, holds: () => Promise<boolean>): Promise<void> => {
    const describe = (): string =>
      [what, ...Array.from(nodes(), (node) => `${node.readyLine}\n${node.log}`)].join('\n');
    return until(() => holds().catch(() => false), { timeoutMs, intervalMs: 200, describe });
  };

/** Retries `QUORUM_UNAVAILABLE`, because elections can be slow on a busy machine. */
export const withRetries = async <T>(call: () => Promise<T>): Promise<T> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (attempt === 10 || (error as { code?: unknown }).code !== 'QUORUM_UNAVAILABLE') throw error;
      await sleep(500);
    }
  }
};

/** Makes the nodes export the backup metrics, which are absent before the first backup. */
export const reportBackup = async ({ rpc }: NodeProcess): Promise<void> => {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: `{"timeMs":${Date.now()}}` };
  const response = await fetch(`http://${rpc}/norikv.v1.Backup/RecordBackup`, request);
  if (!response.ok) throw new Error(await response.text());
};
