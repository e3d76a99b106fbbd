import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm } from '../src/index.js';

test('point reads decode with as, also in a snapshot', async () => {
  await using db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem() });
  await db.putJson('a', { n: 1 });
  using snapshot = db.snapshot();
  await db.put('a', '{');
  const options = { as: 'json', snapshot } as const;
  expect([await db.get('a', options), db.getSync('a', { as: 'text' })]).toEqual([{ n: 1 }, '{']);
  expect(db.getEntry('a', options)).toEqual({ value: { n: 1 }, version: expect.any(Number), expiresAtMs: 0 });
  expect(await db.getMany(['b', 'a'], options)).toEqual([undefined, { n: 1 }]);
  for (const wrong of [{ as: 'json' }, { as: 'yaml' }, { as: 'text', snapshots: snapshot }])
    await expect(db.get('a', wrong)).rejects.toMatchObject({ code: expect.stringMatching(/^LSM_INVALID/) });
});
