// Fairness between leadership transfers under the rate limit.
import { expect, test } from 'vitest';
import type { GroupDriver } from '../../../src/multi/group-driver.js';
import { LeaderBalance } from '../../../src/multi/leadership/leader-balance.js';
import type { ResolvedMultiOptions } from '../../../src/multi/multi-options.js';

const TICK_MS = 100;

/** A group whose preferred replica follows closely, and never takes the leadership that it is offered. */
const reluctant = () => {
  const preferred = { id: 1, learner: false, state: 'replicate', recentActive: true, match: 5 };
  const group = {
    role: 'leader',
    replicaId: 2,
    preferredLeader: 1,
    preferredSinceMs: undefined,
    failure: undefined,
    offers: 0,
    status: () => ({ progress: [preferred], transferee: 0, lastIndex: 5 }),
    transferLeader: () => void group.offers++,
  };
  return group;
};

test('groups whose target declines do not block the transfers of others', () => {
  const options = { transfersPerSecond: 2, tickMs: TICK_MS, electionTimeoutMs: 1000, maxClockDrift: 0 };
  const balance = new LeaderBalance(options as ResolvedMultiOptions, {
    acceptsTransfers: () => true,
    start: (group, to) => group.transferLeader(to),
  });
  const groups = Array.from({ length: 10 }, reluctant);
  for (const group of groups) balance.note(group as unknown as GroupDriver);
  for (let nowMs = 0; nowMs < 60_000; nowMs += TICK_MS) balance.tick(nowMs, true);
  const offers = groups.map((group) => group.offers);
  expect(Math.min(...offers)).toBeGreaterThanOrEqual(10);
  expect(Math.max(...offers)).toBeLessThanOrEqual(13);
});
