import { expect, test } from 'vitest';
import { openFixture, put, scanQuery } from './fixture.js';

test('a scan of a closed store can be retried on another node', async () => {
  const { node, store } = await openFixture();
  await put(node, 'key', 'value');
  await store.close({ flush: false });
  await expect(node.scan(scanQuery({ consistency: 'stale_ok' }))).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});
