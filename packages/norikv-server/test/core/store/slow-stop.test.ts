// A node with a slow disk stops in time. Whatever it has not flushed is in the log.
import { expect, test, vi } from 'vitest';
import { get, openFixture, put } from '../fixture.js';

test('close abandons a slow flush without losing writes', async () => {
  const { fs, node, store } = await openFixture();
  await put(node, 'key', 'value');
  vi.spyOn(store.storage, 'flush').mockReturnValue(new Promise(() => {}));
  const unflushed = await store.close({ flush: true, timeoutMs: 20 });
  expect(unflushed).toMatchObject({ message: 'Timed out after 20 ms' });
  const again = await openFixture({ fs });
  expect((await get(again.node, 'key'))?.value).toBe('value');
  await again.store.close({ flush: false });
});
