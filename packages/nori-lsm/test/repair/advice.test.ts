import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm, type LsmError } from '../../src/index.js';
import { readWhole } from '../../src/manifest/directory.js';
import { repair } from '../../src/repair.js';
import { utf8 } from '../support.js';

const filled = async (wal = true) => {
  const options = { fs: new MemoryFileSystem(), dir: '/db', walSegmentBytesMax: 4096, wal };
  const db = await Lsm.open(options);
  await db.put('k', 'v');
  await db.flush();
  await db.close();
  return options;
};

const write = async (fs: MemoryFileSystem, path: string, bytes: Uint8Array): Promise<void> => {
  if (await fs.stat(path)) await fs.unlink(path);
  const file = await fs.open(path, 'create');
  await file.write([bytes], 0);
  await file.close();
};

const garble = async (fs: MemoryFileSystem, path: string): Promise<void> =>
  write(fs, path, (await readWhole(fs, path)).fill(0x55, 4, 16));

const read = async (options): Promise<string | undefined> => {
  const db = await Lsm.open(options);
  return db.getString('k').finally(() => db.close());
};

test.each([
  ['zeroed', new Uint8Array(36)],
  ['empty', new Uint8Array(0)],
  ['garbled', Uint8Array.of(0xff, 0xfe, 1)],
])('a CURRENT that is %s is corruption, which repair fixes', async (_, bytes) => {
  for (const wal of [true, false]) {
    const options = await filled(wal);
    const { fs, dir } = options;
    await write(fs, '/db/CURRENT', bytes);
    for (const readOnly of [true, false]) {
      await expect(read({ ...options, readOnly })).rejects.toMatchObject({ code: 'LSM_CORRUPT_MANIFEST' });
    }
    await repair({ fs, dir });
    expect(await read(options)).toBe('v');
  }
});

test('an unknown CURRENT without our files is not a database', async () => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/db');
  await write(fs, '/db/CURRENT', utf8('1.2.3'));
  await expect(read({ fs, dir: '/db' })).rejects.toMatchObject({ code: 'LSM_NOT_A_DATABASE' });
});

test.each([
  ['/db', /CURRENT/],
  ['/db', /MANIFEST/],
  ['/db', /\.sst$/],
  ['/db/wal', /\.wal$/],
])('damage in %s/%s names repair in the remedy, but not in the report of repair', async (folder, pattern) => {
  const options = await filled();
  const { fs, dir } = options;
  await garble(fs, `${folder}/${(await fs.readdir(folder)).find((name) => pattern.test(name))}`);
  const error: LsmError = await read(options).catch((thrown) => thrown);
  expect(error.remedy).toContain('nori-lsm repair');
  expect(error.message).toContain(error.remedy);
  expect(error.diagnosis).not.toMatch(/repair|backup/);
  const { problems } = await repair({ fs, dir });
  expect(problems.join()).toMatch(/^(?!.*nori-lsm repair).+/);
});

test('a corrupt input of ingest is no reason to repair the database', async () => {
  const options = await filled();
  const db = await Lsm.open(options);
  const [{ path }] = (await db.exportTables('/out')).tables;
  await garble(options.fs, path);
  const refusal = { code: 'LSM_CORRUPT_TABLE', remedy: expect.not.stringContaining('repair') };
  await expect(db.ingest([path], { verify: true })).rejects.toMatchObject(refusal);
  await db.close();
});
