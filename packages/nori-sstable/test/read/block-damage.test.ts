// The key ranges of damaged blocks and index partitions, and cursors that skip them.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { compareKeys } from '../../src/compare.js';
import { SSTableReader, SSTableWriter, type TableCursor } from '../../src/index.js';

const path = '/table.sst';

test.each([false, true])('damage has all lost keys and few others (two-level index: %s)', async (isTwoLevel) => {
  for (let seed = 0; seed < 10; seed++) {
    const rng = new Rng(seed);
    const fs = new MemoryFileSystem();
    const writer = SSTableWriter.createSync({ fs, path, blockBytes: 64, indexPartitionBytes: isTwoLevel ? 64 : 4096 });
    const entries: { key: Uint8Array; seq: number }[] = [];
    for (let i = 0; i < 400; i++) {
      const key = Uint8Array.of(i >>> 4, i & 15, ...rng.bytes(rng.int(3)));
      for (let seq = rng.range(1, 3); seq > 0; seq--) entries.push({ key, seq });
    }
    for (const { key, seq } of entries) writer.add(key, seq, 1, 0, rng.bytes(12));
    const { dataBytes } = writer.finishSync();
    const table = SSTableReader.openSync({ fs, path });
    const { footer } = table.layout;
    expect(footer.hasTwoLevelIndex).toBe(isTwoLevel);
    const offset = isTwoLevel && seed % 2 === 0 ? rng.range(dataBytes, footer.tailStart - 1) : rng.int(dataBytes);
    const file = fs.openSync(path, 'write');
    const byte = new Uint8Array(1);
    file.readSync(byte, offset);
    file.writeSync(Uint8Array.of(~byte[0]!), offset);

    const list = (cursor: TableCursor, step: 'next' | 'prev'): typeof entries => {
      const found = [];
      for (; cursor.valid; cursor[step]()) found.push({ key: cursor.key.slice(), seq: cursor.seq });
      return found;
    };
    const cursor = table.cursor({ skipDamage: () => true });
    cursor.first();
    const left = list(cursor, 'next');
    const [damage, ...others] = table.damage.values();
    const isInside = ({ key }: { key: Uint8Array }): boolean =>
      compareKeys(damage!.lower, key) <= 0 && compareKeys(key, damage!.upper) < 0;
    const lost = entries.length - left.length;
    expect([lost > 0, others], `seed ${seed}`).toEqual([true, []]);
    expect(left.filter((entry) => !isInside(entry))).toEqual(entries.filter((entry) => !isInside(entry)));
    // Up to two versions of the first and of the last key are in the neighbouring blocks.
    expect(left.filter(isInside).length).toBeLessThanOrEqual(4);
    for (const key of [damage!.lower, damage!.upper, rng.pick(entries).key]) {
      cursor.seekBefore(key);
      expect(list(cursor, 'prev').reverse()).toEqual(left.filter((entry) => compareKeys(entry.key, key) < 0));
      cursor.seek(key);
      expect(list(cursor, 'next')).toEqual(left.filter((entry) => compareKeys(entry.key, key) >= 0));
    }
    const scrubbed = SSTableReader.openSync({ fs, path });
    for await (const bytes of scrubbed.scrub()) expect(bytes).toBeGreaterThan(0);
    expect([...scrubbed.damage.values()]).toEqual([damage]);
  }
});
