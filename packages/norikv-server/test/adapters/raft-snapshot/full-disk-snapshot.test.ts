// Installing a snapshot or dropping a group waits for space on a full disk, and the node keeps running.

import { sleep } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { type Fixture, get, openFixture, put } from '../../core/fixture.js';

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

test('a received snapshot is installed once there is space', async () => {
  fixture = await openFixture();
  const { store, node, fs, log } = fixture;
  await put(node, 'k', 'one');
  const { group } = [...log.localReplicas()].find((each) => each.group !== META_GROUP)!;
  const { term, index } = store.position(group)!;
  const config = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const source = store.snapshots.take(group, { term, index, config });
  const staged = await store.snapshots.stage(group, source.read(0));
  await put(node, 'k', 'two');
  const fault = fs.inject({ on: 'write', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  let isInstalled = false;
  const installing = staged.install().then(() => {
    isInstalled = true;
  });
  await sleep(100);
  expect(isInstalled).toBe(false);
  fault.remove();
  await installing;
  expect(await get(node, 'k', 'stale_ok')).toMatchObject({ value: 'one' });
  source.release();
});

test('a dropped group is deleted once there is space', async () => {
  fixture = await openFixture();
  const { store, node, fs, log } = fixture;
  await put(node, 'k', 'one');
  const { group } = [...log.localReplicas()].find((each) => each.group !== META_GROUP)!;
  const fault = fs.inject({ on: 'write', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  const retiring = log.retire(group);
  await sleep(100);
  expect([...store.activeGroups()]).toEqual([group]);
  fault.remove();
  await retiring;
  expect([...store.activeGroups()]).toEqual([]);
});
