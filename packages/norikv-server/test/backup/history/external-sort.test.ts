import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ExternalSort } from '../../../src/backup/history/external-sort.js';
import { toHex } from '../../../src/domain/codec/hex.js';

test('equals a stable sort in memory, with any number of runs and merge passes', async () => {
  const rng = new Rng(seedFromEnv());
  const lineOf = ({ key, data }): string => `${toHex(key)} ${toHex(data)}`;
  for (let round = 0; round < 20; round++) {
    const limits = { runBytes: rng.pick([1, 2000, 100_000]), fanIn: rng.pick([2, 3, 50]) };
    const sort = new ExternalSort(await new MemoryFileSystem().open('/sort', 'create'), limits);
    const records = Array.from({ length: 10 * round }, () => ({
      key: Uint8Array.from({ length: rng.int(4) }, () => rng.pick([0, 97, 255])),
      data: rng.bytes(rng.chance(0.01) ? 40_000 : rng.int(8)),
    }));
    for (const { key, data } of records) sort.add(key, data);
    const expected = records.sort((a, b) => Buffer.compare(a.key, b.key)).map(lineOf);
    for (const iteration of [sort.sorted(), sort.sorted()]) expect([...iteration].map(lineOf)).toEqual(expected);
  }
});
