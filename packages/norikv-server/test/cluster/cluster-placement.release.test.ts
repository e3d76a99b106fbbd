// Replicas move, with their data, from a dead node to the others and to a node that joins. With NORI_LONG=1 the dead
// node also returns, and another one joins.
import { IS_LONG } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { loadKeyHasher } from 'norikv-protocol';
import { beforeEach, expect, test } from 'vitest';
import { withRetries } from './requests.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const KEYS = 200;
/** All keys are in the first 100 shards, and the short form waits only for these. */
const SHARDS_USED = 100;
/** With the default of 24 Raft groups. Replicas move a whole group at a time. */
const SHARDS_PER_GROUP = 1024 / 24;
/** Allows for a slow machine. */
const TIMEOUT_MS = 150_000;

const hasher = await loadKeyHasher();
const keys: string[] = [];
for (let i = 0; keys.length < KEYS; i++) {
  if (hasher.shardOf(new TextEncoder().encode(`key ${i}`), 1024) < SHARDS_USED) keys.push(`key ${i}`);
}

let cluster: ServerCluster;

beforeEach(async () => {
  const args = [...NO_BALLAST, '--replace-after-s', '3'];
  cluster = await ServerCluster.start({ nodes: 4, plain: true, newPorts: true, args });
});

/** The shards that each node hosts and leads, in one node's view. */
const countsAt = async (
  number: number,
): Promise<{ replicas: Record<string, number>; leads: Record<string, number> }> => {
  const view = await cluster.view(number);
  const count = (positions: readonly number[]) => {
    const counts: Record<string, number> = {};
    for (const position of positions) {
      const id = view.stores[position - 1]?.nodeId ?? 'nobody';
      counts[id] = (counts[id] ?? 0) + 1;
    }
    return counts;
  };
  return { replicas: count(view.replicas), leads: count(view.shardLeaders) };
};

const until = (what: string, holds: () => Promise<boolean>) => cluster.until(what, holds, TIMEOUT_MS);

const client = () => NoriClient.connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });

const write = async (value: string): Promise<void> => {
  await using db = await client();
  await Promise.all(keys.map((key) => withRetries(() => db.put(key, `${value} of ${key}`))));
};

const expectAll = async (value: string): Promise<void> => {
  await using db = await client();
  const found = await withRetries(() => db.getMany(keys));
  expect(found.map((each) => new TextDecoder().decode(each?.value))).toEqual(keys.map((key) => `${value} of ${key}`));
};

/** Whether each of the used shards has three replicas, none of them on the node. */
const isRidOf = async (nodeId: string): Promise<boolean> => {
  const { stores, replicaCounts, replicas } = await cluster.view(1);
  const counts = replicaCounts.slice(0, SHARDS_USED);
  const used = replicas.slice(0, 3 * SHARDS_USED).map((position) => stores[position - 1]?.nodeId);
  return counts.every((count) => count === 3) && !used.includes(nodeId);
};

/** Waits until each of the nodes hosts the number of groups that is closest to `each` shards. */
const evenAmong = async (ids: readonly string[], each: number): Promise<void> =>
  until(`${ids.join(', ')} have all replicas`, async () => {
    const { replicas } = await countsAt(1);
    return (
      Object.values(replicas).reduce((sum, n) => sum + n, 0) === 3 * 1024 &&
      ids.every((id) => Math.abs((replicas[id] ?? 0) - each) < SHARDS_PER_GROUP / 2)
    );
  });

test("re-replicates a dead node's groups after replace-after-s", {
  timeout: 2 * TIMEOUT_MS,
}, async () => {
  await write('first');
  await cluster.kill(4);
  if (IS_LONG) await evenAmong(['n1', 'n2', 'n3'], 1024);
  else await until('the others have what n4 had', () => isRidOf('n4'));
  await expectAll('first');
  // The remaining two nodes can serve only if their new replicas are complete.
  await cluster.kill(3);
  await write('second');
  await expectAll('second');
  if (!IS_LONG) return;
  // n4 returns with replicas that are all obsolete, and takes over those of n3.
  await cluster.startNode(4);
  await evenAmong(['n1', 'n2', 'n4'], 1024);
  await cluster.kill(2);
  await expectAll('second');
  await cluster.startNode(2);
  await cluster.startNode(5, { join: [1] });
  await evenAmong(['n1', 'n2', 'n4', 'n5'], 768);
  await until('n5 leads its share', async () => ((await countsAt(1)).leads.n5 ?? 0) > 200);
  await write('third');
  await expectAll('third');
});
