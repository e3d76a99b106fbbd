// DataPositions, checked against a plain map.
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { DataPositions } from '../../src/wal-storage/entries-on-disk.js';

const BYTES = 10;

test('each entry has its latest position, however far writes run ahead of eviction', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  for (let run = 0; run < 200; run++) {
    const places = new DataPositions();
    const expected = new Map<number, number>();
    let next = 1;
    let last = 0;
    let position = 1000;
    // Some runs fall far behind, so that evicted positions are trimmed.
    const passes = rng.chance(0.5) ? 0.5 : 0.1;
    for (let step = 0; step < 600; step++) {
      if (next <= last && rng.chance(passes)) {
        const count = rng.range(1, last - next + 1);
        for (let i = 0; i < count; i++) {
          expect(places.pass(next, BYTES), `NORI_SEED=${seed}, run ${run}, entry ${next}`).toBe(expected.get(next));
          next++;
        }
        continue;
      }
      // Mostly append after the last entry; sometimes overwrite entries that are not evicted yet.
      const first = rng.chance(0.9) ? last + 1 : rng.range(next, last + 1);
      const count = rng.range(1, 4);
      places.add(first, position);
      for (let i = 0; i < count; i++) expected.set(first + i, position + i * BYTES);
      last = first + count - 1;
      position += 500;
    }
  }
});
