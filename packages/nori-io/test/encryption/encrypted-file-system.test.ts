import { createCipheriv } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { bytesByKey, crc32c, encryptedFileSystem, Keyring, nodeFileSystem } from 'nori-io';
import { KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { KeyStream } from '../../src/encryption/key-stream.js';
import { A, B, idOf, readFile, writeAt } from './helpers.js';

const TEXT = Buffer.from('The quick brown fox jumps over the lazy dog');
const REFUSED = { code: 'IO_INVALID_ARGUMENT' };

const setUp = async () => {
  const base = new MemoryFileSystem();
  const fs = encryptedFileSystem(base, [A]);
  await writeAt(fs, '/old', TEXT);
  return { base, fs };
};

test('reads the golden file of format 1', () => {
  const path = fileURLToPath(new URL('./golden/v1.bin', import.meta.url));
  expect(readFile(encryptedFileSystem(nodeFileSystem, [B, A]), path)).toEqual(TEXT);
});

test('any range reads as it was written, and sizes leave out the header', async () => {
  const { fs } = await setUp();
  const rng = new Rng(seedFromEnv());
  const data = rng.bytes(3000);
  const file = fs.openSync('/new', 'create');
  for (let at = 0, count = 0; at < data.length; at += count) {
    const part = data.subarray(at, at + (count = rng.int(100)));
    if (rng.chance(0.5)) file.writeSync(part, at);
    else await file.write([part.subarray(0, 7), part.subarray(7)], at);
  }
  expect([file.sizeSync(), (await fs.stat('/new'))?.sizeBytes]).toEqual([3000, 3000]);
  for (let i = 0; i < 100; i++) {
    const [at, buffer] = [rng.int(3100), new Uint8Array(rng.int(200))];
    const count = i % 2 ? file.readSync(buffer, at) : await file.read(buffer, at);
    expect(Buffer.compare(buffer.subarray(0, count), data.subarray(at, at + buffer.length))).toBe(0);
  }
  expect(() => file.readSync(new Uint8Array(1), -1)).toThrow('an offset must be');
});

test('the counter carries beyond 32 bits', () => {
  const [key, salt] = [Keyring.from([A]).current!, new Uint8Array(32)];
  const iv = Buffer.from('ffffffff'.padStart(32, '0'), 'hex');
  const stream = createCipheriv('aes-256-ctr', key.derive(salt, 'nori file 1'), iv).update(Buffer.alloc(48));
  expect(new KeyStream(key, salt).encrypt([Buffer.alloc(29)], 2 ** 36 + 3)).toEqual([stream.subarray(19)]);
});

test('refuses a used offset: on any handle, after a truncation and after a failed write', async () => {
  const { base, fs } = await setUp();
  const file = await fs.open('/new', 'create');
  await fs.link('/new', '/link');
  const second = await fs.open('/link', 'write-through');
  await second.write([TEXT], 0);
  await expect(file.write([TEXT], TEXT.length - 1)).rejects.toMatchObject(REFUSED);
  await file.truncate(0);
  expect(() => second.writeSync(TEXT, 0)).toThrow('key stream');
  base.inject({ on: 'write', code: 'IO_NO_SPACE' });
  await expect(file.write([TEXT], 100)).rejects.toMatchObject({ code: 'IO_NO_SPACE' });
  await expect(file.write([TEXT], 100)).rejects.toMatchObject(REFUSED);
});

test('refuses to append to a closed file, to that of another layer, and to a plaintext file', async () => {
  const { base, fs } = await setUp();
  await encryptedFileSystem(base, [A]).open('/other', 'create');
  await writeAt(base, '/plain', TEXT);
  for (const path of ['/old', '/other', '/plain']) {
    await expect(writeAt(fs, path, TEXT, TEXT.length)).rejects.toMatchObject(REFUSED);
  }
  expect(readFile(fs, '/plain')).toEqual(TEXT);
});

test.each([
  ['close', (file) => file.close()],
  ['closeSync', (file) => file.closeSync()],
  ['reset', (file) => file.encryption.reset()],
])('%s retires the salt for all handles of a file', async (_, retire) => {
  const { fs } = await setUp();
  const creator = await fs.open('/new', 'create');
  const other = await fs.open('/new', 'write');
  await other.write([TEXT], 0);
  await retire(creator);
  await expect(other.write([TEXT], TEXT.length)).rejects.toMatchObject(REFUSED);
});

test('a reset changes the key stream, and preallocation reveals none', async () => {
  const { base, fs } = await setUp();
  const before = readFile(base, '/old').subarray(64);
  const file = await fs.open('/old', 'write');
  await file.encryption!.reset();
  await file.encryption!.preallocate(0, TEXT.length);
  expect(readFile(base, '/old').subarray(64)).toEqual(Buffer.alloc(TEXT.length));
  await file.write([TEXT], 0);
  expect(readFile(base, '/old').subarray(64)).not.toEqual(before);
  expect(readFile(fs, '/old')).toEqual(TEXT);
});

test('a missing key is named, and a newer format is refused', async () => {
  const { base, fs } = await setUp();
  const missing = { code: 'IO_KEY_MISSING', keyId: idOf(A) };
  await expect(encryptedFileSystem(base, [B]).open('/old', 'read')).rejects.toMatchObject(missing);
  const bytes = readFile(base, '/old');
  bytes[8] = 2;
  bytes.writeUInt32LE(crc32c(bytes, 0, 60), 60);
  await writeAt(base, '/old', bytes);
  await expect(fs.open('/old', 'read')).rejects.toMatchObject({ code: 'IO_UNSUPPORTED' });
});

test('a garbled header is damage, and neither plaintext nor a missing key', async () => {
  const { base, fs } = await setUp();
  const rng = new Rng(seedFromEnv());
  const intact = readFile(base, '/old');
  for (let round = 0; round < 512 + roundsFromEnv(100, 5000); round++) {
    const bytes = Buffer.from(intact);
    if (round < 512) bytes[round >> 3] ^= 1 << (round & 7);
    else for (let at = rng.int(64), left = rng.range(1, 7); left > 0; left--) bytes[at++] ^= rng.range(1, 255);
    await writeAt(base, '/old', bytes);
    expect(() => fs.openSync('/old', 'read')).toThrow('is damaged');
  }
});

test('a file that ends within its header is empty, and a failed creation leaves none', async () => {
  const { base, fs } = await setUp();
  for (let size = 64; size >= 0; size--) {
    await base.openSync('/old', 'write').truncate(size);
    expect([readFile(fs, '/old').length, (await fs.stat('/old'))?.sizeBytes]).toEqual([0, 0]);
  }
  base.inject({ on: 'write', code: 'IO_NO_SPACE' });
  await expect(fs.open('/new', 'create')).rejects.toMatchObject({ code: 'IO_NO_SPACE' });
  expect(await fs.readdir('/')).toEqual(['old']);
});

test('bytesByKey needs no key, and counts a file that is renamed meanwhile', async () => {
  const { base } = await setUp();
  await base.mkdir('/d/sub');
  await writeAt(base, '/d/a', TEXT);
  await base.rename('/old', '/d/b');
  await writeAt(encryptedFileSystem(base, [B]), '/d/sub/c', TEXT);
  base.onRead = (path) => (path === '/d/a' ? base.rename('/d/b', '/d/z') : undefined);
  expect(await bytesByKey(base, '/d')).toEqual({ plaintext: 43, [idOf(A)]: 107, [idOf(B)]: 107 });
});

test('the recorder reports copies of a file that diverge', async () => {
  const { base } = await setUp();
  const recorder = new KeyStreamRecorder();
  for (const text of ['ab', 'ab', 'ac']) await writeAt(recorder.wrap(base.kill()), '/old', Buffer.from(text), 164);
  expect(recorder.violations).toEqual(['/old reuses its key stream at offset 101']);
});
