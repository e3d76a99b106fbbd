import { randomBytes } from 'node:crypto';
import { truncate } from 'node:fs/promises';
import { type FileSystem, nodeFileSystem } from 'nori-io';
import { expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { withDirectory } from '../../cli/norikv.js';

const MIB = 1024 * 1024;

test.each([MIB - 4, MIB - 3, MIB, 2 * MIB + 1])('loads a file of %d bytes', (size) =>
  withDirectory(async (dir) => {
    const [file, content] = [new AtomicFile(nodeFileSystem, `${dir}/meta`), randomBytes(size)];
    await file.save(content);
    expect(content.equals((await file.load())!)).toBe(true);
  }),
);

test('reports a large damaged file without holding it in memory', () =>
  withDirectory(async (dir) => {
    let largestRead = 0;
    const open: FileSystem['open'] = async (path, mode) => {
      const opened = await nodeFileSystem.open(path, mode);
      const read = opened.read.bind(opened);
      opened.read = (buffer, position) => {
        largestRead = Math.max(largestRead, buffer.length);
        return read(buffer, position);
      };
      return opened;
    };
    const file = new AtomicFile({ ...nodeFileSystem, open }, `${dir}/meta`);
    await file.save(Uint8Array.of(1));
    await truncate(`${dir}/meta`, 16 * MIB);
    await expect(file.load()).rejects.toThrow('meta is damaged');
    expect(largestRead).toBe(MIB);
  }));
