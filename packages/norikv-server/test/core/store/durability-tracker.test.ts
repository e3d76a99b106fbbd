import { expect, test } from 'vitest';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { DurabilityTracker } from '../../../src/core/store/durability-tracker.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';

const CONFIG = votersOnly([1]);

test('the durable index advances to the position at the seal once the seal is durable (rule 2)', () => {
  const shard = new GroupStateMachine(asGroupId(3));
  const durability = new DurabilityTracker([undefined, undefined, undefined, shard]);
  shard.moveTo(1, 5, CONFIG);
  durability.collectAppliedStates(1);
  shard.moveTo(1, 9, CONFIG);
  expect(durability.durableIndex(asGroupId(3))).toBe(0);
  durability.onDurable(1);
  expect(durability.durableIndex(asGroupId(3))).toBe(5);
});

test('compaction judges expiry by the durable time, not by the applied one (rule 8)', () => {
  const machine = new GroupStateMachine(asGroupId(1));
  const durability = new DurabilityTracker([undefined, machine]);
  machine.moveTo(1, 5, CONFIG);
  machine.timeMs = 1000;
  durability.collectAppliedStates(1);
  machine.timeMs = 2000;
  expect(durability.durableGroupTimesMs()[1]).toBe(0);
  durability.onDurable(1);
  expect(durability.durableGroupTimesMs()[1]).toBe(1000);
});

test('an applied index below the durable index fails the invariant check', () => {
  const shard = new GroupStateMachine(asGroupId(3));
  const durability = new DurabilityTracker([undefined, undefined, undefined, shard]);
  shard.moveTo(1, 5, CONFIG);
  durability.restored(shard);
  shard.moveTo(1, 4, CONFIG);
  expect(() => durability.durableIndex(asGroupId(3))).toThrow('durable <= applied (5, 4)');
});
