// Backups of a group with raised limits, and of the groups that have just inherited its deduplication table.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { SPLIT_LEVEL } from '../../../src/domain/cluster/features.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import { apply, identityOf, onlyGroup, put, split } from '../../domain/dedup/machines.js';
import { openRestored, operation, restore, SourceGroups } from './source-groups.js';

test.each([true, false])('a recovery has the raised limits (in its snapshot: %s)', async (inSnapshot) => {
  await using source = await SourceGroups.open(1);
  await source.write({ identity: undefined, operations: [operation('k', 'v')] }, source.timeMs, 7);
  if (inSnapshot) await source.snapshot(ONLY_GROUP);
  const reader = source.reader({ kind: 'recovery', featureLevel: 11 });
  const fs = new MemoryFileSystem();
  await restore(fs, reader);
  await using restored = await openRestored(fs);
  expect(restored.machines.get(ONLY_GROUP).hasRaisedLimits).toBe(true);
});

test('a restore does not apply the logged retry of an inherited write, and keeps the table', async () => {
  const sealed = onlyGroup();
  const [outcome] = apply(sealed, [put(identityOf(1))]);
  await using source = await SourceGroups.open(2);
  for (const machine of split(sealed)) {
    source.machines.set(machine.group, machine);
    await source.snapshot(machine.group);
  }
  await source.write({ identity: identityOf(1), operations: [operation('retried', 'v')] });
  await source.write({ identity: identityOf(2), operations: [operation('new', 'v')] });
  const fs = new MemoryFileSystem();
  await restore(fs, source.reader({ featureLevel: SPLIT_LEVEL }));
  await using restored = await openRestored(fs);
  expect(Object.keys(restored.rows())).toEqual(['new']);
  expect([...restored.machines.values()].map((machine) => machine.outcomeOf(identityOf(1)))).toEqual([
    outcome,
    outcome,
  ]);
});
