// A node recovers from a full disk even if no write arrives.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { openFixture, put } from '../../core/fixture.js';

test('a store that rejected a write on a full disk becomes ready once there is space', async () => {
  const fs = new MemoryFileSystem();
  const { node, store } = await openFixture({ fs });
  await put(node, 'a', 'v');
  fs.capacityBytes = 1;
  // More than the log has preallocated.
  const waiting = put(node, 'b', 'v'.repeat(200_000));
  await expect.poll(() => store.refusal).toContain('full');
  await expect(put(node, 'c', 'v')).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  fs.capacityBytes = Number.POSITIVE_INFINITY;
  // A load balancer that checks /readyz sends no requests to this node meanwhile.
  await expect.poll(() => store.refusal, { timeout: 20_000 }).toBeUndefined();
  await waiting;
  await store.close({ flush: false });
}, 25_000);
