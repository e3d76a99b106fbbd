// The guard's work for one group does not depend on the number of groups.
import { expect, onTestFinished, test, vi } from 'vitest';
import { encodeIntroductions } from '../../../src/multi/identity/identity-format.js';
import { IdentityGuard } from '../../../src/multi/identity/identity-guard.js';
import { GuardedCluster } from './guarded-cluster.js';

test('an introduction does not retry the waiting messages of other groups', async () => {
  const hold = vi.spyOn(IdentityGuard.prototype, 'hold');
  onTestFinished(() => hold.mockRestore());
  const c = await GuardedCluster.formed([1, 2]);
  c.hosts[3].fs.inject({ on: 'rename', path: 'IDENTITY', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  await c.start([3]);
  await c.run(3000);
  expect(hold).toHaveBeenCalled();
  hold.mockClear();
  const identity = { replicaId: 1, first: null, logs: { 1: 'aa' }, isUpgraded: false };
  for (let groupId = 2; groupId < 200; groupId++) {
    const introduction = { groupId, ...identity, members: [], isBlank: true, isRefused: false };
    c.hosts[1].transport.send('n3', 'control', encodeIntroductions([introduction]));
  }
  await c.run(20);
  expect(hold.mock.calls.length).toBeLessThan(100);
});
