// After a start a node is not ready before its replicas have what was written while it was away: whoever restarts nodes one after the other
// goes by that.
import { afterEach, expect, test } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { type Fixture, HeldClock, openFixture, put } from '../../core/fixture.js';

let fixture: Fixture;
afterEach(() => fixture.store.close({ flush: false }));

test('a node that leads its shards has nothing to catch up with', async () => {
  fixture = await openFixture();
  await put(fixture.node, 'key', 'value');
  expect(fixture.log.catchingUp).toBe(0);
});

test('a replica without a leader is waited for, but not for ever', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock, replicaIdOf: () => 1, absent: [2, 3] });
  void fixture.log.awaitLeader(asGroupId(1));
  while (fixture.log.control(asGroupId(1)) === undefined) await new Promise((resolve) => setImmediate(resolve));
  expect(fixture.log.catchingUp).toBe(1);
  clock.advance(10_000);
  expect(fixture.log.catchingUp).toBe(0);
});
