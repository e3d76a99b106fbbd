// Interrupted and incomplete reads and writes.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { type File, nodeFileSystem } from 'nori-io';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

let dir: string;
let file: File;

beforeEach(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'nori-file-'));
  file = await nodeFileSystem.open(path.join(dir, 'a'), 'create');
  await file.write([Buffer.from('hello')], 0);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await file.close();
  fs.rmSync(dir, { recursive: true });
});

const interrupted = Object.assign(new Error('EINTR: interrupted system call, read'), { code: 'EINTR' });

test('an interrupted read is retried', async () => {
  vi.spyOn(fs, 'read').mockImplementationOnce(((...args: unknown[]) =>
    (args.at(-1) as (e: Error) => void)(interrupted)) as never);
  vi.spyOn(fs, 'readSync').mockImplementationOnce(() => {
    throw interrupted;
  });
  const buffer = Buffer.alloc(5);
  expect(await file.read(buffer, 0)).toBe(5);
  expect(buffer.toString()).toBe('hello');
  expect(file.readSync(buffer.fill(0), 0)).toBe(5);
  expect(buffer.toString()).toBe('hello');
});

test('a write that makes no progress fails', async () => {
  vi.spyOn(fs, 'write').mockImplementation(((...args: unknown[]) =>
    (args.at(-1) as (e: null, n: number) => void)(null, 0)) as never);
  vi.spyOn(fs, 'writeSync').mockReturnValue(0);
  await expect(file.write([Buffer.from('a')], 0)).rejects.toMatchObject({ code: 'IO_FAILED' });
  expect(() => file.writeSync(Buffer.from('a'), 0)).toThrow(expect.objectContaining({ code: 'IO_FAILED' }));
});

test('a read fails if its buffer is detached meanwhile', async () => {
  const buffer = new Uint8Array(10);
  const reading = file.read(buffer, 0);
  structuredClone(buffer, { transfer: [buffer.buffer] });
  await expect(reading).rejects.toMatchObject({ code: 'IO_INVALID_ARGUMENT' });
});

test('modifiedMsSync reports the last write, not the last rename', async () => {
  const writtenMs = file.modifiedMsSync!();
  fs.linkSync(file.path, path.join(dir, 'b'));
  fs.unlinkSync(file.path);
  expect(file.modifiedMsSync!()).toBe(writtenMs);
  fs.utimesSync(path.join(dir, 'b'), 1, 1);
  expect(file.modifiedMsSync!()).toBe(1000);
});
