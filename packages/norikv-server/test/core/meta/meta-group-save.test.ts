// When the meta group's file is written.
import { systemClock } from 'nori-io';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { MetaGroup } from '../../../src/core/meta/meta-group.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';

test('an entry that is applied just when a save ends is saved too', async () => {
  const missed: number[] = [];
  for (let turns = 0; turns < 12; turns++) {
    let saved = (): void => {};
    const ended = new Promise<void>((resolve) => {
      saved = resolve;
    });
    const group = await MetaGroup.open({ load: async () => undefined, save: async () => saved() }, systemClock);
    group.advance(META_GROUP, { term: 1, index: 1, config: votersOnly([1]) });
    await ended;
    for (let turn = 0; turn < turns; turn++) await undefined;
    group.advance(META_GROUP, { term: 1, index: 2, config: votersOnly([1]) });
    await new Promise((resolve) => setImmediate(resolve));
    if (group.durableIndex() !== 2) missed.push(turns);
  }
  expect(missed).toEqual([]);
});

test('retries the save of a received snapshot while the disk is full', async () => {
  const clock = new VirtualClock();
  const other = await MetaGroup.open({ load: async () => undefined, save: async () => {} }, clock);
  const place = { term: 1, index: 7, config: votersOnly([1]) };
  let isFull = true;
  const save = async (): Promise<void> => {
    if (isFull) throw new NodeError('RESOURCE_EXHAUSTED', 'The disk is full.');
  };
  const group = await MetaGroup.open({ load: async () => undefined, save }, clock);
  const staged = await group.stage(META_GROUP, other.snapshot(META_GROUP, place).read(0));
  let isInstalled = false;
  const installing = staged.install().then(() => {
    isInstalled = true;
  });
  await clock.advanceAsync(5_000);
  expect(isInstalled).toBe(false);
  isFull = false;
  await clock.advanceAsync(1_000);
  await installing;
  expect(group.position()).toMatchObject({ term: 1, index: 7 });
});
