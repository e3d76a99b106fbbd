// Quiescence after proposals have timed out.
import { expect, test, vi } from 'vitest';
import { RaftCore } from '../../../src/core/raft-core.js';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';

test('a former leader quiesces after its lost proposals have timed out', async () => {
  const c = await MultiCluster.start({ preferred: false });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(500);
  const old = c.leader(0)!;
  const others = c.nodes.filter((node) => node !== old);
  for (const { id } of others) c.network.disconnect(old.id, id);
  // More than the next leader appends.
  const lost = Array.from({ length: 10 }, (_, i) => outcomeOf(old.group(0).propose(bytes(`${i}`))));
  await c.until(() => others.some((node) => node.group(0).role === 'leader'));
  for (const { id } of others) c.network.reconnect(old.id, id);
  // The proposals time out after ten seconds.
  await c.run(15_000);
  expect(lost.every(({ settled }) => settled)).toBe(true);
  const step = vi.spyOn(RaftCore.prototype, 'step');
  await c.run(10_000);
  const steps = step.mock.calls.length;
  vi.restoreAllMocks();
  expect(steps).toBe(0);
  await c.close();
});
