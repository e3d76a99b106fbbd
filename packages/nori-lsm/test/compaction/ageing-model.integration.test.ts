// Random writes, snapshots, scans and quiet periods, compared with a model. Unlike the metamorphic test, it lets the
// time pass that the triggers for hidden bytes and skipped entries need. NORI_SEEDS lengthens it.
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { AgedDatabase, KIB, keyOf, MIB, put, remove, times } from './aged-database.js';

const KEYS = 3000;
const SEEDS = times(roundsFromEnv(3, 30, 'NORI_SEEDS'), (i) => seedFromEnv() + i);

const sizesIn = (db, options) => {
  const text = new TextDecoder();
  return Array.from(db.scanSync(options), ([key, value]) => `${text.decode(key)} ${value.length}`).join();
};
const sizesOf = (model) =>
  [...model]
    .map((entry) => entry.join(' '))
    .sort()
    .join();

test.each(SEEDS)('reads match a model, and the space settles near the live bytes: seed %d', async (seed) => {
  const rng = new Rng(seed);
  const aged = await AgedDatabase.open({
    wal: rng.chance(0.5),
    memtableBytes: MIB,
    tableBytes: 64 * KIB,
    levelBytesBase: rng.pick([16 * KIB, 4 * MIB]),
    bloomBitsPerKey: rng.pick([0, 10, 10]),
    keyFiles: rng.pick(['auto', 'never']),
  });
  const model = new Map();
  const snapshots = [];
  const someKeys = () => {
    const [first, stride] = [rng.int(KEYS), rng.pick([1, 1, 7, 100])];
    return times(rng.pick([5, 50, 1000]), (i) => keyOf('key', (first + i * stride) % KEYS));
  };
  const steps = {
    async put() {
      const operations = someKeys().map((key) => put(key, rng.chance(0.02) ? 20_000 + rng.int(99) : rng.int(30)));
      for (const { key, value } of operations) model.set(key, value.length);
      await aged.write(operations);
    },
    async delete() {
      const keys = rng.chance(0.3) ? [...model.keys()].filter((key) => model.get(key) > KIB) : someKeys();
      for (const key of keys) model.delete(key);
      await aged.write(keys.map(remove));
    },
    async deleteRange() {
      const prefix = keyOf('key', rng.int(KEYS)).slice(0, -2);
      for (const key of model.keys()) if (key.startsWith(prefix)) model.delete(key);
      await aged.write([{ type: 'deleteRange', prefix }]);
    },
    snapshot() {
      if (snapshots.length > 0 && rng.chance(0.7)) snapshots.shift().snapshot.close();
      else snapshots.push({ snapshot: aged.db.snapshot(), sizes: sizesOf(model) });
    },
    poll: () =>
      aged.pass(3, () => {
        for (let i = 0; i < 8; i++) Array.from(aged.db.keysSync({ reverse: i % 2 === 0 }));
      }),
    flush: () => aged.flush(),
    wait: () => aged.pass(12),
  };
  for (let i = 0; i < 60; i++) {
    await steps[rng.pick(['put', 'put', 'delete', 'flush', ...Object.keys(steps)])]();
    if (i % 4 !== 3) continue;
    expect(sizesIn(aged.db)).toBe(sizesOf(model));
    for (const { snapshot, sizes } of snapshots) expect(sizesIn(aged.db, { snapshot })).toBe(sizes);
  }
  for (const { snapshot } of snapshots) snapshot.close();
  await aged.expectIdle();
  expect(sizesIn(aged.db)).toBe(sizesOf(model));
  const settledBytes = aged.tableBytes;
  await aged.compact();
  expect(settledBytes).toBeLessThan(2 * aged.tableBytes + 64 * KIB);
});
