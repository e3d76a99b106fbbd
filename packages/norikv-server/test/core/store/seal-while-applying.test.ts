// A memtable can be sealed while an entry is applied. Its applied state is then that of the previous entry, and a
// restart replays this one.
import { expect, test } from 'vitest';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { MULTI_SHARD_LIMITS, SINGLE_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import type { Command } from '../../../src/domain/kv/command.js';
import type { Storage } from '../../../src/ports/storage.js';
import { utf8 } from '../fixture.js';

const GROUP = asGroupId(1);
const CLIENT = '0f'.repeat(16);

/** A put by a client whose writes below `floor` have all completed. */
const putOf = (sequence: number, floor: number): Command => ({
  identity: { clientId: CLIENT, sequence, floor, ageMs: 0 },
  operations: [
    {
      ...{ kind: 'put', key: utf8(`key ${sequence}`), value: utf8('x') },
      ...{ ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag: 0 },
    },
  ],
});

test.each([SINGLE_SHARD_LIMITS, MULTI_SHARD_LIMITS])(
  'a replayed entry has the same outcome under rules $rules',
  (bounds) => {
    let onCommit = () => {};
    const storage = { get: () => undefined, stagePut: () => {}, commit: () => onCommit() } as unknown as Storage;
    const apply = (machine: GroupStateMachine, index: number, commands: readonly Command[]) =>
      machine.apply({ group: GROUP, term: 1, index }, 1_000 + index, 2, commands, storage);
    const machine = new GroupStateMachine(GROUP, bounds);
    apply(machine, 1, [putOf(1, 1)]);
    // The caller abandoned write 2 while it was in flight.
    const entry = [putOf(2, 1), putOf(3, 3)];
    const mark = new ByteWriter();
    onCommit = () => machine.encodeAppliedState(mark);
    const verdicts = apply(machine, 2, entry);
    onCommit = () => {};
    const restored = GroupStateMachine.fromAppliedState(GROUP, mark.view());
    expect(restored.index).toBe(1);
    expect(apply(restored, 2, entry)).toEqual(verdicts);
  },
);
