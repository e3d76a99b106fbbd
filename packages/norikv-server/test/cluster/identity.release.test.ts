// A clone, a foreign node or a wrong `join` never ends a member or locks it out. The outsider is refused.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Outsider, refusalOf } from './identity-faults.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const OPTIONS = { timeout: 120_000 };
const POLL = { timeout: 60_000, interval: 100 };

let cluster: ServerCluster;
const outsiders: Outsider[] = [];

beforeAll(async () => {
  cluster = await ServerCluster.start({ nodes: 3, args: NO_BALLAST });
}, OPTIONS.timeout);

afterAll(async () => {
  await Promise.all(outsiders.map((outsider) => outsider.remove()));
  await cluster?.close();
});

const stateOfN3 = async (): Promise<string | undefined> =>
  (await cluster.view(1)).nodes.find(({ nodeId }) => nodeId === 'n3')?.state;

const isReady = async (number: number): Promise<boolean> => (await fetch(`${cluster.http(number)}/readyz`)).ok;

/** Writes to every group while n2 is down, so that n3 must acknowledge each write. */
const writeThroughN3 = async (value: string): Promise<void> => {
  await cluster.kill(2);
  const client = await cluster.client({ timeoutMs: 60_000 });
  await Promise.race([Promise.all(Array.from({ length: 200 }, (_, i) => client.put(`k${i}`, value))), cluster.broken]);
  await cluster.startNode(2);
  // Without n2, n1 would lose its quorum when n3 dies, and with its leadership the record of what n3 acknowledged.
  await expect.poll(() => isReady(2), POLL).toBe(true);
  await expect.poll(() => cluster.isRegistered(2), POLL).toBe(true);
};

test('a member survives its clone and a foreign node on its addresses (rule 4)', OPTIONS, async () => {
  await expect.poll(() => isReady(3), POLL).toBe(true);
  await expect.poll(() => cluster.isRegistered(3), POLL).toBe(true);
  const [clone, foreign] = [await Outsider.clone(cluster, 3), await Outsider.blank(cluster, 3)];
  outsiders.push(clone, foreign);
  const seeds = [cluster.gossip(1), cluster.gossip(2)];
  expect(refusalOf(await clone.start(seeds).exited)).toBe('1 NODE_ID_IN_USE');
  await writeThroughN3('after the snapshot');

  await cluster.kill(3);
  expect(refusalOf(await clone.start(seeds).exited)).toBe('4 DATA_OUTDATED');

  await cluster.startNode(3);
  await expect.poll(() => cluster.isRegistered(3), POLL).toBe(true);
  await cluster.kill(3);
  await foreign.takeAddresses(cluster);
  await expect.poll(stateOfN3, POLL).toBe('dead');
  // Only the member is sure to notice: once it has dropped n3's gossip record, it sends nothing that names its cluster.
  await expect.poll(() => cluster.node(1)!.log.match(/Ignoring gossip of another cluster/g)?.length, POLL).toBe(1);
  await foreign.stop();
  expect(refusalOf(await foreign.start(seeds).exited)).toBe('4 CLUSTER_MISMATCH');

  await cluster.startNode(3);
  await Promise.race([expect.poll(() => isReady(3), POLL).toBe(true), cluster.broken]);
});
