// Drives a group's state machine by puts, over a storage that keeps nothing.
import { newAppliedStates } from '../../../src/core/split/new-groups.js';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { MULTI_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import { InheritedTable } from '../../../src/domain/dedup/inherited-table.js';
import { INHERITED_TABLE_ID } from '../../../src/ports/storage.js';

export const START_MS = 1_800_000_000_000;
const KEY = Uint8Array.of(107);
const PUT = [{ kind: 'put', key: KEY, value: KEY, ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag: 0 }];
const LARGE = { value: new Uint8Array(60_000), term: 1, index: 1, expiresAtMs: 0 };
const storage = { get: () => LARGE, stagePut: () => {}, stageDelete: () => {}, commit: () => {} };

export const identityOf = (client: number, sequence = 1, more = {}) => ({
  clientId: client.toString(16).padStart(32, '0'),
  ...{ sequence, floor: 1, ageMs: 0 },
  ...more,
});

export const put = (identity) => ({ identity, operations: PUT });

/** Its result counts as almost half a MiB. */
export const largeRead = (identity) => ({
  identity,
  operations: [],
  txn: { checks: [], reads: [KEY], writes: [{ kind: 'put', key: KEY, value: KEY, ttlMs: 0 }] },
});

export const apply = (machine: GroupStateMachine, commands, timeMs = machine.timeMs || START_MS, format = 3) =>
  machine.apply({ group: machine.group, term: 3, index: machine.index + 1 }, timeMs, format, commands, storage);

export const onlyGroup = (isRaised = false): GroupStateMachine => {
  const machine = new GroupStateMachine(ONLY_GROUP, MULTI_SHARD_LIMITS);
  apply(machine, [], START_MS, isRaised ? 7 : 4);
  return machine;
};

export const stateOf = (machine: GroupStateMachine): Uint8Array => {
  const to = new ByteWriter();
  machine.encodeAppliedState(to);
  return to.view();
};

export const restarted = (machine: GroupStateMachine): GroupStateMachine =>
  GroupStateMachine.fromAppliedState(machine.group, stateOf(machine), machine.inherited);

export const frozenBytes = (table): Uint8Array => {
  for (const slices = table.freeze(); ;) {
    const { done, value } = slices.next();
    if (done) return value;
  }
};

/** The new groups, as a node loads them. */
export const split = (sealed: GroupStateMachine, groupCount = 2): GroupStateMachine[] => {
  const states = new Map(newAppliedStates(sealed, groupCount, frozenBytes(sealed.dedup)));
  const table = new InheritedTable(states.get(INHERITED_TABLE_ID)!);
  states.delete(INHERITED_TABLE_ID);
  return [...states].map(([group, state]) => GroupStateMachine.fromAppliedState(group, state, table));
};
