// Zones on real nodes: the loss of one, and a change of a node's zone.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NoriClient } from 'norikv-client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ClusterSnapshot } from '../../src/ports/kv.js';
import { ENTRY, type NodeProcess } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';
import { withRetries } from './requests.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const KEYS = Array.from({ length: 240 }, (_, i) => `key ${i}`);
/** Allows for a slow machine. */
const WAIT = { timeout: 60_000, interval: 200 };

let dir: Awaited<ReturnType<typeof temporaryDir>>;
let nodes: NodeProcess[] = [];

beforeEach(async () => {
  dir = await temporaryDir();
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.kill()));
  await dir.remove();
});

const textAt = async (path: string): Promise<string> => (await fetch(`${nodes[0]!.http}${path}`)).text();
const view = async (): Promise<ClusterSnapshot> => JSON.parse(await textAt('/meta/cluster'));

test('six nodes in three zones serve every key after one zone is killed', { timeout: 180_000 }, async ({
  onTestFinished,
}) => {
  const zones = [...'abcabc'];
  const cluster = await ServerCluster.create({ nodes: zones.length, plain: true, args: NO_BALLAST });
  nodes = await Promise.all(zones.map((zone, at) => cluster.startNode(at + 1, { args: ['--zone', zone] })));
  await expect.poll(async () => (await view()).stores.length, WAIT).toBe(6);
  const { replicas } = await view();
  const zonesOfShard = (shard: number) => replicas.slice(3 * shard, 3 * shard + 3).map((store) => zones[store - 1]);
  expect(replicas).toHaveLength(3 * 1024);
  expect(new Set(Array.from({ length: 1024 }, (_, shard) => zonesOfShard(shard).sort().join()))).toEqual(
    new Set(['a,b,c']),
  );
  const client = await NoriClient.connect({ endpoints: nodes.map(({ rpc }) => rpc) });
  onTestFinished(() => client.close());
  await Promise.all(KEYS.map((key) => withRetries(() => client.put(key, 'before'))));
  expect(await textAt('/metrics')).toMatch(/^norikv_cluster_zones_at_risk\S* 0$/m);

  await Promise.all([nodes[2]!.kill(), nodes[5]!.kill()]);
  // The failover is over when every group has served a request again.
  const found = await Promise.all(KEYS.map((key) => withRetries(() => client.getString(key))));
  expect(new Set(found)).toEqual(new Set(['before']));
  const writes = await Promise.allSettled(KEYS.map((key) => client.put(key, 'after', { timeoutMs: 30_000 })));
  expect(writes.filter(({ status }) => status === 'rejected')).toEqual([]);
  await expect.poll(() => textAt('/health'), WAIT).toContain('Losing zone a would leave 24 Raft groups and the meta');
  expect(await textAt('/metrics')).toMatch(/^norikv_cluster_zones_at_risk\S* 2$/m);
});

test('a node records, changes and clears its zone at a restart', { timeout: 120_000 }, async () => {
  for (const zone of ['us-east-1a', '7', '']) {
    nodes = [await launchNode(join(dir.path, 'n1'), [], { NORIKV_ZONE: zone })];
    await expect.poll(async () => (await view()).nodes, WAIT).toMatchObject([{ zone, metaVoter: true }]);
    expect(JSON.parse(await textAt('/health'))).toMatchObject({ zone });
    if (zone === 'us-east-1a') {
      const { stdout } = await promisify(execFile)(ENTRY, ['status', '-o', 'table', '--endpoints', nodes[0]!.rpc]);
      expect(stdout).toMatch(/ ZONE\n.* us-east-1a\n/);
    }
    await nodes[0]!.stop();
  }
});
