import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm } from '../../src/index.js';

test.each(['always', 'never'])(
  'detects later writes through flushes and compactions (key files: %s)',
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
