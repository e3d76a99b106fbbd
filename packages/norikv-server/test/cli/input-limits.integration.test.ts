// Inputs that the command reads whole, when they are huge or endless.
import { execFileSync } from 'node:child_process';
import { open, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readBoundedFile } from '../../src/adapters/process/bounded-input.js';
import { openCursorFile } from '../../src/cli/cursor-file.js';
import { loadNodeConfig } from '../../src/cli/node-options.js';
import { withDirectory } from './norikv.js';

test('a configuration file may have 1 MiB, and a larger one is refused by name', () =>
  withDirectory(async (dir) => {
    const config = join(dir, 'norikv.yaml');
    await writeFile(config, 'node-id: db7\n#'.padEnd(2 ** 20, '-'));
    expect((await loadNodeConfig({ config })).config.nodeId).toBe('db7');
    for (const size of [2 ** 20 + 1, 2 ** 33]) {
      await truncate(config, size);
      await expect(loadNodeConfig({ config })).rejects.toThrow(`${config} cannot be read: it is larger than 1 MiB`);
      await expect(openCursorFile(config)).rejects.toThrow('is not a small regular file');
    }
  }));

describe.skipIf(process.platform === 'win32')('without a size', () => {
  test('an endless device is refused', async () => {
    await expect(loadNodeConfig({ config: '/dev/zero' })).rejects.toThrow('larger than 1 MiB');
  });

  test('a pipe is read up to the limit, and refused beyond it while its writer is still open', () =>
    withDirectory(async (dir) => {
      const pipe = join(dir, 'pipe');
      execFileSync('mkfifo', [pipe]);
      const [bytes] = await Promise.all([readBoundedFile(pipe, 4), writeFile(pipe, 'four')]);
      expect(new TextDecoder().decode(bytes)).toBe('four');

      const reading = readBoundedFile(pipe, 4);
      const writer = await open(pipe, 'w');
      await writer.write('seven');
      expect(await reading.finally(() => writer.close())).toBeUndefined();
    }));
});
