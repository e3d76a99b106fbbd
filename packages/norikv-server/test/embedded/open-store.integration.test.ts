import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { generateEncryptionKey } from 'nori-io';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { openStore } from '../../src/embedded.js';

let scratch: string;
let dir: string;
beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-embedded-'));
  dir = join(scratch, 'app', 'data');
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(scratch, { recursive: true });
});

const files = (): string[] =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .map((name) => join(dir, name))
    .filter((path) => statSync(path).isFile());

const refused = (opening: Promise<unknown>, code: string, text: string) =>
  expect(opening).rejects.toMatchObject({ code, message: expect.stringContaining(text) });

test('a store keeps its data, stays small and private, and ignores the variables of a cluster', async () => {
  vi.stubEnv('NORIKV_CERTS_DIR', join(scratch, 'missing'));
  vi.stubEnv('NORIKV_TOKEN_FILE', join(scratch, 'missing'));
  mkdirSync(dir, { recursive: true, mode: 0o755 });
  for (let start = 1; start <= 12; start++) {
    await using db = await openStore(dir);
    expect(await db.increment('starts')).toBe(start);
    expect(files().reduce((sum, path) => sum + statSync(path).size, 0)).toBeLessThan(400_000);
  }
  expect(statSync(dir).mode & 0o077).toBe(0);
  expect(readdirSync(dir).sort()).toEqual(['NORIKV', 'store-0']);
  expect(files().length).toBeLessThan(24);
});

test('opens of one directory share a node, by any path and at the same time, until the last closes', async () => {
  mkdirSync(dir, { recursive: true });
  symlinkSync(dir, join(scratch, 'link'));
  const paths = [dir, `${dir}/../data/`, relative('.', dir), join(scratch, 'link'), pathToFileURL(dir)];
  const clients = await Promise.all(paths.map((path) => openStore(path)));
  for (const [at, db] of clients.entries()) {
    expect(await db.increment('count')).toBe(at + 1);
    if (at < paths.length - 1) await Promise.all([db.close(), db.close()]);
  }
  await expect(clients[0].get('count')).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  const closing = clients.at(-1).close();
  await using again = await openStore(dir);
  await closing;
  expect(await again.increment('count')).toBe(paths.length + 1);
});

test('values do not share memory with the node', async () => {
  await using db = await openStore(dir);
  const watch = db.watch({ key: 'key' });
  for (const size of [10, 5000, 300_000]) {
    const value = new Uint8Array(size).fill(1);
    const put = db.put('key', value);
    value.fill(2);
    await put;
    let changes = [];
    while (changes.length === 0) ({ changes } = (await watch.next()).value);
    const results = [
      changes[0],
      await db.get('key'),
      ...(await db.getMany(['key'])),
      ...(await Array.fromAsync(db.scan({ prefix: 'key' }))),
      await db.transact((tx) => tx.get('key')),
    ];
    for (const result of results) {
      expect(result.value.every((byte) => byte === 1)).toBe(true);
      new Uint8Array(result.value.buffer).fill(3);
    }
    expect((await db.get('key')).value.every((byte) => byte === 1)).toBe(true);
  }
});

test('encryptionKeys encrypts the files, which then need the key', async () => {
  const encryptionKeys = generateEncryptionKey();
  {
    await using db = await openStore(dir, { encryptionKeys });
    await db.put('key', 'a secret value');
    await refused(openStore(dir), 'DATA_DIR_LOCKED', 'other encryptionKeys');
  }
  expect(files().filter((path) => readFileSync(path).includes('a secret value'))).toEqual([]);
  await refused(openStore(dir), 'KEY_MISSING', 'Pass it as encryptionKeys');
  await refused(openStore(dir, { encryptionKeys: generateEncryptionKey() }), 'KEY_MISSING', 'to encryptionKeys');
  await using db = await openStore(dir, { encryptionKeys });
  expect(await db.getString('key')).toBe('a secret value');
});

test('a store whose directory is deleted fails its calls, and the next open creates a new one', async () => {
  const old = await openStore(dir);
  await old.put('key', 'old');
  const watch = old.watch({ key: 'key', initial: true });
  const watched = refused(Array.fromAsync(watch), 'INTERNAL', 'is gone');
  rmSync(dir, { recursive: true });
  await using db = await openStore(dir);
  expect(await db.get('key')).toBeUndefined();
  await refused(old.put('key', 'lost'), 'UNAVAILABLE', 'is gone');
  await watched;
  await old.close().catch(() => {});
  await db.put('key', 'new');
});

test('a store whose directory is moved reports that when it closes, and frees the directory', async () => {
  const old = await openStore(dir);
  await old.put('key', 'kept');
  renameSync(dir, `${dir}-moved`);
  await expect(old.close()).rejects.toMatchObject({ code: 'DATA_DIR_LOST' });
  await using db = await openStore(`${dir}-moved`);
  expect(await db.getString('key')).toBe('kept');
});

test('wrong arguments and foreign directories are refused before anything is written', async () => {
  for (const path of [undefined, '', ' ', 7, { dir }, ':memory:', 'file:./data', 'http://127.0.0.1:7447']) {
    await refused(openStore(path), 'INVALID_ARGUMENT', 'the path of a directory');
  }
  await refused(openStore(dir, { encryptionKey: 'a' }), 'INVALID_ARGUMENT', 'encryptionKeys');
  await refused(openStore(dir, { encryptionKeys: undefined }), 'INVALID_ARGUMENT', 'undefined');
  await refused(openStore(dir, { logger: {} }), 'INVALID_ARGUMENT', 'logger');
  writeFileSync(join(scratch, 'notes.txt'), '');
  await refused(openStore(scratch), 'DATA_DIR_FOREIGN', '(notes.txt). Choose an empty directory');
  await refused(openStore(join(scratch, 'notes.txt')), 'DATA_DIR_FOREIGN', 'not a directory');
  expect(readdirSync(scratch)).toEqual(['notes.txt']);
  await refused(openStore(dir, { timeoutMs: -1 }), 'INVALID_ARGUMENT', 'timeoutMs');
  expect(readdirSync(dir)).not.toContain('LOCK');
});
