// Runs the README's examples, and a transaction and a watch of the manual, against a real node and a real directory.
// The release run repeats them on other runtimes.
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { IS_LONG } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { namedPrograms } from '../support/manual-shell.js';
import { lacking, runs } from '../support/prerequisites.js';
import { readmeExample } from '../support/readme-examples.js';
import { readText, root } from '../support/workspace.js';

/** Inside the repository, so that the examples can import packages by name. */
const SCRATCH = join(root, '.reports');
const run = promisify(execFile);

let dir: string;
let env: NodeJS.ProcessEnv;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-readme-'));
  env = { ...process.env, NO_COLOR: '1', DENO_DIR: join(dir, 'deno'), DENO_NO_UPDATE_CHECK: '1' };
  await mkdir(SCRATCH, { recursive: true });
});
afterAll(() => rm(dir, { recursive: true, force: true }));

const saveBlock = async (name: string, code: string): Promise<string> => {
  const file = join(SCRATCH, `readme-${name}.mjs`);
  await writeFile(file, code);
  return file;
};

const otherRuntimes = () => [
  ['Bun', ['bun'], lacking(runs('bun', '--version'), 'install Bun 1.5 or later')],
  ['Deno', ['deno', 'run', '--allow-all', '--no-lock'], lacking(runs('deno', '--version'), 'install Deno')],
];
const RUNTIMES = [['this Node.js', [process.execPath], false], ...(IS_LONG ? otherRuntimes() : [])];

for (const [runtime, [command, ...flags], isMissing] of RUNTIMES) {
  describe.skipIf(isMissing)(`on ${runtime}`, () => {
    const runBlock = async (name: string, code: string): Promise<string> =>
      (await run(command, [...flags, await saveBlock(name, code)], { env })).stdout;

    test('the SDK examples run against a node', async () => {
      const node = await NodeProcess.start(join(dir, runtime, 'node'));
      try {
        const { bundled } = readmeExample('Import a client');
        expect(bundled).toContain('127.0.0.1:7447');
        const output = await runBlock('sdk', bundled.replace('127.0.0.1:7447', node.rpc));
        expect(output).toBe('alice\n');
        const programs = new Map(namedPrograms('docs/getting-started.md'));
        const transfer = ['db', 'bank', 'transfer']
          .map((name) => programs.get(`${name}.mjs`).replace(/^import .* from '\.\/.*/gm, ''))
          .join('');
        expect(await runBlock('transfer', transfer.replace('127.0.0.1:7447', node.rpc))).toBe('70 30\n');
        const [, frame, watch, printed] =
          /```js\n(.*?)```.*## Configuration with a watch.*?```js\n(.*?)```\n\n```text\n(.*?)```/s.exec(
            readText('docs/recipes.md'),
          );
        const program = frame.replace('127.0.0.1:7447', node.rpc).replace('// The recipe goes here.', watch);
        // Bun prints an object on several lines.
        expect((await runBlock('watch', program)).replace(/\n {2}(.*),\n/g, ' $1 ')).toBe(printed);
      } finally {
        await node.stop();
      }
    });

    test.runIf(IS_LONG)('the embedded store of the manual keeps its data', async () => {
      const [, program] = /```js\n(.*?)```/s.exec(readText('docs/embedded.md'));
      const code = program.replace('./data', join(dir, runtime, 'app-data'));
      for (const count of [1, 2]) expect(await runBlock('store', code)).toBe(`start number ${count}\nuser:ann 70\n`);
    });

    test.each(['Open a store', 'Embed nori-lsm', 'Install one component'])(
      '"%s" runs on a directory',
      async (heading) => {
        const { bundled, output } = readmeExample(heading);
        expect(bundled).toContain('./my-');
        expect(await runBlock('library', bundled.replace('./my-', join(dir, runtime, 'my-')))).toBe(output);
      },
    );
  });
}
