import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, Lsm, WriteBatch } from 'nori-lsm';
import { expect, test, vi } from 'vitest';
import { LsmExpiryIndex } from '../../../src/adapters/storage/lsm-expiry-index.js';
import { rangeOf } from '../../../src/adapters/storage/stored-entry.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';

const GROUP = asGroupId(1);

test("an outgrown index shrinks only after the ingestion of another group's snapshot", async () => {
  const fs = new MemoryFileSystem();
  await using lsm = await Lsm.open({ dir: '/db', fs, wal: false, executor: inlineExecutor(fs) });
  const batch = new WriteBatch();
  const index = new LsmExpiryIndex(lsm, batch, systemClock);
  index.open(GROUP, () => {});
  await index.build(GROUP, 0, new AbortController().signal);
  for (let renewal = 0; renewal < 1000; renewal++)
    index.stage(GROUP, new Uint8Array(1000).fill(renewal), 5000 + renewal, new ByteWriter());
  lsm.apply(batch);
  await lsm.flush();

  let attempts = 0;
  fs.onOperation = () => {
    if (lsm.stalled && attempts++ === 0) index.shrink(GROUP, 1000);
  };
  await lsm.ingest([], { replace: [rangeOf(asGroupId(2))] });
  expect([attempts > 0, index.completeToMs(GROUP)]).toEqual([true, Infinity]);
  index.shrink(GROUP, 1000);
  expect(index.completeToMs(GROUP)).toBe(1000);
});

test('a new store stops indexing far expiries before its first flush, until its group has grown large', async () => {
  const fs = new MemoryFileSystem();
  await using lsm = await Lsm.open({ dir: '/db', fs, wal: false, executor: inlineExecutor(fs) });
  const index = new LsmExpiryIndex(lsm, new WriteBatch(), systemClock);
  index.open(GROUP, () => {});
  await index.build(GROUP, 0, new AbortController().signal);
  const completeAfter = (expiresAtMs: number): number => {
    for (let put = 0; put < 300; put++) index.stage(GROUP, new Uint8Array(1000), expiresAtMs, new ByteWriter());
    index.shrink(GROUP, 1000);
    return index.completeToMs(GROUP);
  };
  expect([500, 500, 5000].map(completeAfter)).toEqual([Infinity, Infinity, 1000]);
  expect(index.isOutgrown(GROUP)).toBe(false);

  vi.spyOn(lsm, 'approximateSize').mockReturnValueOnce(2 ** 28);
  index.shrink(GROUP, 1000);
  expect(index.isOutgrown(GROUP)).toBe(true);
  await index.build(GROUP, 0, new AbortController().signal);
  expect(index.isOutgrown(GROUP)).toBe(false);
});
