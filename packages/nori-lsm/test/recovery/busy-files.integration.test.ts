// Files that another program keeps open on Windows for longer than nori-io retries.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import type { Lsm } from '../../src/index.js';
import { repair } from '../../src/repair.js';
import { crashWithout, DIR, entriesOf, open } from '../faults-support.js';

const windows = (): MemoryFileSystem => new MemoryFileSystem({ platform: 'windows' });
const HELD = { isBusy: true, times: Infinity };
const tablesIn = async (fs: MemoryFileSystem) => (await fs.readdir(DIR)).filter((name) => name.endsWith('.sst'));

async function fill(db: Lsm, value: string): Promise<void> {
  for (let i = 0; i < 60; i++) await db.put(`k${i % 20}`, value.repeat(300));
  await db.compact();
}

test('writes continue while no file can be renamed or deleted, and the space returns afterwards', async () => {
  const fs = windows();
  const db = await open(fs);
  await fill(db, 'a');
  const held = fs.inject({ on: ['rename', 'unlink'], ...HELD });
  await fill(db, 'b');
  held.remove();
  await fill(db, 'c');
  const { levels, backgroundError } = db.stats();
  expect(backgroundError).toBeUndefined();
  await db.close();
  expect(await tablesIn(fs)).toHaveLength(levels.reduce((sum, { tables }) => sum + tables, 0));
});

test('writes resume after a new segment could not be opened', async () => {
  const fs = windows();
  const db = await open(fs);
  const held = fs.inject({ on: 'open', path: '.wal', ...HELD });
  await expect(db.put('lost', 'v')).rejects.toThrow('another program');
  held.remove();
  await db.put('k', 'v');
  expect(entriesOf(await open(crashWithout(fs)))).toEqual({ k: 'v' });
});

test('a database reopens while a viewer holds its deleted tables', async () => {
  const fs = windows();
  const first = await open(fs);
  await fill(first, 'a');
  const viewer = await open(fs, { readOnly: true });
  await fill(first, 'b');
  await first.close();
  await fill(await open(fs), 'c');
  expect(entriesOf(viewer).k0).toMatch(/^a/);
});

test('an encrypted database reopens while a viewer holds its deleted tables', async () => {
  const [fs, encryptionKeys] = [windows(), [new Uint8Array(32).map((_, i) => i)]];
  const first = await open(fs, { ...(encryptionKeys && { encryptionKeys }) });
  await fill(first, 'a');
  await open(fs, { ...(encryptionKeys && { encryptionKeys }), readOnly: true });
  await fill(first, 'b');
  await first.close();
  await fill(await open(fs, { ...(encryptionKeys && { encryptionKeys }) }), 'c');
});

test('a database recovers while its old manifests are busy', async () => {
  let fs = windows();
  for (const value of 'abcd') {
    fs.inject({ on: 'unlink', path: 'MANIFEST', ...HELD });
    await fill(await open(fs), value);
    fs = fs.kill();
  }
});

test('a database recovers and takes writes while another program reads CURRENT', async () => {
  const before = windows();
  await (await open(before)).put('a', '1');
  const fs = before.kill();
  const reader = await fs.open(`${DIR}/CURRENT`, 'read');
  const db = await open(fs);
  await db.put('b', '2');
  expect(entriesOf(await open(crashWithout(fs)))).toEqual({ a: '1', b: '2' });
  await reader.close();
  await db.flush();
  expect(entriesOf(await open(crashWithout(fs)))).toEqual({ a: '1', b: '2' });
});

test.each(['.sst', 'MANIFEST', 'CURRENT', '.wal'])('a busy %s file is not taken for a damaged one', async (path) => {
  const fs = windows();
  const db = await open(fs);
  await fill(db, 'a');
  await db.put('last', 'v');
  const entries = entriesOf(db);
  await db.close();
  const held = fs.inject({ on: 'open', path, ...HELD });
  await expect(open(fs)).rejects.toThrow('another program');
  await expect(repair({ dir: DIR, fs })).rejects.toThrow('another program');
  held.remove();
  expect(await fs.readdir(DIR)).not.toContain('lost');
  expect(entriesOf(await open(fs))).toEqual(entries);
});
