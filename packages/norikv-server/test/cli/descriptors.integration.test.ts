// The re-execution of `norikv start`, and settings that name inherited descriptors.
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { mayNeedDescriptor } from '../../src/cli/peek-settings.js';
import { NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const KEY = Buffer.alloc(32, 7).toString('base64');

describe.skipIf(process.platform !== 'linux')('on Linux', { timeout: 30_000 }, () => {
  test.each([
    ['a flag', 'exec "$@" --encryption-key-file /dev/fd/3 3< key'],
    ['a variable', 'NORIKV_ENCRYPTION_KEY_FILE=/proc/self/fd/3 exec "$@" 3< <(cat key)'],
    ['a piped configuration', 'exec "$@" --config /dev/stdin 3< key < <(echo encryption-key-file: /dev/fd/3)'],
    ['process substitution', 'exec "$@" --config <(echo encryption-key-file: /dev/stdin) < <(cat key)'],
  ])('a key arrives through a descriptor in %s', (_, script) =>
    withDirectory(async (dir) => {
      writeFileSync(join(dir, 'key'), KEY, { mode: 0o600 });
      const wrapper = ['bash', '-c', `cd "$0"; ${script}`, dir];
      const node = await NodeProcess.start(join(dir, 'data'), ['--encryption-key-once'], { wrapper });
      expect(await node.stop()).toBe(0);
      expect(node.log).toContain('Loaded the encryption keys');
    }),
  );

  test('only settings that may name a descriptor prevent the re-execution', () =>
    withDirectory(async (dir) => {
      const file = (name: string, text: string, encoding: BufferEncoding = 'utf8') => {
        writeFileSync(join(dir, name), text, encoding);
        return join(dir, name);
      };
      const link = join(dir, 'link');
      symlinkSync('/dev/fd/9', link);
      for (const [args, env, expected] of [
        [[`--encryption-key-file=${link}`], {}, true],
        [[], { NORIKV_ENCRYPTION_KEY_FILE: `"${link}"\r` }, true],
        [['--config', file('a', `{ encryption-key-file: "${link}" }`)], {}, true],
        [[], { NORIKV_CONFIG: file('b', '\ufeffencryption-key-file: /dev/fd/3\r\n') }, true],
        [['--config', file('c', 'zone: a # or /dev/fd/3\n')], { OTHER: '/dev/fd/3' }, false],
        [['--encryption-key-file', '/dev/stdin', '--config', join(dir, 'missing')], {}, false],
      ] as const) {
        expect(mayNeedDescriptor(args, env), JSON.stringify([args, env])).toBe(expected);
      }
    }));

  test('stdin may be a socket, as under a Node.js parent', async () => {
    const { text } = await norikv(['config', 'print', '--config', '/dev/stdin'], { input: Buffer.from('zone: far') });
    expect(text).toContain('far');
  });

  test("a descriptor that was not passed is an error, even if the number is one of the runtime's pipes", async () => {
    const { code, stderr } = await norikv(['start', '--config', '/dev/fd/4']);
    expect([code, stderr]).toEqual([2, expect.stringContaining('descriptor that was not passed')]);
  });

  test('the process re-executes once, even if the loader removes its variable', () =>
    withDirectory(async (dir) => {
      // glibc does that for a program with a file capability. The exit ends an endless series.
      const preload = `const fs = require('node:fs');
        if (require('node:worker_threads').isMainThread) fs.appendFileSync(__dirname + '/starts', '.');
        if (fs.statSync(__dirname + '/starts').size > 2) process.exit(9);
        delete process.env.GLIBC_TUNABLES;
        require('node:os').totalmem = () => 960 * 2 ** 20;
        require('node:module').syncBuiltinESMExports();`;
      writeFileSync(join(dir, 'loader.cjs'), preload);
      const node = await NodeProcess.start(join(dir, 'data'), [], { execArgv: ['-r', join(dir, 'loader.cjs')] });
      expect(await node.stop()).toBe(0);
      expect(readFileSync(join(dir, 'starts'), 'utf8')).toBe('..');
    }));
});
