// Compares merged cursors with one ordinary cursor per prefix, on random databases.

import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { compareKeys } from '../../src/base/bytes.js';
import { type BatchOperation, type KeyedStore, Lsm, type MergedCursorOptions, type Snapshot } from '../../src/index.js';
import { hardKeys, hex, TestClock } from '../support.js';
import { drain, expectedRows, joined, openMerged } from './merged-support.js';

const PREFIX_SETS = [
  [[]],
  [[0xff], [0], [0xfe]],
  [
    [0, 1],
    [0, 0xff],
    [1, 0],
    [0xff, 0xff],
  ],
];
const seeds = Array.from({ length: roundsFromEnv(4, 60) }, (_, i) => seedFromEnv() + i);

test.each(seeds)('returns what ordinary cursors return, seed %i', async (seed) => {
  const rng = new Rng(seed);
  const clock = new TestClock();
  const db = await Lsm.open({
    dir: '/db',
    fs: new MemoryFileSystem(),
    clock,
    autoCompact: false,
    memtableBytes: 1 << 20,
    keyFiles: rng.pick(['always', 'always', 'auto', 'never'] as const),
    diskReads: rng.pick(['sync', 'async'] as const),
    compression: rng.pick(['none', 'lz4'] as const),
    blockCacheBytes: rng.pick([0, 20_000, 1 << 22]),
    blockBytes: rng.pick([256, 4096]),
    tableBytes: rng.pick([4096, 1 << 20]),
  });
  const store: KeyedStore = rng.chance(0.3) ? await db.openKeyspace('named') : db;
  const prefixes = PREFIX_SETS[seed % PREFIX_SETS.length]!.map((bytes) => Uint8Array.from(bytes));
  const keys = hardKeys(rng, rng.pick([20, 300])).sort(compareKeys);
  const snapshots: (Snapshot | undefined)[] = [undefined];
  const bounds = (): Uint8Array[] => [rng.pick(keys), rng.pick(keys)].sort(compareKeys);
  const change = (): BatchOperation => {
    const key = joined(rng.pick(prefixes), rng.pick(keys));
    if (rng.chance(0.15)) return { type: 'delete', key };
    return { type: 'put', key, value: rng.bytes(rng.int(40)), ...(rng.chance(0.2) && { ttlMs: rng.range(1, 400) }) };
  };
  for (let round = 0; round < 8; round++) {
    await store.batch(Array.from({ length: rng.int(500) }, change));
    if (rng.chance(0.4)) snapshots.push(db.snapshot());
    if (rng.chance(0.4)) {
      const [gte, lte] = bounds().map((key) => joined(prefixes[round % prefixes.length]!, key));
      await store.deleteRange({ gte, ...(rng.chance(0.8) && { lte }) });
    }
    if (rng.chance(0.7)) await (rng.chance(0.2) ? db.compact() : db.flush());
    clock.nowMs += 100;
    for (const reverse of [false, true]) {
      const [lower, upper] = bounds();
      const range = {
        ...rng.pick([{}, { gte: lower }, { gt: lower }]),
        ...rng.pick([{}, { lte: upper }, { lt: upper }]),
        reverse,
        ...rng.pick(snapshots.map((snapshot) => snapshot && { snapshot })),
      };
      expect(Array.from(store.keysSync(range), hex)).toEqual(Array.from(store.scanSync(range), ([key]) => hex(key)));
      const options: MergedCursorOptions = {
        ...range,
        showExpired: rng.chance(0.3),
        stepsMax: rng.pick([undefined, 1, 7]),
        asyncReads: rng.chance(0.7),
      };
      const chosen = prefixes.filter(() => rng.chance(0.9));
      const expected = expectedRows(store, chosen, options);
      const cursor = openMerged(store, chosen, options);
      await store.batch([change(), change()]);
      const rows = await drain(cursor, async (count) => {
        const { passedKey } = cursor;
        if (passedKey !== undefined) {
          // A new cursor after this key would return exactly the remaining rows.
          const passed = hex(passedKey);
          expect(expected.filter(({ key }) => (reverse ? key >= passed : key <= passed)).length).toBe(count);
        }
        if (rng.chance(0.02)) cursor.readKept();
        if (rng.chance(0.01)) await store.batch([change()]);
      });
      expect(rows).toEqual(expected);
    }
  }
  await db.close();
});
