// The public API: values, batches, expiry, snapshots, limits and closing.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { Task } from '../src/base/task.js';
import { type Cursor, inlineExecutor, Lsm, type LsmOptions, WriteBatch } from '../src/index.js';
import { listCursor, TestClock, text, utf8 } from './support.js';

const open = (options: Partial<LsmOptions> = {}): Promise<Lsm> =>
  Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), ...options });

const keysOf = (db: Lsm, options = {}): (string | undefined)[] =>
  Array.from(db.scanSync(options), ([key]) => text(key));

test('a lone surrogate is rejected in a key and in a value', async () => {
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem() });
  const refused = expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT' });
  await expect(async () => db.put('a\ud800', '1')).rejects.toEqual(refused);
  await expect(async () => db.scanSync({ gte: '\udc00' }).next()).rejects.toEqual(refused);
  const value = 'by the sea 🌊'.slice(0, 12);
  await expect(db.batch([{ type: 'put', key: 'cut', value }])).rejects.toEqual(refused);
  await expect(db.put('cut', value)).rejects.toEqual(refused);
  expect(() => db.getSync('a\ud800')).toThrow(refused);
  await db.put('a\u{1f600}', 'ü');
  expect(new TextDecoder().decode(db.getSync('a\u{1f600}'))).toBe('ü');
  await db.close();
});

test('empty keys and values round-trip', async () => {
  const db = await open();
  await db.put('', 'nothing');
  await db.put('k', '');
  await db.flush();
  expect(text(db.getSync(''))).toBe('nothing');
  expect(db.getSync('k')).toEqual(new Uint8Array(0));
  expect(db.getSync('other')).toBeUndefined();
  expect(keysOf(db)).toEqual(['', 'k']);
  await db.close();
});

test('callers may modify their buffers once put has returned', async () => {
  const db = await open();
  const key = utf8('key');
  const value = utf8('value');
  const done = db.put(key, value);
  key.fill(0);
  value.fill(0);
  await done;
  expect(text(db.getSync('key'))).toBe('value');
  await db.close();
});

test('callers may modify their buffers while a write without a WAL is stalled', async () => {
  const db = await open({ wal: false, memtableBytes: 1024, memtablesMax: 2 });
  const key = new Uint8Array(1);
  const value = new Uint8Array(200);
  const done: Promise<void>[] = [];
  for (let i = 0; i < 60; i++) {
    key.fill(i);
    value.fill(i);
    if (i % 3 === 0) done.push(db.put(key, value));
    else if (i % 3 === 1) done.push(db.put(key, value, { ifAbsent: true }));
    else done.push(db.batch([{ type: 'put', key, value }]));
  }
  await Promise.all(done);
  expect(db.stats().stalls).toBeGreaterThan(0);
  expect(Array.from(db.scanSync(), ([found, its]) => [found[0], its[0]])).toEqual(
    Array.from({ length: 60 }, (_, i) => [i, i]),
  );
  await db.close();
});

test('a flush includes all earlier writes, acknowledged or not, with and without a WAL', async () => {
  for (const wal of [true, false]) {
    const fs = new MemoryFileSystem();
    const db = await open({ fs, wal, memtableBytes: 1024, memtablesMax: 2 });
    const done = Promise.all(Array.from({ length: 50 }, (_, i) => db.put(`key${i}`, 'v'.repeat(100))));
    await db.flush();
    const left = await open({ fs: fs.kill(), wal });
    expect(keysOf(left).length).toBe(50);
    await Promise.all([left.close(), done, db.close()]);
  }
});

test('in a batch the last operation on a key wins', async () => {
  const db = await open();
  await db.batch([
    { type: 'put', key: 'a', value: '1' },
    { type: 'delete', key: 'a' },
    { type: 'delete', key: 'b' },
    { type: 'put', key: 'b', value: '2' },
  ]);
  expect(keysOf(db)).toEqual(['b']);
  await db.close();
});

test('a batch larger than a memtable, and values of many sizes, go through flush and reopening', async () => {
  const fs = new MemoryFileSystem();
  const sizes = [0, 1, 100, 5_000, 70_000, 1_000_000];
  let db = await Lsm.open({ dir: '/db', fs, memtableBytes: 4096, walSegmentBytesMax: 65_536 });
  await db.batch(sizes.map((size) => ({ type: 'put', key: `size ${size}`, value: new Uint8Array(size).fill(size) })));
  const check = (): void => {
    for (const size of sizes) expect(db.getSync(`size ${size}`)?.length).toBe(size);
  };
  check();
  await db.close();
  db = await Lsm.open({ dir: '/db', fs, memtableBytes: 4096 });
  check();
  await db.compact();
  check();
  await db.close();
});

test('oversized keys and values are rejected with the limit in the message', async () => {
  const db = await open();
  await expect(db.put(new Uint8Array(65_536), 'v')).rejects.toMatchObject({ code: 'LSM_KEY_TOO_LARGE' });
  await expect(db.put('k', new Uint8Array(64 * 1024 * 1024 + 1))).rejects.toThrow(/67108864/);
  await expect(db.put('k', 'v', { ttlMs: -1 })).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
  await db.put('long', 'v', { ttlMs: Date.UTC(2027, 0, 5) });
  await expect(db.put('k', undefined as never)).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
  await expect(db.get(7 as never)).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
  await expect(db.put('k', 'v', { durability: 'maybe' as never })).rejects.toMatchObject({
    code: 'LSM_INVALID_ARGUMENT',
  });
  expect(() => Array.from(db.scanSync({ limit: 1.5 }))).toThrow(/limit must be/);
  await db.put(new Uint8Array(65_535).fill(1), 'longest');
  await db.flush();
  expect(text(db.getSync(new Uint8Array(65_535).fill(1)))).toBe('longest');
  await db.close();
});

test('arguments of the wrong type are rejected by name', async () => {
  const db = await open();
  const wrong: readonly (readonly [said: string, call: () => Promise<unknown>])[] = [
    // String concatenation with the time would give centuries.
    ['ttlMs', () => db.put('a', '1', { ttlMs: '5' as never })],
    ['dir', () => db.checkpoint(undefined as never)],
    ['dir', () => db.exportTables('')],
    ['paths', () => db.ingest('/a.sst' as never)],
    ['paths', () => db.ingest([undefined as never])],
    ['tableBytes', () => db.exportTables('/out', { tableBytes: 0 })],
    ['tableBytes', () => db.exportTables('/out', { tableBytes: '1000' as never })],
    ['bytesMax', () => db.exportTables('/out', { bytesMax: Number.NaN })],
    // Would read as one key that is absent.
    ['keys', () => db.getMany(new Set(['a', 'b']) as never)],
    ['operations', () => db.batch(undefined as never)],
    ['An operation', () => db.batch(new Array(1))],
    ['options', () => db.batch([], null as never)],
    ['options', () => db.put('k', 'v', null as never)],
    ['options', () => db.delete('k', 5 as never)],
    ['options', () => db.exportTables('/out', null as never)],
    ['options', () => db.ingest([], null as never)],
    ['options', async () => db.cursor(null as never)],
    ['options', async () => db.scan(null as never).next()],
  ];
  for (const [said, call] of wrong) {
    await expect(call()).rejects.toMatchObject({
      code: 'LSM_INVALID_ARGUMENT',
      message: expect.stringMatching(`${said}( of \\w+)? must`),
    });
  }
  expect(keysOf(db)).toEqual([]);
  expect(() => db.keyspace(undefined as never)).toThrow(expect.objectContaining({ code: 'LSM_UNKNOWN_KEYSPACE' }));
  await db.close();
});

test('a WriteBatch rejects strings, which would be stored as zeros', () => {
  const text = 'abc' as never;
  const batch = new WriteBatch();
  const calls = [
    () => batch.put(text, utf8('1')),
    () => batch.put(utf8('1'), text),
    () => batch.delete(text),
    () => batch.deleteRange(text, utf8('b')),
  ];
  for (const call of calls) expect(call).toThrow(expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT' }));
  expect(batch.count).toBe(0);
});

test('every kind of read reports an exception from readNowMs as a callback error', async () => {
  const cause = new Error('no time');
  const readNowMs = (): number => {
    throw cause;
  };
  const db = await open({ expiry: { readNowMs, durableNowMs: () => 0 } });
  await db.put('a', '1', { ttlMs: 1000 });
  const told = expect.objectContaining({
    code: 'LSM_INTERNAL',
    cause,
    message: expect.stringMatching(/^The expiry.readNowMs callback threw: no time$/),
  });
  expect(() => db.getSync('a')).toThrow(told);
  expect(() => db.cursor()).toThrow(told);
  await expect(db.put('a', '2', { ifAbsent: true })).rejects.toEqual(told);
  await db.close();
});

test('an expired entry does not bring back the older version it hid', async () => {
  const clock = new TestClock();
  const db = await open({ clock, autoCompact: false });
  await db.put('k', 'old');
  await db.flush();
  await db.compact();
  await db.put('k', 'new', { ttlMs: 100 });
  await db.flush();
  expect(text(db.getSync('k'))).toBe('new');
  clock.nowMs += 100;
  expect(db.getSync('k')).toBeUndefined();
  expect(keysOf(db)).toEqual([]);
  await db.flush();
  await db.compact();
  expect(db.getSync('k')).toBeUndefined();
  expect(db.stats().levels.every(({ tables }) => tables === 0)).toBe(true);
  await db.close();
});

test('a tombstone hides a key across levels and is dropped at the bottom', async () => {
  const db = await open({ autoCompact: false, levelBytesBase: 1024 });
  for (let i = 0; i < 50; i++) await db.put(`k${i}`, 'value');
  await db.compact();
  for (let i = 0; i < 50; i += 2) await db.delete(`k${i}`);
  await db.flush();
  expect(keysOf(db).length).toBe(25);
  for (let i = 1; i < 50; i += 2) await db.delete(`k${i}`);
  expect(keysOf(db)).toEqual([]);
  await db.compact();
  expect((await db.verify()).tables).toBe(0);
  await db.close();
});

test('a snapshot keeps its view through flushes and compactions until it is closed', async () => {
  const db = await open({ autoCompact: false });
  await db.put('a', '1');
  await db.put('b', '1');
  const snapshot = db.snapshot();
  await db.put('a', '2');
  await db.delete('b');
  await db.compact();
  expect(text(db.getSync('a', { snapshot }))).toBe('1');
  expect(text(await db.get('b', { snapshot }))).toBe('1');
  expect(keysOf(db, { snapshot })).toEqual(['a', 'b']);
  expect(keysOf(db)).toEqual(['a']);
  snapshot.close();
  await db.compact();
  expect((await db.verify()).entries).toBe(1);
  await db.close();
});

test('a cursor keeps its view through writes, flushes and compactions', async () => {
  const db = await open({ memtableBytes: 2048, l0Trigger: 2 });
  for (let i = 100; i < 200; i++) await db.put(`k${i}`, 'before');
  const cursor = db.cursor();
  for (let i = 100; i < 300; i++) await db.put(`k${i}`, 'after'.repeat(20));
  await db.delete('k150');
  await db.compact();
  const found = listCursor(cursor);
  expect(found.length).toBe(100);
  expect(new Set(found.map(([, value]) => Buffer.from(value, 'hex').toString()))).toEqual(new Set(['before']));
  await db.close();
});

test('a cursor moves in both directions and reverses within its range', async () => {
  const db = await open();
  for (const key of ['a', 'b', 'c', 'd', 'e']) await db.put(key, key);
  const cursor = db.cursor({ gt: 'a', lte: 'd', reverse: true });
  const at = (): string | undefined => (cursor.valid ? text(cursor.key) : undefined);
  expect(at()).toBe('d');
  cursor.next();
  cursor.next();
  expect(at()).toBe('b');
  cursor.previous();
  expect(at()).toBe('c');
  cursor.seek(utf8('bb'));
  expect(at()).toBe('b');
  cursor.next();
  expect(at()).toBeUndefined();
  cursor.last();
  expect(at()).toBe('b');
  cursor.close();
  expect(cursor.valid).toBe(false);
  await db.close();
});

test('expiringTablesOnly finds every expiring key, and skips the tables without one', async () => {
  const db = await open({ clock: new TestClock(), autoCompact: false });
  await db.put('flushed', 'v', { ttlMs: 100 });
  await db.flush();
  await db.put('permanent', 'v');
  await db.flush();
  await db.put('recent', 'v', { ttlMs: 100 });
  const cursor = db.cursor({ expiringTablesOnly: true });
  const keys = [];
  for (; cursor.valid; cursor.next()) keys.push(Buffer.from(cursor.key).toString());
  expect(keys).toEqual(['flushed', 'recent']);
  await db.close();
});

test('showExpired returns the visible version with its expiry', async () => {
  const clock = new TestClock();
  const db = await open({ clock, autoCompact: false });
  await db.put('deleted', 'v', { ttlMs: 100 });
  await db.delete('deleted');
  await db.put('flushed', 'old', { ttlMs: 100 });
  await db.flush();
  await db.put('fresh', 'v');
  await db.put('renewed', 'old', { ttlMs: 100 });
  const openedMs = clock.nowMs;
  const showing = db.cursor({ showExpired: true });
  const hiding = db.cursor();
  clock.nowMs += 200;
  await db.put('renewed', 'new', { ttlMs: 100 });
  const rest = (cursor: Cursor): (string | number | undefined)[][] => {
    const found: (string | number | undefined)[][] = [];
    for (; cursor.valid; cursor.next()) found.push([text(cursor.key), text(cursor.value), cursor.expiresAtMs]);
    return found;
  };
  const all = [
    ['flushed', 'old', openedMs + 100],
    ['fresh', 'v', 0],
    ['renewed', 'old', openedMs + 100],
  ];
  expect(rest(showing)).toEqual(all);
  showing.first();
  showing.seek(utf8('g'));
  expect(text(showing.key)).toBe('renewed');
  const back = db.cursor({ showExpired: true, reverse: true });
  expect(rest(back)).toEqual([['renewed', 'new', openedMs + 300], ...all.slice(0, 2).reverse()]);
  hiding.first();
  expect(rest(hiding)).toEqual([['fresh', 'v', 0]]);
  for (const cursor of [showing, hiding, back]) cursor.close();
  await db.close();
});

test('the end of a seek applies until the next positioning', async () => {
  const db = await open();
  for (const key of ['a', 'b', 'c']) await db.put(key, key);
  await db.flush();
  for (const key of ['d', 'e']) await db.put(key, key);
  for (const reverse of [false, true]) {
    const cursor = db.cursor({ reverse, gte: 'a', lt: 'e' });
    const shown = (): string => {
      let keys = '';
      for (; cursor.valid; cursor.next()) keys += text(cursor.key);
      return keys;
    };
    cursor.seek(utf8('b'), utf8('d'));
    expect(shown()).toBe(reverse ? '' : 'bc');
    cursor.seek(utf8('d'), utf8('b'));
    expect(shown()).toBe(reverse ? 'dc' : '');
    cursor.seek(utf8('b'), utf8('b'));
    expect(cursor.valid).toBe(false);
    cursor.seek(utf8('c'), utf8(reverse ? 'A' : 'z'));
    cursor.previous();
    expect(shown()).toBe(reverse ? 'dcba' : 'bcd');
    cursor.seek(utf8('c'), utf8('c'));
    cursor.first();
    expect(shown()).toBe(reverse ? 'dcba' : 'abcd');
    cursor.close();
  }
  await db.close();
});

test('an unpositioned cursor is invalid until it moves', async () => {
  const db = await open({ blockCacheBytes: 0 });
  for (const key of ['a', 'b', 'c']) await db.put(key, key);
  await db.flush();
  for (const reverse of [false, true]) {
    const cursor = db.cursor({ reverse, unpositioned: true });
    expect([cursor.valid, cursor.value.length]).toEqual([false, 0]);
    cursor.next();
    cursor.previous();
    expect(cursor.valid).toBe(false);
    cursor.seek(utf8('b'));
    expect(text(cursor.value)).toBe('b');
    cursor.next();
    expect(text(cursor.key)).toBe(reverse ? 'a' : 'c');
    cursor.close();
  }
  await db.close();
});

test('a bounded cursor reads only the tables that overlap its range', async () => {
  const fs = new MemoryFileSystem();
  const db = await open({ fs, blockCacheBytes: 0, autoCompact: false, tableBytes: 1024, levelBytesBase: 1024 });
  const key = (i: number): string => `k${String(i).padStart(3, '0')}`;
  // Two tables that overlap: compaction cannot just move them.
  for (const odd of [0, 1]) {
    for (let i = odd; i < 200; i += 2) await db.put(key(i), 'v'.repeat(50));
    await db.flush();
  }
  await db.compact();
  for (const i of [20, 100, 180]) {
    await db.put(key(i), 'new');
    await db.flush();
  }
  const { levels } = db.stats();
  expect(levels[0]!.tables).toBe(3);
  expect(levels[6]!.tables).toBeGreaterThan(5);
  for (let from = 0; from < 200; from += 7) {
    for (const width of [0, 1, 13, 120]) {
      const expected = Array.from({ length: Math.min(200, from + width) - from }, (_, i) => key(from + i));
      expect(keysOf(db, { gte: key(from), lt: key(from + width) })).toEqual(expected);
      expect(keysOf(db, { gte: key(from), lt: key(from + width), reverse: true })).toEqual(expected.reverse());
    }
  }
  const reads = (options: object): number => {
    const before = fs.stats().operations.read;
    db.cursor(options).close();
    return fs.stats().operations.read - before;
  };
  expect(reads({ unpositioned: true })).toBe(0);
  expect(reads({ gte: key(40), lt: key(42) })).toBe(1);
  expect(reads({})).toBe(4);
  expect(reads({ gt: 'x' })).toBe(0);
  await db.close();
});

test('marks are stored with each flush, even an empty one, and the newest per ID wins', async () => {
  const fs = new MemoryFileSystem();
  const marks = new Map([[1, '']]);
  const durable: number[] = [];
  const options: LsmOptions = {
    dir: '/db',
    fs,
    wal: false,
    collectMarks: () => [...marks].map(([id, mark]) => [id, utf8(mark)] as const),
    onDurable: (number) => durable.push(number),
  };
  let db = await Lsm.open(options);
  db.apply(new WriteBatch().put(utf8('k'), utf8('v')));
  marks.set(1, 'one');
  marks.set(2, 'two');
  expect(db.sealSequence).toBe(1);
  await db.flush();
  expect(db.sealSequence).toBe(2);
  marks.delete(1);
  marks.set(2, 'later');
  await db.flush();
  expect(durable).toEqual([1, 2]);
  await db.close();
  db = await Lsm.open(options);
  expect([...db.durableMarks()].map(([id, mark]) => [id, text(mark)])).toEqual([
    [1, 'one'],
    [2, 'later'],
  ]);
  expect(text(db.getEntry(utf8('k'))?.value)).toBe('v');
  await db.close();
});

test('expiry uses the injected clocks: per key for reads, per prefix for compaction', async () => {
  const nowMs = new Float64Array([0, 500]);
  const expiry = {
    readNowMs: (key: Uint8Array) => nowMs[key[1]!]!,
    durableNowMs: () => ({ prefixBytes: 2 as const, nowMs }),
  };
  const db = await open({ wal: false, expiry });
  const batch = new WriteBatch();
  for (const group of [0, 1, 2]) batch.put(new Uint8Array([0, group, 7]), utf8('v'), 400);
  db.apply(batch);
  await db.compact();
  expect((await db.verify()).entries).toBe(2);
  expect(db.getEntry(new Uint8Array([0, 0, 7]))?.expiresAtMs).toBe(400);
  nowMs[0] = 400;
  expect(db.getEntry(new Uint8Array([0, 0, 7]))).toBeUndefined();
  await db.close();
});

test('a flush does not wait for a long compaction', async () => {
  const fs = new MemoryFileSystem();
  const inline = inlineExecutor(fs);
  let releaseResources = (): void => {};
  const held = new Promise<void>((resolve) => {
    releaseResources = resolve;
  });
  const started: Task['kind'][] = [];
  const executor = {
    ...inline,
    run: async (task: Task) => {
      started.push(task.kind);
      if (task.kind === 'compact') await held;
      return inline.run(task);
    },
  };
  const db = await Lsm.open({ dir: '/db', fs, executor, l0Trigger: 1, l0Stop: 100 });
  await db.put('a', '1');
  await db.flush();
  await db.put('a', '2');
  await db.flush();
  await db.put('a', '3');
  await db.flush();
  expect(started).toContain('compact');
  expect(db.stats().flushes).toBe(3);
  releaseResources();
  await db.compact();
  expect(text(db.getSync('a'))).toBe('3');
  await db.close();
});

test('close settles writes in flight, is idempotent and rejects later calls', async () => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: '/db', fs });
  const writes = Array.from({ length: 100 }, (_, i) => db.put(`k${i}`, 'v'));
  const cursor = db.cursor();
  await Promise.all([db.close(), db.close()]);
  await Promise.all(writes);
  expect(cursor.valid).toBe(false);
  expect(() => db.getSync('k1')).toThrow(expect.objectContaining({ code: 'LSM_CLOSED' }));
  await expect(db.put('k', 'v')).rejects.toMatchObject({ code: 'LSM_CLOSED' });
  await expect(db.whenWritable()).rejects.toMatchObject({ code: 'LSM_CLOSED' });
  await using again = await Lsm.open({ dir: '/db', fs });
  expect(keysOf(again).length).toBe(100);
});

test('close aborts a running verify, which does not touch a database that replaces it', async () => {
  const fs = new MemoryFileSystem();
  let gate: Promise<void> | undefined;
  /** Table reads wait while this gate is set. */
  const gated = new Proxy(fs, {
    get: (_, name: keyof MemoryFileSystem) => {
      if (name !== 'open') return (fs[name] as (() => void) | undefined)?.bind(fs);
      return async (...call: Parameters<MemoryFileSystem['open']>) => {
        const file = await fs.open(...call);
        const read = file.read.bind(file);
        return Object.assign(file, {
          read: async (...args: Parameters<typeof read>) => {
            await gate;
            return read(...args);
          },
        });
      };
    },
  });
  const db = await open({ fs: gated, wal: false, autoCompact: false });
  for (const value of ['1', '2']) {
    await db.put('a', value);
    await db.flush();
  }
  let release = (): void => {};
  gate = new Promise((resolve) => (release = resolve));
  const verified = db.verify().catch(({ code }) => code);
  await new Promise(setImmediate);
  gate = undefined;
  await db.compact();
  const closed = db.close();
  await new Promise(setImmediate);
  release();
  await closed;
  expect(await verified).toBe('LSM_CLOSED');
  // Another database, as from a backup, with tables of the same names.
  for (const name of await fs.readdir('/db')) await fs.unlink(`/db/${name}`);
  const other = await open({ fs, wal: false });
  await other.put('b', '1');
  await other.flush();
  await other.close();
  const again = await open({ fs, wal: false });
  expect(keysOf(again)).toEqual(['b']);
  await again.close();
});

test('metrics and events report flushes, compactions and stalls', async () => {
  const meter = new RecordingMeter();
  const db = await open({ meter, memtableBytes: 2048, memtablesMax: 2, l0Trigger: 2, l0Stop: 2 });
  for (let i = 0; i < 300; i++) await db.put(`k${i}`, 'v'.repeat(50));
  await db.compact();
  const stats = db.stats();
  expect(stats.flushes).toBeGreaterThan(3);
  expect(stats.compactions).toBeGreaterThan(0);
  expect(stats.stalls).toBeGreaterThan(0);
  expect(stats.writeAmplification).toBeGreaterThan(1);
  expect(meter.value('lsm_flushed_bytes_total')).toBe(stats.flushedBytes);
  expect(meter.value('lsm_stalls_total')).toBe(stats.stalls);
  expect(meter.value('lsm_sstables', { level: '6' })).toBe(stats.levels[6]!.tables);
  const types = new Set(meter.events.map(({ type }) => type));
  for (const type of ['lsm.flushed', 'lsm.compacted', 'lsm.stalled', 'lsm.stall_ended'] as const) {
    expect(types).toContain(type);
  }
  await db.close();
});

test.each([10, 3000, 20_000, 100_000])(
  'transferring a value of %i bytes does not detach other values',
  async (size) => {
    const db = await open();
    const values = ['a', 'b'].map((letter) => letter.repeat(size));
    await db.put('a', values[0]!);
    await db.put('b', values[1]!);
    for (const where of ['memtable', 'table', 'cache'] as const) {
      if (where === 'table') await db.compact();
      const [one, other] = [db.getSync('a')!, db.getSync('b')!];
      try {
        structuredClone(one, { transfer: [one.buffer as ArrayBuffer] });
      } catch (error) {
        expect(error).toMatchObject({ name: 'DataCloneError' });
      }
      expect([other, db.getSync('a')!, db.getSync('b')!].map(text)).toEqual([values[1], ...values]);
    }
    await db.close();
  },
);

test('a closed snapshot, or one of another database, is rejected', async () => {
  const fs = new MemoryFileSystem();
  const [db, other] = [await Lsm.open({ dir: '/one', fs }), await Lsm.open({ dir: '/two', fs })];
  await db.put('a', '1');
  const snapshot = db.snapshot();
  snapshot.close();
  const refused = expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT' });
  for (const bad of [snapshot, other.snapshot(), { ...snapshot }]) {
    expect(() => db.getSync('a', { snapshot: bad })).toThrow(refused);
    expect(() => db.cursor({ snapshot: bad })).toThrow(refused);
    await expect(db.getMany(['a'], { snapshot: bad })).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
    await expect(db.exportTables('/out', { snapshot: bad })).rejects.toMatchObject({ code: 'LSM_INVALID_ARGUMENT' });
  }
  await Promise.all([db.close(), other.close()]);
});

/** Each clock read advances a millisecond, so that long reads yield early. Counts the yields. */
class BusyClock extends TestClock {
  turns = 0;
  #ms = 0;
  override monotonic = (): number => this.#ms++;
  override nextTurn = (callback: () => void): ReturnType<TestClock['nextTurn']> => {
    this.turns++;
    return systemClock.nextTurn(callback);
  };
}

const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${String(i).padStart(6, '0')}`);

test('a read continues at its snapshot if that is closed meanwhile', async () => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: '/db', fs, clock: new BusyClock(), wal: false });
  const keys = numbered(200);
  const write = (value: string): void => {
    const batch = new WriteBatch();
    for (const key of keys) batch.put(utf8(key), utf8(value));
    db.apply(batch);
  };
  write('old');
  const [one, other] = [db.snapshot(), db.snapshot()];
  write('new');
  const reading = db.getMany(keys, { snapshot: one });
  const exporting = db.exportTables('/tables', { snapshot: other });
  one.close();
  other.close();
  write('newest');
  const old = keys.map(() => 'old');
  expect((await reading).map(text)).toEqual(old);
  const { tables } = await exporting;
  const copy = await Lsm.open({ dir: '/copy', fs });
  await copy.ingest(tables.map(({ path }) => path));
  expect(Array.from(copy.scanSync(), ([, value]) => text(value))).toEqual(old);
  expect(db.stats().snapshots).toBe(0);
  await Promise.all([db.close(), copy.close()]);
});

test('a scan interrupted by close fails instead of ending early', async () => {
  for (const way of ['scan', 'scanSync'] as const) {
    const db = await open();
    for (const key of numbered(20)) await db.put(key, 'v');
    const found: unknown[] = [];
    const all = async (): Promise<void> => {
      for await (const [key] of db[way]()) {
        found.push(key);
        if (found.length === 5) await db.close();
      }
    };
    await expect(all()).rejects.toMatchObject({ code: 'LSM_CLOSED' });
    expect(found.length).toBe(5);
  }
});

test.each([false, true])('a scan yields while it skips deleted entries; reverse: %s', async (reverse) => {
  const clock = new BusyClock();
  const db = await open({ clock });
  const keys = numbered(20_000);
  await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v' })));
  await db.batch(keys.slice(1, -1).map((key) => ({ type: 'delete', key })));
  clock.turns = 0;
  const found: (string | undefined)[] = [];
  for await (const [key] of db.scan({ reverse })) found.push(text(key));
  expect(clock.turns).toBeGreaterThan(5);
  const ends = [keys[0], keys.at(-1)];
  expect(found).toEqual(reverse ? ends.reverse() : ends);
  await db.close();
});

test('seek encodes strings as UTF-8 and rejects invalid keys', async () => {
  const db = await open();
  for (const key of ['a', 'b', 'ç', 'd']) await db.put(key, 'v');
  const cursor = db.cursor();
  cursor.seek('b');
  expect(text(cursor.key)).toBe('b');
  cursor.seek('e', 'ç');
  expect(cursor.valid).toBe(false);
  cursor.seek('e');
  expect(text(cursor.key)).toBe('ç');
  const refused = expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT' });
  expect(() => cursor.seek(7 as never)).toThrow(refused);
  expect(() => cursor.seek('a', null as never)).toThrow(refused);
  await db.close();
});

test('a cursor with stepsMax reaches the same entries as one without', async () => {
  const rng = new Rng(11);
  const keyOf = (i: number): string => String(i).padStart(3, '0');
  for (let round = 0; round < 10; round++) {
    const db = await Lsm.open({
      dir: '/db',
      fs: new MemoryFileSystem(),
      memtableBytes: 4096,
      autoCompact: round % 2 === 0,
    });
    const snapshot = db.snapshot();
    for (let i = 0; i < 400; i++) {
      const key = keyOf(rng.int(120));
      if (rng.int(2) === 0) await db.put(key, `${i}`);
      else if (rng.int(20) > 0) await db.delete(key);
      else await db.deleteRange({ gte: key, lt: keyOf(rng.int(120)) });
    }
    for (const reverse of [false, true]) {
      const [whole, stopping] = [db.cursor({ reverse }), db.cursor({ reverse, stepsMax: rng.range(1, 4) })];
      const cursors = [whole, stopping];
      for (let i = 0; i < 200; i++) {
        while (stopping.isUnderWay) stopping.resume();
        const [expected, found] = cursors.map((cursor) => (cursor.valid ? [text(cursor.key), text(cursor.value)] : []));
        expect(found).toEqual(expected);
        const move = rng.int(10);
        const [key, end] = [keyOf(rng.int(125)), keyOf(rng.int(125))];
        for (const cursor of cursors) {
          if (move < 5) cursor.next();
          else if (move < 7) cursor.previous();
          else if (move === 7) cursor.seek(key);
          else if (move === 8) cursor.seek(key, end);
          else cursor.last();
        }
      }
    }
    for (const stepsMax of [0, -1, 0.5, Number.NaN]) {
      expect(() => db.cursor({ stepsMax })).toThrow(expect.objectContaining({ code: 'LSM_INVALID_ARGUMENT' }));
    }
    snapshot.close();
    await db.close();
  }
});

test('an interrupted move reports the last key that it has passed, and never passes a live one', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), memtableBytes: 4096, autoCompact: false });
  const keys = Array.from({ length: 60 }, (_, i) => `${String(i).padStart(2, '0')}${'x'.repeat(rng.int(100))}`);
  for (let i = 0; i < 600; i++) await (rng.chance(0.2) ? db.put(rng.pick(keys), 'v') : db.delete(rng.pick(keys)));
  for (const reverse of [false, true]) {
    const cursor = db.cursor({ reverse, stepsMax: 1 });
    const reported: string[] = [];
    const shown: string[] = [];
    while (cursor.valid || cursor.isUnderWay) {
      const key = cursor.valid ? cursor.key : cursor.passedKey;
      if (key !== undefined && text(key) !== reported.at(-1)) reported.push(text(key)!);
      if (cursor.valid) {
        expect(cursor.passedKey).toBeUndefined();
        shown.push(text(cursor.key)!);
        cursor.next();
      } else {
        // A live key is shown before it counts as passed.
        if (key !== undefined && db.getSync(key) !== undefined) expect(shown, `seed ${seed}`).toContain(text(key));
        cursor.resume();
      }
    }
    cursor.close();
    expect(reported, `seed ${seed}`).toEqual(
      (reverse ? [...keys].reverse() : keys).filter((key) => reported.includes(key)),
    );
    expect(reported.length).toBeGreaterThan(shown.length);
  }
  await db.close();
});
