// The health problems of damaged and diverged replicas.
import { expect, test } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { DamagedReplica, RepairStatus } from '../../../src/ports/integrity.js';
import { problemsWith } from './support.js';

const NOW_MS = 1e12;

const damaged = (group: number, state: DamagedReplica['state'], file?: string, reason = ''): DamagedReplica => ({
  group: asGroupId(group),
  state,
  file,
  reason,
});

const conditions = (repair: Partial<RepairStatus>, diverged: number[] = []) =>
  problemsWith({
    atMs: NOW_MS,
    integrity: {
      repair: { damaged: [], repaired: 0, lastRepairedAtMs: undefined, ...repair },
      scrub: { isEnabled: true, progress: undefined, lastCompletedAtMs: undefined },
      check: { passedAtMs: undefined, diverged: diverged.map(asGroupId) },
    },
  });

test('damage is a warning while a repair is possible, and critical without an intact replica', () => {
  expect(conditions({})).toEqual([]);
  const found = conditions({
    damaged: [
      damaged(3, 'repairing', '7.sst'),
      damaged(4, 'waiting', '9.sst', 'node n2 is unreachable'),
      damaged(5, 'no_copy', '9.sst'),
    ],
  });
  expect(found).toMatchObject([
    {
      code: 'NO_INTACT_REPLICA',
      isCritical: true,
      message: expect.stringMatching(/Raft group 5 .*Corrupt: 9\.sst\.$/),
      advice: expect.stringContaining('norikv restore'),
    },
    {
      code: 'REPLICA_DAMAGED',
      isCritical: false,
      message: 'The data of Raft groups 3, 4 is damaged on node n1. Corrupt: 7.sst and 1 more.',
      advice: expect.stringContaining('waiting: node n2 is unreachable.'),
    },
  ]);
});

test('a repair stays visible for an hour', () => {
  expect(conditions({ repaired: 2, lastRepairedAtMs: NOW_MS - 3_600_000 })).toMatchObject([
    { code: 'REPLICA_REPAIRED', isCritical: false },
  ]);
  expect(conditions({ repaired: 2, lastRepairedAtMs: NOW_MS - 3_600_001 })).toEqual([]);
});

test('divergence is critical, and its message stays short with a thousand groups', () => {
  const groups = Array.from({ length: 1000 }, (_, i) => i + 1);
  expect(conditions({}, groups)).toMatchObject([
    { code: 'REPLICA_DIVERGED', isCritical: true, message: expect.stringContaining('6, 7, 8 and 992 more on') },
  ]);
});
