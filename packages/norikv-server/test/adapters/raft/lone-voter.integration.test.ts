// Startup of a node that is the only voter of its groups.
import { MemoryFileSystem } from 'nori-io/memory';
import { sleep } from 'nori-testkit';
import { expect, test } from 'vitest';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { get, openFixture, put } from '../../core/fixture.js';

test('startup waits for a sole voter, however long its election takes', { timeout: 30_000 }, async () => {
  const fs = new MemoryFileSystem();
  const before = await openFixture({ fs });
  await put(before.node, 'key', 'value');
  const { group } = [...before.log.localReplicas()].find((each) => each.group !== META_GROUP)!;
  // The group has had learners, so the replica withholds its vote for two seconds after a start.
  await before.log.control(group)!.add([2], 'learner');
  await before.store.close({ flush: false });
  const opening = openFixture({ fs });
  await sleep(1_000);
  const slowMs = sleep(4_500);
  fs.onOperation = ({ kind, path }) => (kind === 'datasync' && path.includes('/raft/') ? slowMs : undefined);
  const { node, store } = await opening;
  expect(await get(node, 'key')).toMatchObject({ value: 'value' });
  await store.close({ flush: false });
});
