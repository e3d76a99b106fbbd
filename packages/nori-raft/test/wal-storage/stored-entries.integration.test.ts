// StoredEntries, checked against a plain list.
import { crc32c } from 'nori-io';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { Entry } from '../../src/index.js';
import { StoredEntries } from '../../src/wal-storage/entries-on-disk.js';

interface Row {
  readonly entry: Entry;
  position: number;
}

test('each entry reads back as pushed, wherever it was moved, until it is dropped', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  for (let run = 0; run < 100; run++) {
    const stored = new StoredEntries(5);
    let rows: Row[] = [];
    let next = 5;
    let term = 1;
    let position = 2 ** 40;
    const disk = new Map<number, Uint8Array>();
    const place = (data: Uint8Array): number => {
      position += 1 + data.length;
      disk.set(position, data);
      return position;
    };
    const pushes = rng.chance(0.5) ? 0.98 : 0.8;
    for (let step = 0; step < 500; step++) {
      if (rng.chance(pushes)) {
        if (rng.chance(0.05)) term += rng.range(1, 3);
        const data = Uint8Array.from({ length: rng.range(0, 20) }, () => rng.range(0, 255));
        const entry: Entry = { term, index: next, type: rng.chance(0.1) ? 'conf-change' : 'normal', data };
        const row = { entry, position: place(data) };
        stored.push(entry, row.position);
        rows.push(row);
        next++;
      } else if (rows.length > 0 && rng.chance(0.5)) {
        const row = rows[rng.range(0, rows.length - 1)]!;
        disk.delete(row.position);
        row.position = place(row.entry.data);
        stored.move(row.entry.index, row.position);
        stored.move(rows[0]!.entry.index - 1, 1);
      } else if (rng.chance(0.3)) {
        next = rng.range(next - rows.length, next);
        stored.cutAt(next);
        rows = rows.filter(({ entry }) => entry.index < next);
      } else {
        // Mostly some of them, at times all, or more than there are.
        const index = rng.chance(0.8) ? rng.range(next - rows.length - 1, next) : next + rng.range(0, 3);
        stored.drop(index);
        rows = rows.filter(({ entry }) => entry.index > index);
        next = Math.max(next, index + 1);
      }
      const told = `NORI_SEED=${seed}, run ${run}, step ${step}`;
      expect(stored.next, told).toBe(next);
      expect(stored.bytes, told).toBe(rows.reduce((sum, { entry }) => sum + entry.data.length, 0));
      if (rows.length === 0) continue;
      const { entry } = rows[rng.range(0, rows.length - 1)]!;
      const read = stored.read(entry.index, (at, buffer) => buffer.set(disk.get(at)!));
      expect(read, told).toEqual(entry);
      expect(stored.term(entry.index), told).toBe(entry.term);
    }
  }
});

test('an entry that fails its checksum is rejected', () => {
  const data = Uint8Array.of(1, 2, 3);
  const stored = new StoredEntries(1);
  stored.push({ term: 1, index: 1, type: 'normal', data }, 7);
  expect(crc32c(data)).toBeGreaterThan(2 ** 31);
  expect(stored.read(1, (_, buffer) => buffer.set(data)).data).toEqual(data);
  expect(() => stored.read(1, (_, buffer) => buffer.fill(9))).toThrow('fails its checksum');
});

test('neighbouring entries take one read, and ranges are sized without any', () => {
  const disk = Uint8Array.from({ length: 20_000 }, (_, i) => i % 251);
  const stored = new StoredEntries(1);
  const entries = [100, 110, 300, 10_000, 10_010, 50].map((position, i): Entry => {
    const entry: Entry = { term: 1, index: i + 1, type: 'normal', data: disk.slice(position, position + 10) };
    stored.push(entry, position);
    return entry;
  });
  const reads: number[] = [];
  const read = stored.readRange(1, 7, (position, buffer) => {
    reads.push(position);
    buffer.set(disk.subarray(position, position + buffer.length));
  });
  expect(read).toEqual(entries);
  expect(reads).toEqual([100, 10_000, 50]);
  stored.drop(2);
  expect([stored.bytesBetween(1, 5), stored.bytesBetween(4, 99), stored.bytesBetween(5, 5)]).toEqual([20, 30, 0]);
});
