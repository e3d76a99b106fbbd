// Tests on the real file system use worker threads and the command, and so require the build.
import { spawnSync } from 'node:child_process';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { encryptedFileSystem, nodeFileSystem } from 'nori-io';
import { KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  A,
  B,
  contents,
  filesWith,
  flipAt,
  HEADER_DAMAGE,
  idOf,
  KEY_CHANGES,
  readFile,
  writeAt,
} from '../../nori-io/test/encryption/helpers.js';
import { NoriLevel } from '../src/abstract-level.js';
import { inlineExecutor, Lsm, workerExecutor } from '../src/index.js';
import { repair } from '../src/repair.js';
import { text, utf8 } from './support.js';

const dir = '/db';
const ENTRIES = Array.from({ length: 40 }, (_, i) => [`secret ${i + 10}`, `secret value ${i}`.padEnd(100, '.')]);
const local = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

let recorder: KeyStreamRecorder;
beforeEach(() => {
  recorder = new KeyStreamRecorder();
});
afterEach(() => expect(recorder.violations, recorder.violations[0]).toEqual([]));

const open = (fs, encryptionKeys, options = {}) =>
  Lsm.open({ dir, fs: recorder.wrap(fs), ...(encryptionKeys && { encryptionKeys }), keyFiles: 'always', ...options });
const entriesOf = (db: Lsm) => Array.from(db.scanSync(), (entry) => entry.map(text));
const keysInUse = async (db: Lsm) => Object.keys(await db.bytesByKey()).sort();
const rotated = (db: Lsm, key: string) =>
  vi.waitFor(async () => expect(await keysInUse(db)).toEqual([idOf(key)]), { interval: 2, timeout: 30_000 });

/** Leaves entries in the last level, in two L0 runs and in the WAL. Each overwrites the one before. */
const fill = async (db: Lsm): Promise<void> => {
  for (let part = 0; part < 4; part++) {
    await db.batch(
      ENTRIES.slice(10 * part).map(([key, value], i) => ({ type: 'put', key, value: i < 10 ? value : 'old' })),
    );
    if (part < 3) await (part === 0 ? db.compact() : db.flush());
  }
};

const filled = async (keys): Promise<MemoryFileSystem> => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, keys);
  await fill(db);
  await db.close();
  return fs;
};

const temporaryDir = async (): Promise<string> => {
  const path = await mkdtemp(join(tmpdir(), 'nori-lsm-encryption-'));
  onTestFinished(() => rm(path, { recursive: true }));
  return path;
};

test.each(KEY_CHANGES)('%s rewrites an idle database, and a crash loses nothing', async (_, before, after) => {
  const [fs, rng, images] = [await filled(before), new Rng(seedFromEnv()), []];
  fs.onOperation = () => {
    for (let i = roundsFromEnv(1, 2); i > 0; i--) images.push(rng.chance(0.8) ? fs.crash(rng) : fs.kill());
  };
  const db = await open(fs, after);
  await rotated(db, after[0]);
  fs.onOperation = undefined;
  const isOff = after[0] === 'plaintext';
  const done = Array.from({ length: 5 }, () => fs.crash(rng));
  await db.close();
  for (const image of done) {
    expect(String(readFile(image, '/db/CURRENT'))).toMatch(isOff ? 'nori-lsm 1' : 'nori-lsm 2');
    expect((await filesWith(image, dir, 'secret')).length > 0).toBe(isOff);
    const again = await open(image, isOff ? undefined : [after[0]]);
    expect(entriesOf(again)).toEqual(ENTRIES);
    await again.close();
  }
  for (const image of images) {
    // Format 1 promises earlier releases that they can read everything.
    const isPlain = readFile(image, '/db/CURRENT').includes('nori-lsm 1');
    const view = await open(image, isPlain ? undefined : after, { readOnly: true });
    expect(entriesOf(view)).toEqual(ENTRIES);
    await view.close();
    const again = await open(image, after);
    await rotated(again, after[0]);
    expect(entriesOf(again)).toEqual(ENTRIES);
    await again.close();
  }
});

test('CURRENT keeps format 2 while only tables are encrypted', async () => {
  const fs = await filled([A]);
  for (let i = 0; i < 2; i++) await (await open(fs, ['plaintext', A], { autoCompact: false })).close();
  expect(String(readFile(fs, '/db/CURRENT'))).toMatch('nori-lsm 2');
});

test('invalid keys, and a wrapper that hides the encryption, are invalid options', async () => {
  const hiding = { ...encryptedFileSystem(new MemoryFileSystem(), [A]), encryption: undefined };
  for (const options of [{ fs: hiding }, { fs: new MemoryFileSystem(), encryptionKeys: [] }]) {
    await expect(Lsm.open({ dir, ...options })).rejects.toMatchObject({ code: 'LSM_INVALID_OPTIONS' });
  }
});

test('compact rotates without autoCompact, and a table that a cursor pins still counts', async () => {
  const db = await open(await filled([A]), [B, A], { autoCompact: false });
  const cursor = db.cursor();
  await db.compact();
  expect(await keysInUse(db)).toEqual([A, B].map(idOf).sort());
  cursor.close();
  await rotated(db, B);
  await db.close();
});

test('copies of a closed database diverge safely, and many opens leave few segments', async () => {
  const original = await filled([A]);
  for (const [fs, opens] of [
    [original.kill(), 1],
    [original, 25],
  ]) {
    for (let i = 0; i < opens; i++) {
      const db = await open(fs, [A]);
      await db.put(`key ${opens}`, 'value');
      if (i === 0) await db.flush();
      await db.close();
    }
  }
  expect((await original.readdir('/db/wal')).length).toBeLessThanOrEqual(16);
});

test.each([[[B]], [['plaintext']], [undefined]])('a missing key is named, and nothing changes (%#)', async (keys) => {
  const [whole, halfRotated] = [await filled([A]), await filled([A])];
  await (await open(halfRotated, [keys?.[0] ?? 'plaintext', A], { autoCompact: false })).close();
  const error = { code: 'LSM_KEY_MISSING', message: expect.stringContaining(idOf(A)) };
  for (const fs of [whole, halfRotated]) {
    const { mutations } = fs.stats();
    for (const options of [{}, { readOnly: true }, { tolerateDamage: true }]) {
      await expect(open(fs, keys, options)).rejects.toMatchObject(error);
    }
    await expect(repair({ dir, fs, ...(keys && { encryptionKeys: keys }) })).rejects.toMatchObject(error);
    expect(fs.stats().mutations).toBe(mutations);
    await fs.unlink('/db/CURRENT');
    await expect(repair({ dir, fs, ...(keys && { encryptionKeys: keys }) })).rejects.toMatchObject(error);
  }
});

test.each(HEADER_DAMAGE)('a damaged header (%s) is corruption, which repair removes', async (_, offset, damage) => {
  const original = await filled([A]);
  const codes = {
    '.sst': 'LSM_CORRUPT_TABLE',
    MANIFEST: 'LSM_CORRUPT_MANIFEST',
    '.wal': 'LSM_CORRUPT_LOG',
    '.keys': undefined,
  };
  for (const [kind, code] of Object.entries(codes)) {
    const fs = original.kill();
    await writeAt(fs, Object.keys(await contents(fs, dir)).findLast((path) => path.includes(kind))!, damage, offset);
    const read = async (readOnly = false) => {
      const db = await open(fs, [A], { readOnly });
      return (async () => entriesOf(db))().finally(() => db.close());
    };
    for (const readOnly of [true, false]) expect((await read(readOnly).catch((error) => error)).code).toBe(code);
    await repair({ dir, fs: recorder.wrap(fs), encryptionKeys: [A] });
    expect((await read()).slice(0, 20)).toEqual(ENTRIES.slice(0, 20));
    expect(await filesWith(fs, dir, 'secret')).toEqual([]);
  }
});

test.each([2, 9, 20, 40, 62])('repair loses nothing after a flipped bit at offset %i of every file', async (offset) => {
  const fs = await filled([A]);
  const db = await open(fs, [A], { autoCompact: false });
  await (await db.openKeyspace('named')).put('key', 'value');
  await db.close();
  const paths = Object.keys(await contents(fs, dir)).filter((path) => !path.endsWith('CURRENT'));
  for (const damaged of [paths, ...paths.map((path) => [path])]) {
    const copy = fs.kill();
    for (const path of damaged) await flipAt(copy, path, offset);
    const options = { dir, fs: recorder.wrap(copy), encryptionKeys: [B, A] };
    const report = await repair(options);
    expect(report.manifest).toBe('kept');
    expect(report.problems.map(({ file }) => file).sort()).toEqual(
      damaged.filter((path) => /\.sst|\.wal|MANIFEST/.test(path)).sort(),
    );
    expect((await repair(options)).damaged).toBe(false);
    const again = await open(copy, [B, A]);
    expect([entriesOf(again), text(again.keyspace('named').getSync('key'))]).toEqual([ENTRIES, 'value']);
    await again.close();
    expect(await filesWith(copy, dir, 'secret')).toEqual([]);
  }
});

test.each(HEADER_DAMAGE)('a scrub finds a header (%s) that is damaged while open', async (_, offset, damage) => {
  const fs = await filled([A]);
  const db = await open(fs, [A], { tolerateDamage: true });
  const file = Object.keys(await contents(fs, dir)).findLast((path) => path.endsWith('.sst'))!;
  await writeAt(fs, file, damage, offset);
  await db.scrub();
  expect(db.damage()).toMatchObject([{ file }]);
  await db.close();
});

test('repair salvages the other blocks of a table, and writes no plaintext', async () => {
  const fs = new MemoryFileSystem();
  const db = await open(fs, [A], { blockBytes: 256 });
  await fill(db);
  await db.compact();
  await db.close();
  await writeAt(
    fs,
    Object.keys(await contents(fs, dir)).find((path) => path.endsWith('.sst'))!,
    new Uint8Array(8),
    100,
  );
  await repair({ dir, fs: recorder.wrap(fs), encryptionKeys: [A] });
  const again = await open(fs, [A]);
  expect(entriesOf(again).slice(-35)).toEqual(ENTRIES.slice(-35));
  await again.close();
  expect(await filesWith(fs, dir, 'secret')).toEqual([]);
});

test.each(KEY_CHANGES)('ingestion and checkpoints use the current key: %s', async (_, before, after) => {
  const fs = await filled(before);
  const source = await open(fs, before);
  const paths = (await source.exportTables('/export')).tables.map(({ path }) => path);
  expect((await filesWith(fs, '/export', 'secret')).length).toBe(before ? 0 : 1);
  const db = await open(fs, after, { dir: '/other', autoCompact: false });
  await db.ingest(paths);
  fs.inject({ on: 'link' });
  await db.checkpoint('/copy');
  const copy = await open(fs, [after[0]], { dir: '/copy', autoCompact: false });
  expect([entriesOf(copy), await keysInUse(copy)]).toEqual([ENTRIES, [idOf(after[0])]]);
  const keyless = await open(fs, undefined, { dir: '/keyless' });
  if (before) await expect(keyless.ingest(paths)).rejects.toMatchObject({ code: 'LSM_KEY_MISSING' });
  for (const each of [source, db, copy, keyless]) await each.close();
});

test("a caller's executor gets the keys, and its plaintext table is rejected", async () => {
  const fs = new MemoryFileSystem();
  const inline = inlineExecutor(fs);
  let override = {};
  const db = await open(fs, [A], { executor: { ...inline, run: (task) => inline.run({ ...task, ...override }) } });
  await fill(db);
  expect(await filesWith(fs, dir, 'secret')).toEqual([]);
  override = { encryptionKeys: undefined };
  await expect(db.flush()).rejects.toThrow('without the encryptionKeys');
  await db.close();
});

test('databases with different keys share worker threads for every kind of task', async () => {
  const root = await temporaryDir();
  const spies = ['run', 'buildKeyFile', 'buildKeyDirectory'].map((name) => vi.spyOn(workerExecutor(), name));
  onTestFinished(() => void vi.restoreAllMocks());
  const first = await Lsm.open({ dir: `${root}/a`, encryptionKeys: [A], maxOpenFiles: 1 });
  onTestFinished(() => first.close());
  const options = { dir: `${root}/b`, fs: encryptedFileSystem(nodeFileSystem, [B]), autoCompact: false };
  let db = await Lsm.open({ ...options, keyFiles: 'never' });
  onTestFinished(() => db.close());
  await Promise.all([first, db].map(fill));
  await db.close();
  db = await Lsm.open({ ...options, keyFiles: 'always' });
  await db.buildKeyFiles();
  const cursor = db.mergedCursor([1, 2, 3, 4, 5].map((digit) => utf8(`secret ${digit}`)));
  cursor.first();
  cursor.close();
  await db.buildKeyFiles();
  expect(db.stats().keyDirectories).toMatchObject({ runs: 2, failedBuilds: 0 });
  for (const spy of spies) expect(spy.mock.calls.map(([task]) => task.dir)).toContain(options.dir);
  expect(inspect([first, db, spies[0].mock.calls], { depth: 8, showHidden: true })).not.toContain(A);
  expect([entriesOf(first), await keysInUse(first), await keysInUse(db)]).toEqual([ENTRIES, [idOf(A)], [idOf(B)]]);
  expect(await filesWith(nodeFileSystem, root, 'secret')).toEqual([]);
  await db.close();
  db = await Lsm.open({ dir: options.dir, encryptionKeys: [A, B], keyFiles: 'always' });
  await rotated(db, A);
});

test('the adapter and the command read the golden database, and compact rotates it', async () => {
  const root = await temporaryDir();
  await cp(local('./golden/v2-encrypted'), `${root}/db`, { recursive: true });
  const level = new NoriLevel(`${root}/db`, { encryptionKeys: [A] });
  expect(await level.iterator().all()).toEqual(ENTRIES);
  expect(inspect(level, { depth: null, showHidden: true })).not.toContain(A);
  await level.close();
  const run = (...args: string[]) =>
    spawnSync(process.execPath, [local('../dist/cli.js'), ...args, 'db'], { cwd: root, encoding: 'utf8' });
  expect(run('compact').stderr).toMatch(new RegExp(`^error LSM_KEY_MISSING: .*${idOf(A)}`));
  expect(run('dump', '--encryption-key-file', A)).toMatchObject({ status: 2, stderr: expect.not.stringContaining(A) });
  await writeFile(`${root}/keys`, `\ufeff${B}\r\n\r\n${A}\r\n`);
  const withKeys = (...args: string[]) => run(...args, '--encryption-key-file', 'keys');
  expect(withKeys('compact').status).toBe(0);
  await writeFile(`${root}/keys`, B);
  expect(Object.keys(JSON.parse(withKeys('stats', '--json').stdout).bytesByKey)).toEqual([idOf(B)]);
  expect(withKeys('dump').stdout).toBe(ENTRIES.map((entry) => `${entry.join('\t')}\n`).join(''));
  expect([withKeys('verify').status, withKeys('repair').status]).toEqual([0, 0]);
});
