// A restarted node is not ready until its replicas have caught up. Rolling restarts rely on that.
import { afterEach, expect, test } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { type Fixture, HeldClock, openFixture, put } from '../../core/fixture.js';

let fixture: Fixture;
afterEach(() => fixture.store.close({ flush: false }));

test('a node that leads its groups is caught up', async () => {
  fixture = await openFixture();
  await put(fixture.node, 'key', 'value');
  expect(fixture.log.health.catchingUp).toBe(0);
});

test('readiness waits for a replica without a leader, up to a timeout', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock, replicaIdOf: () => 1, absent: [2, 3] });
  void fixture.log.awaitLeader(asGroupId(1));
  while (fixture.log.control(asGroupId(1)) === undefined) await new Promise((resolve) => setImmediate(resolve));
  expect(fixture.log.health.catchingUp).toBe(1);
  clock.advance(10_000);
  expect(fixture.log.health.catchingUp).toBe(0);
});
