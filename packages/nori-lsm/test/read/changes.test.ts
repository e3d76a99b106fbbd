import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm } from '../../src/index.js';
import { idle } from '../damage-support.js';

test.each(['always', 'never'])(
  'detects later writes through flushes and compactions (scan indexes: %s)',
  async (keyFiles) => {
    await using db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), keyFiles });
    using _older = db.snapshot();
    for (const key of ['pa', 'pb', 'pc']) await db.put(key, '1');
    await db.delete('pa');
    const since = db.lastSeq;
    await db.put('pc', '1');
    await db.put('pd', '1');
    await db.delete('pd');
    const expected = [
      ['b', false, 1],
      ['c', true, 1],
      ['d', true, 0],
    ];
    for (const step of [() => {}, () => db.flush(), () => db.compact()]) {
      await step();
      for (const reverse of [false, true]) {
        const cursor = db.mergedCursor([Buffer.from('p')], { showDeletedAfter: since, reverse });
        const rows = [];
        for (cursor.first(); cursor.valid; cursor.next()) {
          rows.push([Buffer.from(cursor.key).toString(), cursor.seq > since, cursor.valueLength]);
          if (cursor.valueLength === 0) expect(() => cursor.keep()).toThrow('on an entry');
        }
        cursor.close();
        expect(reverse ? rows.reverse() : rows).toEqual(expected);
      }
      const keys = ['pa', 'pb', 'pc', 'pd', 'pe'];
      for (const key of [...keys, ...keys]) await db.get(key);
      expect(keys.filter((key) => db.getCachedLastWrite(key)?.seq > since)).toEqual(['pc', 'pd']);
    }
  },
);

test('a snapshot keeps a later delete in a table whose other entries have expired', async () => {
  let horizonMs = 0;
  const fs = new MemoryFileSystem();
  const expiry = { readNowMs: () => horizonMs, durableNowMs: () => horizonMs };
  await using db = await Lsm.open({ dir: '/db', fs, expiry });
  await db.put('pa', '1', { ttlMs: 1 });
  using older = db.snapshot();
  await db.put('pb', '1');
  const since = db.lastSeq;
  await db.delete('pb');
  await db.flush();
  const showsDelete = async () => {
    await idle(fs);
    const cursor = db.mergedCursor([Buffer.from('p')], { showDeletedAfter: since });
    cursor.first();
    const { valid } = cursor;
    cursor.close();
    return valid;
  };
  horizonMs = Date.now() + 60_000;
  // A flush of another range makes the compactor pick again.
  await db.put('z', '1');
  await db.flush();
  expect(await showsDelete()).toBe(true);
  older.close();
  expect(await showsDelete()).toBe(false);
});
