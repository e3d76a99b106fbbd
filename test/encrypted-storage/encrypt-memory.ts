// A setup file that puts encryption on top of every `MemoryFileSystem`, and fails a test that reuses a key stream. One
// recorder sees all disks of a file, so the copies that `crash` and `kill` return count as forked directories.

import {
  encryptedFileSystem,
  type File,
  type FileSystem,
  generateEncryptionKey,
  Keyring,
  type OpenMode,
} from 'nori-io';
import { KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, expect } from 'vitest';
import { decodeHeader, HEADER_BYTES } from '../../packages/nori-io/src/encryption/header.js';
import { KeyStream } from '../../packages/nori-io/src/encryption/key-stream.js';
import { isCrashTest } from './crash-tests.js';

const keys = Keyring.from([generateEncryptionKey()]);
const recorder = new KeyStreamRecorder();
const layers = new WeakMap<MemoryFileSystem, FileSystem>();
const { prototype } = MemoryFileSystem;
const plain = { open: prototype.open, openSync: prototype.openSync, stat: prototype.stat, encryption: undefined };

const baseOf = (fs: MemoryFileSystem): FileSystem =>
  new Proxy(fs, { get: (_, name) => (Object.hasOwn(plain, name) ? plain : fs)[name]?.bind?.(fs) });

const layerOf = (fs: MemoryFileSystem): FileSystem => {
  if (!layers.has(fs)) layers.set(fs, encryptedFileSystem(recorder.wrap(baseOf(fs)), keys));
  return layers.get(fs)!;
};

/** Tests plant damage by overwriting, which the layer refuses. This file changes the ciphertext as a bad disk would. */
const openToDamage = (fs: MemoryFileSystem, path: string): File => {
  const stored = baseOf(fs).openSync(path, 'write');
  const start = new Uint8Array(HEADER_BYTES);
  const header = decodeHeader(start.subarray(0, stored.readSync(start, 0)), path);
  if (typeof header !== 'object') return stored;
  const file = encryptedFileSystem({ openSync: () => stored }, keys).openSync(path, 'write');
  file.writeSync = (bytes, at) =>
    stored.writeSync(Buffer.concat(new KeyStream(keys.current, header.salt).encrypt([bytes], at)), HEADER_BYTES + at);
  file.write = async (buffers, at) => file.writeSync(Buffer.concat(buffers), at);
  return file;
};

const isCalledByTest = (): boolean => {
  // The Raft simulation turns stack traces off.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit ||= 10;
  const { stack } = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return !/nori-\w+\/src\//.test(stack!);
};

for (const name of ['open', 'openSync', 'stat']) {
  prototype[name] = function (path: string, mode: OpenMode) {
    if (mode === 'write' && isCalledByTest()) return openToDamage(this, path);
    return (path.includes('/CURRENT') ? baseOf(this) : layerOf(this))[name](path, mode);
  };
}
Object.defineProperty(prototype, 'encryption', {
  get() {
    return layerOf(this).encryption;
  },
});

beforeEach(({ task, skip }) => {
  if (!isCrashTest(task.file.name, task.location?.line ?? 1, task.name)) skip();
});

afterEach(({ task }) => {
  task.meta.encryptedBytes = recorder.bytes;
  recorder.bytes = 0;
  // A repair copies the stored bytes of a damaged manifest, and with them the damage that the test planted.
  expect(recorder.violations.splice(0).filter((text) => !/\/lost\/\d+\/MANIFEST/.test(text))).toEqual([]);
});
