// A state borrowed from another node stands in for the local one and is never merged into it.
import { systemClock } from 'nori-io';
import { expect, test } from 'vitest';
import { MetaGroup } from '../../../src/core/meta/meta-group.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { encodeMetaCommand, type MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import type { MetaFile } from '../../../src/ports/meta-file.js';

const SETTINGS = { shardCount: 4, groupCount: 4, replicationFactor: 1, protocolVersion: 1 };
const COMMANDS: readonly MetaCommand[] = [
  { type: 'form', settings: SETTINGS, members: ['n1', 'n2'] },
  { type: 'add-replica', groupIndex: 0, nodeId: 'n2' },
  { type: 'remove-replica', groupIndex: 0, replicaId: 1 },
  { type: 'add-replica', groupIndex: 0, nodeId: 'n1' },
  { type: 'prefer', groupIndex: 0, replicaId: 3 },
];
const config = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

const memoryFile = (): MetaFile => {
  let content: Uint8Array | undefined;
  return {
    load: async () => content,
    save: async (bytes) => {
      content = bytes;
    },
  };
};

test('a node that borrowed the state and then replays the log ends with the same state as the others', async () => {
  const agreed = new MetaState();
  for (const [i, command] of COMMANDS.entries()) agreed.apply(command, i + 2);
  const group = await MetaGroup.open(memoryFile(), systemClock);
  const told: number[] = [];
  group.onChange(() => told.push(group.state.epoch));
  group.borrow(MetaState.decode(agreed.encode()));
  expect(group.position()).toBeUndefined();
  for (const [i, command] of COMMANDS.entries()) {
    const place = { group: META_GROUP, term: 1, index: i + 2 };
    group.apply(place, encodeMetaCommand(command));
    group.advance(META_GROUP, { ...place, config });
    // The borrowed state is used while the local one is older.
    expect(group.state.encode()).toEqual(agreed.encode());
  }
  expect(new Set(told)).toEqual(new Set([agreed.epoch]));
  // After catching up it uses its own state.
  group.apply(
    { group: META_GROUP, term: 1, index: 20 },
    encodeMetaCommand({ type: 'prefer', groupIndex: 0, replicaId: 2 }),
  );
  expect(group.state.epoch).toBe(20);
  await group.close();
});

test('ignores a borrowed state that is older than its own', async () => {
  const old = new MetaState();
  old.apply(COMMANDS[0]!, 2);
  const group = await MetaGroup.open(memoryFile(), systemClock);
  for (const [i, command] of COMMANDS.entries()) {
    group.apply({ group: META_GROUP, term: 1, index: i + 2 }, encodeMetaCommand(command));
  }
  group.borrow(old);
  expect(group.state.epoch).toBe(COMMANDS.length + 1);
  await group.close();
});
