// Ingestion and export: visibility, invalid input and cleanup after failures.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { SSTableWriter } from 'nori-sstable';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Lsm, type LsmError, type LsmOptions, type Snapshot, WriteBatch } from '../../src/index.js';
import { sortLevel } from '../../src/manifest/version.js';
import type { Table } from '../../src/table/table.js';
import { entriesOf } from '../faults-support.js';
import { text, utf8 } from '../support.js';

const DIR = '/data/db';

const open = (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}): Promise<Lsm> =>
  Lsm.open({ dir: DIR, fs, memtableBytes: 64 * 1024, ...options });

/** A file system with a folder for tables. */
const prepared = async (): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/tables');
  return fs;
};

let numbers = 0;
/** Writes a table; a value of undefined is a tombstone. */
const table = (fs: MemoryFileSystem, entries: Readonly<Record<string, string | undefined>>): string => {
  const path = `/tables/${numbers++}.sst`;
  const writer = SSTableWriter.createSync({ fs, path });
  for (const [key, value] of Object.entries(entries).sort(([a], [b]) => (a < b ? -1 : 1))) {
    writer.add(utf8(key), 3, value === undefined ? 2 : 1, 0, utf8(value ?? ''));
  }
  writer.finishSync();
  return path;
};

const levelsOf = (db: Lsm): number[] => db.stats().levels.map(({ tables }) => tables);
const refusal = (promise: Promise<unknown>): Promise<LsmError> =>
  promise.then(
    () => expect.unreachable('was not refused'),
    (error: LsmError) => error,
  );

test('ingested entries are newer than earlier writes and older than later ones', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('a', 'old');
  await db.put('b', 'old');
  await db.put('x', 'old');
  const before = db.snapshot();
  const cursor = db.cursor();
  const report = await db.ingest([table(fs, { a: 'new', b: undefined, c: 'new' })]);
  expect(report).toMatchObject({ tables: 1, entries: 3 });
  expect(entriesOf(db)).toEqual({ a: 'new', c: 'new', x: 'old' });
  const after = db.snapshot();
  await db.put('c', 'newer');
  expect(entriesOf(db)).toEqual({ a: 'new', c: 'newer', x: 'old' });
  expect(Array.from(db.scanSync({ snapshot: before }), ([key]) => text(key))).toEqual(['a', 'b', 'x']);
  expect(text(db.getSync('c', { snapshot: after }))).toBe('new');
  expect(db.getSync('c', { snapshot: before })).toBeUndefined();
  expect(text(db.getSync('a', { snapshot: before }))).toBe('old');
  const seen: string[] = [];
  for (; cursor.valid; cursor.next()) seen.push(`${text(cursor.key)} ${text(cursor.value)}`);
  expect(seen).toEqual(['a old', 'b old', 'x old']);
  cursor.close();
  for (const snapshot of [before, after]) snapshot.close();
  await db.compact();
  expect(entriesOf(db)).toEqual({ a: 'new', c: 'newer', x: 'old' });
  await db.close();
  const again = await open(fs);
  expect(entriesOf(again)).toEqual({ a: 'new', c: 'newer', x: 'old' });
  expect((await again.verify()).problems).toEqual([]);
  await again.close();
});

test('each table goes to the deepest possible level, or to the requested one', async () => {
  const fs = await prepared();
  const db = await open(fs, { autoCompact: false });
  const first = await db.ingest([table(fs, { a: '1', c: '1' }), table(fs, { m: '1', o: '1' })]);
  expect(first.levels).toEqual([0, 0, 0, 0, 0, 0, 2]);
  // Between the two, and above the first one.
  await db.ingest([table(fs, { e: '1' })]);
  await db.ingest([table(fs, { b: '2' })]);
  expect(levelsOf(db)).toEqual([0, 0, 0, 0, 0, 1, 3]);
  const error = await refusal(db.ingest([table(fs, { a: '3' })], { level: 6 }));
  expect(error.code).toBe('LSM_TABLES_OVERLAP');
  await db.ingest([table(fs, { a: '3' })], { level: 3 });
  expect(levelsOf(db)).toEqual([0, 0, 0, 1, 0, 1, 3]);
  // An overlapping memtable is flushed first.
  await db.put('m', '4');
  await db.ingest([table(fs, { m: '5' })]);
  expect(levelsOf(db)).toEqual([2, 0, 0, 1, 0, 1, 3]);
  expect(entriesOf(db)).toEqual({ a: '3', b: '2', c: '1', e: '1', m: '5', o: '1' });
  await db.compact();
  expect(entriesOf(db)).toEqual({ a: '3', b: '2', c: '1', e: '1', m: '5', o: '1' });
  await db.close();
});

test('replacing a range with marks is atomic across a crash (rule 3)', async () => {
  const fs = await prepared();
  const options = { wal: false, collectMarks: () => [[1, utf8('old')]] as [number, Uint8Array][] };
  const db = await open(fs, options);
  db.apply(new WriteBatch().put(utf8('g1:a'), utf8('1')).put(utf8('g1:b'), utf8('1')).put(utf8('g2:a'), utf8('1')));
  await db.flush();
  db.apply(new WriteBatch().put(utf8('g1:c'), utf8('1')));
  const path = table(fs, { 'g1:b': '2', 'g1:d': '2' });
  const states = new Set<string>();
  const crashes: MemoryFileSystem[] = [];
  fs.onOperation = () => void crashes.push(fs.crash({ next: () => 0.5 }));
  await db.ingest([path], { replace: { prefix: 'g1:' }, marks: [[1, utf8('new')]] });
  fs.onOperation = undefined;
  expect(entriesOf(db)).toEqual({ 'g1:b': '2', 'g1:d': '2', 'g2:a': '1' });
  crashes.push(fs.crash({ next: () => 0 }));
  for (const left of crashes) {
    const after = await open(left, options);
    states.add(`${text(after.durableMarks().get(1))} ${JSON.stringify(entriesOf(after))}`);
    await after.close();
  }
  expect([...states]).toEqual([
    'old {"g1:a":"1","g1:b":"1","g2:a":"1"}',
    'old {"g1:a":"1","g1:b":"1","g1:c":"1","g2:a":"1"}',
    'new {"g1:b":"2","g1:d":"2","g2:a":"1"}',
  ]);
  await db.compact();
  expect(db.stats().rangeTombstones).toBe(0);
  await db.close();
});

test('concurrent writes are ordered after the ingestion, and apply must wait for it', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('k', '0');
  const done = db.ingest([table(fs, { k: 'ingested' })]);
  // This call came later, so it wins.
  await new Promise((resolve) => setImmediate(resolve));
  await Promise.all([done, ...Array.from({ length: 20 }, (_, i) => db.put(`n${i}`, '1', { durability: 'none' }))]);
  expect(text(db.getSync('k'))).toBe('ingested');
  expect(Object.keys(entriesOf(db)).length).toBe(21);
  await db.close();

  const other = await Lsm.open({ dir: '/data/other', fs, wal: false });
  const busy: string[] = [];
  fs.onOperation = () => {
    try {
      other.apply(new WriteBatch().put(utf8('a'), utf8('1')));
    } catch (error) {
      busy.push((error as LsmError).code);
      expect(other.stalled).toBe(true);
    }
  };
  await other.ingest([table(fs, { k: 'ingested' })]);
  fs.onOperation = undefined;
  expect(new Set(busy)).toEqual(new Set(['LSM_BUSY']));
  expect(other.stalled).toBe(false);
  await other.put('b', '1');
  expect(entriesOf(other)).toEqual({ a: '1', b: '1', k: 'ingested' });
  await other.close();
});

test('invalid tables are rejected by name and change nothing', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('a', '1');
  await db.flush();
  const names = async (): Promise<string[]> => (await fs.readdir(DIR)).sort();
  const before = await names();
  const foreign = '/tables/foreign';
  const file = await fs.open(foreign, 'create');
  await file.write([new Uint8Array(5000)], 0);
  await file.close();
  const versions = '/tables/versions';
  const writer = SSTableWriter.createSync({ fs, path: versions });
  writer.add(utf8('k'), 2, 1, 0, utf8('2'));
  writer.add(utf8('k'), 1, 1, 0, utf8('1'));
  writer.finishSync();
  const damaged = table(fs, { d: 'x'.repeat(3000) });
  const hurt = await fs.open(damaged, 'write');
  await hurt.write([new Uint8Array(4)], 100);
  await hurt.close();
  const good = table(fs, { g: '1', i: '1' });
  const codes = [
    await refusal(db.ingest([foreign])),
    await refusal(db.ingest([versions])),
    await refusal(db.ingest(['/tables/nothing'])),
    await refusal(db.ingest([good, damaged], { verify: true })),
    await refusal(db.ingest([good, table(fs, { h: '1' })])),
    await refusal(db.ingest([good], { level: 9 })),
    await refusal(db.ingest([good], { marks: [[1, utf8('m')]] })),
  ].map(({ code }) => code);
  expect(codes).toEqual([
    'LSM_INVALID_TABLE',
    'LSM_INVALID_TABLE',
    'LSM_NOT_FOUND',
    'LSM_CORRUPT_TABLE',
    'LSM_TABLES_OVERLAP',
    'LSM_INVALID_ARGUMENT',
    'LSM_INVALID_ARGUMENT',
  ]);
  expect(await names()).toEqual(before);
  expect(entriesOf(db)).toEqual({ a: '1' });
  // An empty table is skipped.
  expect(await db.ingest([table(fs, {})])).toMatchObject({ tables: 0, entries: 0 });
  await db.ingest([good]);
  expect(entriesOf(db)).toEqual({ a: '1', g: '1', i: '1' });
  await db.close();
  expect((await refusal(db.ingest([good]))).code).toBe('LSM_CLOSED');
});

test('ingestion is atomic and can be retried, whichever file operation fails', async () => {
  for (let after = 0; ; after++) {
    const fs = await prepared();
    const db = await open(fs);
    await db.put('a', '1');
    const path = table(fs, { a: '2', b: '2' });
    const fault = fs.inject({
      on: ['create', 'write', 'datasync', 'link', 'sync-dir', 'rename'],
      after,
      code: 'IO_NO_SPACE',
    });
    const outcome = await db.ingest([path]).then(
      () => 'in',
      (error: LsmError) => error.code,
    );
    const isDone = fault.hits === 0;
    fault.remove();
    expect(['in', 'LSM_NO_SPACE', 'LSM_LOG_FAILED']).toContain(outcome);
    expect(entriesOf(db)).toEqual(outcome === 'in' ? { a: '2', b: '2' } : { a: '1' });
    await db.close();
    const again = await open(fs.crash({ next: () => 0 }));
    expect(entriesOf(again)).toEqual(outcome === 'in' ? { a: '2', b: '2' } : { a: '1' });
    expect((await again.verify()).problems).toEqual([]);
    await again.close();
    if (isDone) break;
  }
});

test('a worker exports a range at a snapshot, and another database ingests it', {
  timeout: 30_000,
}, async () => {
  const root = await mkdtemp(join(tmpdir(), 'nori-export-'));
  try {
    const db = await Lsm.open({ dir: join(root, 'db'), durability: 'os' });
    const key = (i: number): string => `key${String(i).padStart(5, '0')}`;
    const puts = (from: number, to: number, value: string) =>
      Array.from({ length: to - from }, (_, i) => ({ type: 'put', key: key(from + i), value }) as const);
    await db.batch(puts(0, 20_000, 'v'.repeat(100)));
    await db.deleteRange({ gte: key(5000), lt: key(6000) });
    await db.delete(key(1));
    const snapshot = db.snapshot();
    await db.batch(puts(4000, 7000, 'later'));
    const report = await db.exportTables(join(root, 'out'), { lt: key(10_000), snapshot, tableBytes: 200_000 });
    snapshot.close();
    expect(report.entries).toBe(8999);
    expect(report.tables.length).toBeGreaterThan(3);
    expect((await refusal(db.exportTables(join(root, 'out')))).code).toBe('LSM_EXISTS');
    const other = await Lsm.open({ dir: join(root, 'other') });
    await other.put(key(3), 'hidden');
    await other.ingest(
      report.tables.map(({ path }) => path),
      { verify: true },
    );
    await rm(join(root, 'out'), { recursive: true });
    const found = Array.from(other.scanSync());
    expect(found.length).toBe(8999);
    expect(found.every(([, value]) => value.length === 100)).toBe(true);
    await other.compact();
    expect(Array.from(other.scanSync()).length).toBe(8999);
    await Promise.all([db.close(), other.close()]);
  } finally {
    await rm(root, { recursive: true, force: true });
  }
});

test('an export in parts uses one snapshot and does not flush for each part', async () => {
  const db = await open(await prepared(), { memtableBytes: 2 ** 20 });
  const key = (i: number): string => `key${String(i).padStart(4, '0')}`;
  for (let i = 0; i < 1000; i++) await db.put(key(i), `${i}`.repeat(10), { durability: 'none' });
  const snapshot = db.snapshot();
  const keys: string[] = [];
  let next: Uint8Array | undefined;
  for (let part = 0; part === 0 || next !== undefined; part++) {
    const bounds = { prefix: 'key', gte: next, lt: key(900) };
    const report = await db.exportTables(`/part${part}`, { ...bounds, snapshot, tableBytes: 2000, bytesMax: 4000 });
    expect(report.tables.length).toBeLessThanOrEqual(3);
    for (const { smallestKey } of report.tables) keys.push(new TextDecoder().decode(smallestKey));
    next = report.next;
    await db.put(`key0500-${part}`, 'later', { durability: 'none' });
  }
  snapshot.close();
  expect(keys.length).toBeGreaterThan(6);
  expect(keys).toEqual([...keys].sort());
  expect(keys.some((each) => each.includes('-'))).toBe(false);
  expect(db.stats().flushes).toBe(1);
  await db.close();
});

test('approximateSize estimates the size of a range on disk', async () => {
  const db = await open(await prepared(), { memtableBytes: 2 ** 20 });
  const rng = new Rng(1);
  for (const prefix of ['a', 'b', 'c']) {
    const size = prefix === 'b' ? 300 : 100;
    for (let i = 100; i < 300; i++) await db.put(`${prefix}${i}`, rng.bytes(size), { durability: 'none' });
  }
  expect(db.approximateSize()).toBe(0);
  await db.flush();
  const [a, b, all] = [db.approximateSize({ prefix: 'a' }), db.approximateSize({ prefix: 'b' }), db.approximateSize()];
  expect(b / a).toBeGreaterThan(2);
  expect(b / all).toBeGreaterThan(0.4);
  expect(b / all).toBeLessThan(0.8);
  expect(db.approximateSize({ gte: 'x' })).toBe(0);
  await db.close();
});

const settled = async (): Promise<void> => {
  for (let i = 0; i < 300; i++) await new Promise((resolve) => setImmediate(resolve));
};

test('keys deleted after an ingestion stay deleted', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('x', '1');
  await db.ingest([table(fs, { b: 'stale' })], { level: 0 });
  await db.delete('b');
  for (let i = 0; i < 100; i++) await db.put(`r${i}`, 'v'.repeat(100), { durability: 'none' });
  await db.flush();
  await db.deleteRange({ prefix: 'r' });
  await db.flush();
  await settled();
  expect(entriesOf(db)).toEqual({ x: '1' });
  await db.compact();
  expect(entriesOf(db)).toEqual({ x: '1' });
  await db.close();
});

test('an empty range replaces nothing, and a range without bounds is rejected', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('a', '1');
  await db.ingest([], { replace: { lt: '' } });
  await db.ingest([], { replace: { gte: 'b', lt: 'a' } });
  expect((await refusal(db.ingest([], { replace: {} }))).code).toBe('LSM_INVALID_ARGUMENT');
  expect(entriesOf(db)).toEqual({ a: '1' });
  await db.close();
});

test('several ranges are replaced together, also after a crash', async () => {
  const fs = await prepared();
  const db = await open(fs);
  for (const key of ['a1', 'b1', 'c1']) await db.put(key, 'old');
  await db.ingest([table(fs, { c2: 'new' })], { replace: [{ prefix: 'a' }, { lt: '' }, { prefix: 'c' }] });
  const left = await open(fs.crash({ next: () => 0 }));
  for (const each of [db, left]) {
    expect(entriesOf(each)).toEqual({ b1: 'old', c2: 'new' });
    await each.compact();
    expect([entriesOf(each), each.stats().rangeTombstones]).toEqual([{ b1: 'old', c2: 'new' }, 0]);
    await each.close();
  }
});

test('ingesting with marks first flushes all applied writes', async () => {
  const fs = await prepared();
  const options = { wal: false };
  const db = await open(fs, options);
  db.apply(new WriteBatch().put(utf8('z'), utf8('applied')));
  await db.ingest([table(fs, { a: '1' })], { marks: [[1, utf8('after z and the table')]] });
  const left = await open(fs.crash({ next: () => 0 }), options);
  expect([text(left.durableMarks().get(1)), entriesOf(left)]).toEqual([
    'after z and the table',
    { a: '1', z: 'applied' },
  ]);
  await Promise.all([db.close(), left.close()]);
});

test('invalid marks are rejected, and the database can be reopened', async () => {
  const fs = await prepared();
  const db = await open(fs, { wal: false });
  const mark = utf8('mark');
  const wrong = [-1, 1.5, Number.NaN, 2 ** 53, '1'].map((id) => [id, mark]);
  for (const each of [...wrong, [1, 'text'], [1]]) {
    expect((await refusal(db.ingest([], { marks: [each as never] }))).code).toBe('LSM_INVALID_ARGUMENT');
  }
  await db.ingest([], { marks: [[Number.MAX_SAFE_INTEGER, mark]] });
  await db.close();
  const again = await open(fs, { wal: false });
  expect([...again.durableMarks()]).toEqual([[Number.MAX_SAFE_INTEGER, mark]]);
  await again.close();
});

test('a snapshot that is opened while a range is being replaced keeps its view', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('a', 'old');
  await db.compact();
  let snapshot: Snapshot | undefined;
  fs.onOperation = ({ path, kind }) => {
    if (kind === 'write' && path.includes('MANIFEST')) snapshot ??= db.snapshot();
  };
  await db.ingest([table(fs, { a: 'new' })], { replace: { gte: new Uint8Array(0) } });
  fs.onOperation = undefined;
  await settled();
  expect([text(db.getSync('a', { snapshot: snapshot! })), text(db.getSync('a'))]).toEqual(['old', 'new']);
  snapshot!.close();
  await db.compact();
  expect([entriesOf(db), db.stats().rangeTombstones]).toEqual([{ a: 'new' }, 0]);
  await db.close();
});

test('ingestion fails on a full disk and succeeds later', async () => {
  const fs = await prepared();
  const db = await open(fs);
  const full = fs.inject({
    on: ['write', 'create'],
    path: 'MANIFEST',
    code: 'IO_NO_SPACE',
    times: Number.POSITIVE_INFINITY,
  });
  const path = table(fs, { a: '1' });
  expect((await refusal(db.ingest([path]))).code).toBe('LSM_NO_SPACE');
  expect((await refusal(db.openKeyspace('k'))).code).toBe('LSM_NO_SPACE');
  full.remove();
  expect([entriesOf(db), db.keyspaces()]).toEqual([{}, []]);
  await db.put('b', '1');
  await db.ingest([path]);
  await db.openKeyspace('k');
  await db.close();
  const again = await open(fs.crash({ next: () => 0 }));
  expect([entriesOf(again), again.keyspaces()]).toEqual([{ a: '1', b: '1' }, ['k']]);
  await again.close();
});

test('an export that fails at its last step leaves nothing', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('a', '1');
  await db.flush();
  const fault = fs.inject({ on: 'sync-dir', path: '/out', code: 'IO_FAILED' });
  expect((await refusal(db.exportTables('/out'))).code).toBe('LSM_IO_FAILED');
  fault.remove();
  expect(await fs.readdir('/out')).toEqual([]);
  await db.close();
});

test('unflushed writes stay above older tables that are merged with ingested ones', async () => {
  const fs = await prepared();
  const db = await open(fs, { l0Trigger: 4 });
  // Large enough to trigger an intra-L0 compaction first.
  await db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'x'.repeat(10_000) })));
  await db.compact();
  await db.batch(['a', 'k', 'z'].map((key) => ({ type: 'put', key, value: 'old' })));
  await db.flush();
  await db.put('k', 'new');
  for (const key of ['b', 'c', 'd']) await db.ingest([table(fs, { [key]: 'ingested' })], { level: 0 });
  await db.flush();
  await expect.poll(() => db.stats().levels[0]!.tables).toBeLessThan(4);
  expect(text(db.getSync('k'))).toBe('new');
  await db.compact();
  expect(entriesOf(db)).toMatchObject({ a: 'old', b: 'ingested', k: 'new', z: 'old' });
  await db.close();
});

test('in L0, an ingested table sorts above a merge of its sibling tables', () => {
  const [merged, untouched, newer] = [
    [14, 25],
    [25, 25],
    [26, 30],
  ].map(([smallestSeq, largestSeq]) => ({ meta: { smallestSeq, largestSeq } }) as Table);
  const tables = [merged!, untouched!, newer!];
  sortLevel(0, tables);
  expect(tables).toEqual([newer, untouched, merged]);
});

test('ingestion works while a fully flushed WAL is being trimmed', async () => {
  const fs = await prepared();
  const first = await open(fs);
  for (let i = 0; i < 20; i++) await first.put('a', 'x'.repeat(300));
  await first.flush();
  const meter = new RecordingMeter();
  // The WAL is large relative to such a small memtable.
  const after = fs.kill();
  const db = await open(after, { memtableBytes: 1024, meter });
  const flushed = db.flush();
  await db.ingest([table(after, { b: 'new' })], { level: 0 });
  await flushed;
  await db.close();
  expect(meter.events.filter(({ type }) => type === 'lsm.background_error')).toEqual([]);
});

test('an export with sync: false writes the same tables without any sync', async () => {
  const fs = await prepared();
  const db = await open(fs);
  await db.put('key', 'value');
  await db.flush();
  const syncsOf = async (dir: string, sync: boolean): Promise<[syncs: number, bytes: number]> => {
    let syncs = 0;
    fs.onOperation = ({ kind }) => void (syncs += /sync/i.test(kind) ? 1 : 0);
    const { bytes } = await db.exportTables(dir, { sync });
    return [syncs, bytes];
  };
  const [syncs, bytes] = await syncsOf('/durable', true);
  expect(syncs).toBeGreaterThan(1);
  expect(await syncsOf('/temporary', false)).toEqual([0, bytes]);
  expect((await refusal(db.exportTables('/other', { sync: 'no' as never }))).code).toBe('LSM_INVALID_ARGUMENT');
  await db.close();
});

test('the pause for an ingestion does not count as a stall, which would report an overloaded disk', async () => {
  const fs = await prepared();
  const meter = new RecordingMeter();
  const db = await open(fs, { meter, wal: false });
  await db.ingest([table(fs, { a: '1' })]);
  expect([db.stats().stalls, meter.value('lsm_stalls_total')]).toEqual([0, 0]);
  await db.close();
});

test.each([
  ['windows', 'writable'],
  ['windows', 'read-only'],
  ['posix', 'read-only'],
] as const)('under %s rules, an unsynced %s table is durable once ingested', async (platform, access) => {
  const fs = new MemoryFileSystem({ platform });
  await fs.mkdir('/tables');
  const source = fs.openSync(table(fs, { a: '1' }), 'read');
  const bytes = new Uint8Array(source.sizeSync());
  source.readSync(bytes, 0);
  fs.openSync('/tables/unsynced', 'create').writeSync(bytes, 0);
  const db = await open(fs);
  if (access === 'read-only') fs.inject({ on: 'open', path: /db\/\d+\.sst$/, code: 'IO_PERMISSION' });
  await db.ingest(['/tables/unsynced']);
  expect(entriesOf(await open(fs.crash({ next: () => 0 })))).toEqual({ a: '1' });
});
