// Foreign files in the database directory: system files, and databases of other stores.
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ClassicLevel } from 'classic-level';
import { afterEach, describe, expect, test } from 'vitest';
import { NoriLevel } from '../../src/abstract-level.js';
import { Lsm } from '../../src/index.js';
import { repair } from '../../src/repair.js';
import { text } from '../support.js';

const CLI = fileURLToPath(new URL('../../dist/cli.js', import.meta.url));
const dirs: string[] = [];

const directory = async (files: Readonly<Record<string, string>> = {}): Promise<string> => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-other-'));
  dirs.push(dir);
  for (const [name, content] of Object.entries(files)) await writeFile(join(dir, name), content);
  return dir;
};

const contentOf = async (dir: string): Promise<[name: string, content: string][]> =>
  Promise.all((await readdir(dir)).sort().map(async (name) => [name, await readFile(join(dir, name), 'latin1')]));

afterEach(async () => {
  for (const dir of dirs.splice(0)) await rm(dir, { recursive: true, force: true });
});

test('a directory with only system files counts as empty', async () => {
  const files = { '.gitkeep': '', '.DS_Store': 'x', '.nfs000000000012d687': '', 'Thumbs.db': 'x', 'Desktop.ini': 'x' };
  const [dir, copy, tables] = [await directory(files), await directory(files), await directory(files)];
  await mkdir(join(dir, 'lost+found'));
  const db = await Lsm.open({ dir });
  await db.put('a', '1');
  await db.checkpoint(copy);
  await db.exportTables(tables);
  await db.close();
  for (const each of [dir, copy]) {
    const again = await Lsm.open({ dir: each, createIfMissing: false });
    expect(text(again.getSync('a'))).toBe('1');
    await again.close();
  }
  for (const each of [dir, copy, tables])
    expect(await readdir(each)).toEqual(expect.arrayContaining(Object.keys(files)));
});

test('a directory with other content is rejected and left unchanged', async () => {
  const dir = await directory({ '.gitkeep': '', 'notes.txt': 'mine' });
  const refused = { code: 'LSM_NOT_A_DATABASE', message: expect.stringContaining('(notes.txt)') };
  await expect(Lsm.open({ dir })).rejects.toMatchObject(refused);
  const db = await Lsm.open({ dir: join(await directory(), 'db') });
  await expect(db.checkpoint(dir)).rejects.toMatchObject({ code: 'LSM_EXISTS' });
  await db.close();
  expect(await readdir(dir)).toEqual(['.gitkeep', 'notes.txt']);
});

describe('identifies the database of another store', () => {
  const levelDb = async (): Promise<string> => {
    const dir = await directory();
    const level = new ClassicLevel(dir);
    await level.put('a', '1');
    await level.close();
    return dir;
  };
  const rocksDb = () =>
    directory({ CURRENT: 'MANIFEST-000005\n', IDENTITY: 'id', LOCK: '', 'OPTIONS-000007': '', '000009.sst': 'x' });

  test.each([
    ['LevelDB', levelDb, /LevelDB.*nori-lsm import --from classic-level/],
    ['RocksDB', rocksDb, /RocksDB/],
    ['LMDB', () => directory({ 'data.mdb': 'x', 'lock.mdb': '' }), /LMDB/],
    ['a norikv-server node', () => directory({ NORIKV: '{}', LOCK: '' }), /norikv-server/],
  ])('%s', async (_, make, message) => {
    const dir = await make();
    const before = await contentOf(dir);
    const refused = { code: 'LSM_NOT_A_DATABASE', message: expect.stringMatching(message) };
    for (const readOnly of [false, true]) await expect(Lsm.open({ dir, readOnly })).rejects.toMatchObject(refused);
    await expect(new NoriLevel(dir).open()).rejects.toMatchObject({ cause: { cause: refused } });
    await expect(repair({ dir })).rejects.toMatchObject(refused);
    expect(await contentOf(dir)).toEqual(before);
  });

  test('also without its CURRENT, and in the CLI', async () => {
    const dir = await levelDb();
    for (const command of ['verify', 'compact', 'dump']) {
      const stderr = await new Promise<string>((done) =>
        execFile('node', [CLI, command, dir], (_, __, said) => done(said)),
      );
      expect(stderr).toMatch(/^error LSM_NOT_A_DATABASE: .*LevelDB/);
    }
    const torn = await directory();
    await cp(dir, torn, { recursive: true });
    await writeFile(join(torn, 'CURRENT'), 'MANI');
    await rm(join(dir, 'CURRENT'));
    for (const each of [dir, torn]) await expect(Lsm.open({ dir: each })).rejects.toThrow(/LevelDB/);
  });
});

test('a nori-lsm database with a corrupt CURRENT is still repaired', async () => {
  const dir = join(await directory(), 'db');
  const db = await Lsm.open({ dir });
  await db.put('a', '1');
  await db.close();
  await writeFile(join(dir, 'CURRENT'), 'nori-lsm');
  await expect(Lsm.open({ dir })).rejects.toMatchObject({ code: 'LSM_CORRUPT_MANIFEST' });
  expect((await repair({ dir })).damaged).toBe(true);
  const again = await Lsm.open({ dir });
  expect(text(again.getSync('a'))).toBe('1');
  await again.close();
});

test('a CURRENT that is too large to read is reported as corrupt', async () => {
  const dir = await directory();
  await (await Lsm.open({ dir })).close();
  await truncate(join(dir, 'CURRENT'), 2 ** 33);
  await expect(Lsm.open({ dir })).rejects.toMatchObject({ code: 'LSM_CORRUPT_MANIFEST' });
});
