// Without a WAL, a new version of a key overwrites the old one in the memtable unless a reader needs it.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { compareKeys } from '../../src/base/bytes.js';
import { type Cursor, inlineExecutor, Lsm, type Snapshot, WriteBatch } from '../../src/index.js';
import { MemtableIterator } from '../../src/memtable/memtable-iterator.js';
import { hardKeys, hex, listCursor, Model, TestClock, text, utf8, withSeed } from '../support.js';
import { describeEntry, type Entry, growingTree, order, upwards } from './btree-support.js';

const NEWEST = Number.MAX_SAFE_INTEGER;

interface Version extends Entry {
  /** Its entry has room for an expiry: it has one, or one that it replaced had one. */
  readonly hasRoom: boolean;
}

test('keeps the pinned versions of each key and one newer version', async () => {
  const seed = seedFromEnv();
  await withSeed(seed, () => {
    const rng = new Rng(seed);
    for (const keyCount of [3, 300]) {
      const keys = hardKeys(rng, keyCount);
      const tree = growingTree();
      let versions: Version[] = [];
      let keptSeq = 0;
      for (let seq = 1; seq <= 4000; seq++) {
        if (rng.chance(0.01)) keptSeq = seq - 1;
        const isPut = rng.chance(0.8);
        const [key, kind, value] = [rng.pick(keys), isPut ? 1 : 2, rng.bytes(isPut ? rng.int(40) : 0)];
        const expiresAtMs = isPut && rng.chance(0.2) ? 2 ** 33 + seq : 0;
        const before = versions.filter((each) => compareKeys(each.key, key) === 0).sort(order)[0];
        const isReplaced = before !== undefined && before.seq > keptSeq && (expiresAtMs === 0 || before.hasRoom);
        if (isReplaced) versions = versions.filter((each) => each !== before);
        const hasRoom = expiresAtMs !== 0 || (isReplaced && before.hasRoom);
        versions.push({ key, seq, kind, expiresAtMs, value, hasRoom });
        tree.put(key, seq, kind, expiresAtMs, value, keptSeq);
        expect(tree.seqOf(tree.find(key, NEWEST))).toBe(seq);
      }
      expect(tree.count).toBe(versions.length);
      expect(upwards(tree)).toEqual(versions.sort(order).map(describeEntry));
    }
  });
});

test('an iterator finds its position after its entry is overwritten', () => {
  const tree = growingTree();
  const put = (key: string, seq: number): void => tree.put(utf8(key), seq, 1, 0, utf8('v'), 0);
  for (const [at, key] of ['a', 'b', 'c'].entries()) put(key, at + 1);
  for (const [move, expected] of [
    ['next', 'c'],
    ['previous', 'a'],
  ] as const) {
    const source = new MemtableIterator(tree);
    source.seek(utf8('b'), NEWEST);
    put('b', tree.seqOf(tree.find(utf8('b'), NEWEST)) + 10);
    // Invalidate positions, so that the iterator has to seek again.
    put(`${expected}0`, 100);
    source[move]();
    const key = source.keyBytes.slice(source.keyStart, source.keyStart + source.keyLength);
    expect(hex(key)).toBe(hex(utf8(expected === 'a' ? 'a0' : 'c')));
  }
});

test('snapshots and cursors keep their view through later overwrites', async () => {
  const seed = seedFromEnv();
  await withSeed(seed, async () => {
    const rng = new Rng(seed);
    const clock = new TestClock();
    const fs = new MemoryFileSystem();
    const executor = inlineExecutor(fs);
    const db = await Lsm.open({ dir: '/db', fs, clock, executor, wal: false, memtableBytes: 16 * 1024 });
    const keys = hardKeys(rng, 60);
    const model = new Model();
    const snapshots: [Snapshot, Model][] = [];
    const cursors: [Cursor, Model][] = [];
    const batch = new WriteBatch();
    for (let round = 0; round < 1500; round++) {
      batch.clear();
      for (let i = rng.range(1, 5); i > 0; i--) {
        const key = rng.pick(keys);
        if (rng.chance(0.2)) {
          batch.delete(key);
          model.delete(key);
          continue;
        }
        const value = rng.bytes(rng.int(60));
        const expiresAtMs = rng.chance(0.2) ? clock.nowMs + 1_000_000 : 0;
        batch.put(key, value, expiresAtMs);
        model.put(key, value, expiresAtMs);
      }
      db.apply(batch);
      if (rng.chance(0.05)) snapshots.push([db.snapshot(), model.copy()]);
      if (rng.chance(0.05)) cursors.push([db.cursor(), model.copy()]);
      if (rng.chance(0.05) && snapshots.length > 0) {
        const [[snapshot, then]] = snapshots.splice(rng.int(snapshots.length), 1) as [[Snapshot, Model]];
        expect(listCursor(db.cursor({ snapshot }))).toEqual(then.list(clock.nowMs));
        for (const key of keys.slice(0, 10)) {
          const value = db.getSync(key, { snapshot });
          expect(value && hex(value)).toBe(then.get(key, clock.nowMs));
        }
        snapshot.close();
      }
      if (rng.chance(0.05) && cursors.length > 0) {
        const [[cursor, then]] = cursors.splice(rng.int(cursors.length), 1) as [[Cursor, Model]];
        expect(listCursor(cursor)).toEqual(then.list(clock.nowMs));
      }
      if (rng.chance(0.02)) await db.whenWritable();
    }
    expect(listCursor(db.cursor())).toEqual(model.list(clock.nowMs));
    for (const [handle] of [...snapshots, ...cursors]) handle.close();
    await db.close();
  });
});

test('overwrites do not fill a memtable, but its total written bytes are limited', async () => {
  const memtableBytes = 64 * 1024;
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), wal: false, memtableBytes });
  const batch = new WriteBatch();
  const value = new Uint8Array(1000);
  const first = db.sealSequence;
  let written = 0;
  for (; db.sealSequence === first && written < 10 * memtableBytes; written += value.length) {
    batch.clear();
    db.apply(batch.put(utf8(`k${written % 7}`), value));
    if (written < 3 * memtableBytes) expect(db.stats().memtableBytes).toBeLessThan(12_000);
  }
  expect(written).toBeGreaterThan(3 * memtableBytes);
  expect(written).toBeLessThanOrEqual(4 * memtableBytes);
  await db.close();
});

test.each([
  ['a shorter value', (batch: WriteBatch, key: Uint8Array) => batch.put(key, new Uint8Array(999))],
  ['a delete', (batch: WriteBatch, key: Uint8Array) => batch.delete(key)],
])('a value written after %s reuses the space of its key', async (_, between) => {
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), wal: false, memtableBytes: 64 * 1024 });
  const key = utf8('key');
  for (let i = 0; i < 50; i++) {
    db.apply(new WriteBatch().put(key, new Uint8Array(1000)));
    db.apply(between(new WriteBatch(), key));
  }
  // One entry of 1,000 bytes, 50 times.
  expect(db.stats().memtableEntries).toBe(1);
  expect(db.stats().memtableBytes).toBeLessThan(3_000);
  await db.close();
});

test('a batch that fails to allocate memory changes nothing', async () => {
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), wal: false, memtableBytes: 8 * 1024 * 1024 });
  const Real = globalThis.SharedArrayBuffer;
  let failure: unknown;
  let acknowledged = 'v0';
  db.apply(new WriteBatch().put(utf8('kept'), utf8(acknowledged)));
  try {
    // Allocations fail from here on, as in a process at its memory limit.
    globalThis.SharedArrayBuffer = class extends Real {
      constructor(length: number) {
        super(0);
        throw new RangeError(`Array buffer allocation failed (${length})`);
      }
    } as typeof SharedArrayBuffer;
    for (let i = 1; failure === undefined && i < 100_000; i++) {
      const batch = new WriteBatch().put(utf8('kept'), utf8(`v${i}`)).put(utf8(`${(i * 7919) % 100_003}`), utf8(''));
      try {
        db.apply(batch);
        acknowledged = `v${i}`;
      } catch (error) {
        failure = error;
      }
    }
  } finally {
    globalThis.SharedArrayBuffer = Real;
  }
  expect(failure).toBeInstanceOf(RangeError);
  expect(text(db.getSync('kept'))).toBe(acknowledged);
  // The next batch reuses the failed batch's sequence numbers, which must not expose its entries.
  db.apply(new WriteBatch().put(utf8('a'), utf8('')).put(utf8('b'), utf8('')));
  expect(text(db.getSync('kept'))).toBe(acknowledged);
  await db.close();
});
