// A volume is lost at the last moment of the bootstrap: one node has completed it, and no Raft group has started.
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { openDataDir } from '../../src/adapters/storage/data-dir.js';
import { withRetries } from './requests.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from './server-cluster.js';

test('an initial member that lost its volume during the bootstrap joins the others', async () => {
  const cluster = await ServerCluster.create({ nodes: 3, plain: true, args: [...NO_BALLAST, ...MANY_GROUPS] });
  const proposal = { clusterId: 'a'.repeat(32), members: ['n1', 'n2', 'n3'] };
  for (const [nodeId, phase] of Object.entries({ n2: 'formed', n3: 'accepted' } as const)) {
    const dataDir = await openDataDir({ fs: nodeFileSystem, dir: join(cluster.dir, nodeId), nodeId, nowMs: 0 });
    await dataDir.saveIdentity({ ...proposal, phase, groups: 24 });
    await dataDir.lock.release();
  }
  const [first, second] = await Promise.all(cluster.numbers.map((number) => cluster.startNode(number)));
  const isReady = async () => (await fetch(`${first!.http}/readyz`)).ok;
  await expect.poll(isReady, { timeout: 60_000 }).toBe(true);

  // The write now needs the node that started empty.
  await second!.stop();
  const client = await NoriClient.connect({ endpoints: first!.rpc, clusterId: proposal.clusterId });
  onTestFinished(() => client.close());
  await withRetries(() => client.put('key', 'value'));
  expect(new TextDecoder().decode((await client.get('key'))!.value)).toBe('value');
});
