// Corruption that a sole voter meets while it replays its log at startup.
import { expect, test, vi } from 'vitest';
import { Applier } from '../../../src/core/store/applier.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { openFixture, put } from '../../core/fixture.js';

test('the store opens with the group halted, and can restart from a state flushed amid the failed batch', async () => {
  const first = await openFixture();
  await put(first.node, 'key', 'one');
  const { index } = await put(first.node, 'key', 'two');
  const [group] = first.store.activeGroups();
  await first.store.close({ flush: false });

  const applyAll = vi.spyOn(Applier.prototype, 'applyAll').mockImplementation(function (this: Applier, id, entries) {
    return entries.map(({ term, index: at, data }) => {
      if (at === index) throw new NodeError('CORRUPTION', 'A block has a wrong checksum.');
      return this.apply({ group: id, term, index: at }, data);
    });
  });
  const halted = await openFixture({ fs: first.fs }).finally(() => applyAll.mockRestore());
  expect([halted.rebuild.isHalted(group!), halted.store.position(group!)?.index]).toEqual([true, index - 1]);
  await put(halted.node, 'key of another group', 'value');
  await halted.store.close({ flush: true });

  const restarted = await openFixture({ fs: first.fs });
  expect(restarted.rebuild.isHalted(group!)).toBe(false);
  expect((await put(restarted.node, 'key', 'three')).index).toBeGreaterThan(index);
  await restarted.store.close({ flush: false });
});
