// Read-triggered compaction of L0, below `l0Trigger`.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { LOOKUPS_MIN } from '../../src/compaction/size-picker.js';
import { inlineExecutor, Lsm } from '../../src/index.js';
import { JumpingClock, utf8 } from '../support.js';

/** A database with three tables in L0, each with all keys. */
const threeTables = async (): Promise<Lsm> => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: '/db', fs, clock: new JumpingClock(), executor: inlineExecutor(fs), wal: false });
  for (let round = 0; round < 3; round++) {
    for (let i = 0; i < 100; i++) await db.put(utf8(`key${i}`), utf8(`${round}`));
    await db.flush();
  }
  expect(db.stats().levels[0]!.tables).toBe(3);
  return db;
};

/** Runs seeks that each check two redundant tables, then waits for any compaction. */
const look = async (db: Lsm, seeks: number): Promise<void> => {
  const cursor = db.cursor({ unpositioned: true });
  for (let i = 0; i < seeks; i++) {
    cursor.seek(utf8(`key${i % 100}`));
    expect(cursor.value).toEqual(utf8('2'));
  }
  cursor.close();
  for (let i = 0; i < 200; i++) await new Promise((resolve) => setImmediate(resolve));
};

test('L0 is compacted after enough cursor seeks', async () => {
  const db = await threeTables();
  await look(db, LOOKUPS_MIN / 2 - 1);
  expect(db.stats().levels[0]!.tables).toBe(3);
  await look(db, 1);
  expect(db.stats().levels[0]!.tables).toBe(0);
  await look(db, 100);
  await db.close();
});

test('tables outside the range of a cursor do not count', async () => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: '/db', fs, clock: new JumpingClock(), executor: inlineExecutor(fs), wal: false });
  for (const prefix of ['a', 'b', 'c']) {
    await db.put(utf8(`${prefix}1`), utf8('1'));
    await db.flush();
  }
  for (let i = 0; i < LOOKUPS_MIN; i++) {
    const cursor = db.cursor({ gte: 'b', lt: 'c' });
    expect(cursor.valid).toBe(true);
    cursor.close();
  }
  for (let i = 0; i < 200; i++) await new Promise((resolve) => setImmediate(resolve));
  expect(db.stats().levels[0]!.tables).toBe(3);
  await db.close();
});

test('point reads do not count, because bloom filters skip the tables', async () => {
  const db = await threeTables();
  for (let i = 0; i < 2 * LOOKUPS_MIN; i++) db.getSync(utf8(`key${i % 100}`));
  await look(db, 1);
  expect(db.stats().levels[0]!.tables).toBe(3);
  await db.close();
});
