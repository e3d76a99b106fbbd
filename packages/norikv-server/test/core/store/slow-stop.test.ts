// A node whose disk is slow is stopped in time: what it has not written to tables is in the log.
import { expect, test, vi } from 'vitest';
import { get, openFixture, put } from '../fixture.js';

test('a flush that takes too long is given up, and nothing is lost', async () => {
  const { fs, node, store } = await openFixture();
  await put(node, 'key', 'value');
  vi.spyOn(store.storage, 'flush').mockReturnValue(new Promise(() => {}));
  const unflushed = await store.close({ flush: true, timeoutMs: 20 });
  expect(unflushed).toMatchObject({ message: 'Timed out after 20 ms' });
  const again = await openFixture({ fs });
  expect((await get(again.node, 'key'))?.value).toBe('value');
  await again.store.close({ flush: false });
});
