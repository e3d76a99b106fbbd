// NoriLevel runs the calls that classic-level runs, with the same result, and refuses only what would lose data.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { MemoryFileSystem } from 'nori-io/memory';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NoriLevel } from '../../src/abstract-level.js';
import { inlineExecutor } from '../../src/index.js';

const noriLevel = (options = {}) => {
  const fs = new MemoryFileSystem();
  const level = new NoriLevel('/db', { fs, executor: inlineExecutor(fs), ...options });
  onTestFinished(() => level.close());
  return level;
};

const classicLevel = (options = {}) => {
  const dir = mkdtempSync(join(tmpdir(), 'nori-classic-'));
  const level = new ClassicLevel(dir, options);
  onTestFinished(() => level.close().then(() => rmSync(dir, { recursive: true })));
  return level;
};

const FOREIGN = { bucketId: 'blocks', opts: {}, version: 1, ifAbsent: undefined, ttl: undefined };
/** Sorts null first and undefined last, as charwise does. */
const ORDERED = {
  name: 'ordered',
  format: 'utf8',
  encode: (key) => (key === null ? '' : (key ?? '~')),
  decode: String,
};

const CALLS = [
  (db) => db.put('d', 'new', FOREIGN),
  (db) => db.batch([{ type: 'put', key: 'd', value: 'new', ...FOREIGN }], FOREIGN),
  (db) => db.batch([{ type: 'del', key: 'a', sublevel: undefined, ttlMs: 5 }]),
  (db) => db.batch().put('d', 'new', FOREIGN).del('a', { sublevel: undefined }).write(FOREIGN),
  (db) => Promise.all(['a', 'b'].map(db.del, db)),
  (db) => db.put('d', { n: Number.NaN, roles: new Set(), method() {} }, { valueEncoding: 'json' }),
  (db) => db.put('d', ['x', 'y']),
  (db) => db.put('d', null).catch(({ code }) => code),
  (db) => db.batch([{ type: 'put', key: 'd' }]).catch(({ code }) => code),
  (db) =>
    Promise.all([db.get('a', FOREIGN), db.getMany(['a'], { snapshot: undefined }), db.has('a', { snapshot: null })]),
  (db) => db.values({ gte: 'b', limit: undefined, snapshot: undefined, ...FOREIGN }).all(),
  (db) => db.keys({ gte: 'a', lt: undefined }).all(),
  (db) => db.keys({ gte: 'c', lt: 'a' }).all(),
  (db) => db.clear({ gte: '', lt: '\xff' }),
  (db) => db.clear({ gte: 'b', limit: undefined, snapshot: null, ...FOREIGN }),
  (db) => db.clear({ gte: 'c', lt: 'a' }),
  (db) => db.clear({ gt: null, lt: undefined, keyEncoding: ORDERED }),
  (db) => db.clear({ limit: -2 }),
  (db) => db.clear(null),
];

describe.each([
  ['a database', (level) => level],
  ['a nested sublevel', (level) => level.sublevel('s').sublevel('t')],
])('%s', (_, select) => {
  const fill = (db) => db.batch([...'abc'].map((key) => ({ type: 'put', key, value: 'old' })));

  test('ignores foreign options, and converts values and bounds as classic-level does', async () => {
    const stores = [classicLevel, noriLevel].map((create) => select(create({ base: { name: 'base32' } })));
    for (const call of CALLS) {
      const results = [];
      for (const db of stores) {
        await db.clear();
        await fill(db);
        results.push([await call(db), await db.iterator().all()]);
      }
      expect(results[1], String(call)).toEqual(results[0]);
    }
  });

  test('refuses the arguments whose loss would overwrite, delete or reveal data', async () => {
    const db = select(noriLevel());
    await fill(db);
    const put = { type: 'put', key: 'a', value: 'new' };
    const mistakes = [
      ...Object.entries({ ifAbsent: true, ifVersion: 0, ttl: 5 }).flatMap(([name, value]) => [
        [name, () => db.put('a', 'new', { [name]: value })],
        [name, () => db.del('a', { [name]: value })],
        [name, () => db.batch([put], { [name]: value })],
        [name, () => db.batch([{ ...put, [name]: value }])],
        [
          name,
          () =>
            db
              .batch()
              .put('a', 'new', { [name]: value })
              .write(),
        ],
      ]),
      ['sublevel', () => db.put('a', 'new', { sublevel: db.sublevel('u') })],
      ['prefix', () => db.keys({ prefix: 'a' })],
      ['prefix', () => db.clear({ prefix: 'a' })],
      ['start', () => db.clear({ start: 'c' })],
      ...['a', ['a'], Promise.resolve({}), { gte: 'b', lt: undefined }, { limit: '1' }, { limit: Number.NaN }].map(
        (range) => ['Nothing was deleted', () => db.clear(range)],
      ),
    ];
    for (const [message, call] of mistakes) await expect(async () => call(), String(call)).rejects.toThrow(message);
    expect(await db.values().all()).toEqual(['old', 'old', 'old']);
  });
});

test("the operations of a 'write' event can be written to another database", async () => {
  const [from, to] = [noriLevel(), noriLevel()];
  const written = new Promise((resolve) => from.once('write', resolve));
  await from.put('a', '1');
  await to.batch(await written);
  expect(await to.get('a')).toBe('1');
});

test.each([
  [{ encryptionKey: 'secret' }, 'no option "encryptionKey"'],
  [{ encryptionKeys: undefined }, 'encryptionKeys'],
])('%o does not open a plaintext database', async (options, message) => {
  await expect(noriLevel(options).open()).rejects.toMatchObject({
    cause: { message: expect.stringContaining(message) },
  });
});

test('approximateSize measures a range in the given key encoding', async () => {
  const db = noriLevel();
  expect(await db.approximateSize('a', 'z')).toBe(0);
  await db.batch(Array.from({ length: 100 }, (_, i) => ({ type: 'put', key: `b${i}`, value: 'v'.repeat(1000) })));
  await db.lsm.flush();
  expect(await db.approximateSize('62', '63', { keyEncoding: 'hex' })).toBeGreaterThan(90_000);
  expect([await db.approximateSize('62', '63'), await db.approximateSize('c', 'a')]).toEqual([0, 0]);
  expect(db.supports.additionalMethods.approximateSize).toBe(true);
  await db.close();
  await expect(db.approximateSize('a', 'z')).rejects.toMatchObject({ code: 'LEVEL_DATABASE_NOT_OPEN' });
});
