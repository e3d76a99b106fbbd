// Tests in Jest, contexts of node:vm and preload scripts have built-in classes of their own.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import vm from 'node:vm';
import { IoError, isBytes, nodeFileSystem } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test, vi } from 'vitest';

const foreign = vm.runInNewContext('new Uint8Array([1, 2, 3])') as Uint8Array;

test('isBytes accepts a Uint8Array from another realm, and no other type', () => {
  expect(foreign instanceof Uint8Array).toBe(false);
  for (const bytes of [foreign, new Uint8Array(1), Buffer.from('a')]) expect(isBytes(bytes)).toBe(true);
  const others = [undefined, null, 'a', [1], new ArrayBuffer(1), new DataView(new ArrayBuffer(1)), new Int8Array(1)];
  for (const other of [...others, { length: 1 }, vm.runInNewContext('new Uint16Array(1)')]) {
    expect(isBytes(other)).toBe(false);
  }
});

test('files read and write buffers from another realm', async () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'nori-realm-'));
  try {
    for (const [each, place] of [[nodeFileSystem, dir] as const, [new MemoryFileSystem(), '/'] as const]) {
      const file = await each.open(path.join(place, 'a'), 'create');
      await file.write([foreign], 0);
      file.writeSync(foreign, 3);
      const read = vm.runInNewContext('new Uint8Array(6)') as Uint8Array;
      expect(await file.read(read, 0)).toBe(6);
      expect(file.readSync(read, 0)).toBe(6);
      expect([...read]).toEqual([1, 2, 3, 1, 2, 3]);
      await file.close();
    }
  } finally {
    fs.rmSync(dir, { recursive: true });
  }
});

test('an error of another copy of this package is an IoError', async () => {
  vi.resetModules();
  const copy = await import('../src/io-error.js');
  const error = copy.ioError('IO_NO_SPACE', 'write', '/a');
  expect(copy.IoError).not.toBe(IoError);
  expect(error).toBeInstanceOf(IoError);
  for (const other of [new Error('a'), undefined, { name: 'IoError', code: 'a', path: 'b' }]) {
    expect(other).not.toBeInstanceOf(IoError);
  }
});
