import type { ProposalTimeline } from 'nori-raft';
import { expect, test } from 'vitest';
import { bytes, MultiCluster } from '../cluster.js';

test('a traced proposal records when it was stored, acknowledged by each peer, and committed', async () => {
  const c = await MultiCluster.start({ size: 3 });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(500);
  const leader = c.leader(0)!;
  const startMs = c.clock.monotonic();
  const timeline: ProposalTimeline = { sinceMs: startMs, acknowledged: new Map() };
  let appliedMs = 0;
  leader.group(0).proposeDirect(bytes('a'), {
    applied: () => {
      appliedMs = c.clock.monotonic();
    },
    failed: (error) => expect.unreachable(error.message),
    timeline,
  });
  await c.until(() => appliedMs > 0 && timeline.acknowledged.size === 2);
  const others = c.nodes.filter((node) => node !== leader).map(({ id }) => id);
  expect([...timeline.acknowledged.keys()].sort()).toEqual(others.sort());
  const { storedMs, committedMs, acknowledged } = timeline;
  expect(storedMs).toBeGreaterThanOrEqual(startMs);
  expect(committedMs).toBeGreaterThanOrEqual(Math.min(...acknowledged.values()));
  expect(appliedMs).toBeGreaterThanOrEqual(committedMs!);
  await c.close();
});
