import { MemoryFileSystem } from 'nori-io/memory';
import { Lsm } from 'nori-lsm';
import { expect, test } from 'vitest';
import { integer, keyFormat, tag } from '../../packages/norikv-client/src/keys.js';

test("a key format's ranges select and delete the keys of nori-lsm", async () => {
  await using db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem() });
  const days = keyFormat('day', tag, integer);
  for (const day of [10, -1, 9, 11]) await db.put(days.key('ann', day), '');
  await db.deleteRange(days.range(['ann'], { before: 9 }));
  await expect(db.deleteRange(days.range(['ann'], { before: undefined }))).rejects.toThrow('undefined');
  expect([...db.keysSync(days.range(['ann'], { to: 10 }))].map((key) => days.parse(key)[1])).toEqual([9, 10]);
});

test('a format without a fixed name deletes no foreign key of nori-lsm', async () => {
  await using db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem() });
  const numbers = keyFormat(integer);
  for (const key of [numbers.key(5), '1042:balance', 'zone']) await db.put(key, '');
  const range = numbers.range([], { from: 0 });
  await expect(db.deleteRange(range)).rejects.toThrow('no fixed name');
  await expect(db.batch([{ ...range, type: 'deleteRange' }])).rejects.toThrow('no fixed name');
  await db.deleteRange(numbers.range([], { from: 0, to: 9 }));
  expect([...db.keysSync({ as: 'text' })]).toEqual(['1042:balance', 'zone']);
});
