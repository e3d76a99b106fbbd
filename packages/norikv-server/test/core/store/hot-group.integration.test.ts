// The write queue holds up to 64 MiB. If all of it is for one group, it must not exceed the log's size limits.
import { expect, test } from 'vitest';
import { get, openFixture, put } from '../fixture.js';

test('many large writes to one group do not stop the node', async () => {
  const { node, store, log } = await openFixture({
    memtableBytes: 8 * 1024 * 1024,
    logSegmentBytes: 128 * 1024 * 1024,
  });
  let failure: Error | undefined;
  void log.failed.then((error) => {
    failure = error;
  });
  const value = 'x'.repeat(1024 * 1024);
  // All writes are accepted, because the queue's limit is checked before a write is added.
  const results = await Promise.allSettled(Array.from({ length: 65 }, (_, i) => put(node, `{hot}${i}`, value)));
  const codes = new Set(results.map((r) => (r.status === 'rejected' ? (r.reason as { code: string }).code : 'OK')));
  expect(failure).toBeUndefined();
  expect([...codes].filter((code) => code !== 'OK' && code !== 'RESOURCE_EXHAUSTED')).toEqual([]);
  await put(node, '{hot}after', 'v');
  expect((await get(node, '{hot}after'))?.value).toBe('v');
  await store.close({ flush: false });
}, 60_000);
