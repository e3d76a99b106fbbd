// Runs the first example of each package's README, and the recipes, with plain Node as example.mjs in an empty folder.
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { examplesWithOutput } from '../support/manual-shell.js';
import { readText, root, workspacePackages } from '../support/workspace.js';

const run = promisify(execFile);
/** The node address in the client's example. */
const NODE_ADDRESS = '127.0.0.1:7447';

let scratch: string;
/** Links to all workspace packages, in place of an installation. */
let modules: string;

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), 'nori-first-'));
  modules = join(scratch, 'node_modules');
  await mkdir(modules);
  await symlink(root, join(modules, 'norikv'));
  for (const { folder } of workspacePackages()) await symlink(join(root, 'packages', folder), join(modules, folder));
});
afterAll(() => rm(scratch, { recursive: true, force: true }));

/** The first program in a text, and its documented output. */
const firstExample = (text: string) =>
  /^```js\n(.*?)^```\n\n```text\n(.*?)^```$/ms.exec(text)!.slice(1) as [program: string, output: string];

const runProgram = async (name: string, program: string): Promise<string> => {
  const dir = join(scratch, name);
  await mkdir(dir);
  await writeFile(join(dir, 'example.mjs'), program);
  return (await run(process.execPath, ['example.mjs'], { cwd: dir })).stdout;
};

const ALONE = ['nori-io', 'nori-lsm', 'nori-observe', 'nori-sstable', 'nori-wal', 'norikv-protocol'];

test.each(ALONE)('%s: the first example prints its documented output', async (name) => {
  const [program, output] = firstExample(readText(`packages/${name}/README.md`));
  expect(await runProgram(name, program)).toBe(output);
});

test.each([
  ['norikv-client', 'packages/norikv-client/README.md'],
  ['guide', 'docs/sdks/typescript.md'],
  ['web', 'docs/sdks/web.md'],
])('%s: the first example prints its documented output, twice', { timeout: 60_000 }, async (name, page) => {
  const examples = examplesWithOutput(page, 'js').slice(0, 1);
  expect(examples).not.toEqual([]);
  const node = await NodeProcess.start(join(scratch, `${name}-data`));
  try {
    for (const [at, [program, output]] of [...examples, ...examples].entries()) {
      expect(program).toContain(NODE_ADDRESS);
      expect(await runProgram(`${name}-${at}`, program.replace(NODE_ADDRESS, node.rpc))).toBe(output);
    }
  } finally {
    await node.stop();
  }
});

test('every recipe prints its documented output', { timeout: 120_000 }, async () => {
  const [introduction, ...recipes] = readText('docs/recipes.md').split('\n## ');
  const [, frame] = /^```js\n(.*?)^```/ms.exec(introduction);
  expect(frame).toContain(NODE_ADDRESS);
  expect(recipes).not.toEqual([]);
  const node = await NodeProcess.start(join(scratch, 'recipes-data'));
  try {
    // test/clients/sqlite-recipe.release.test.ts runs the one in Python.
    for (const recipe of recipes.filter((each) => !each.startsWith('A copy in SQLite'))) {
      const [title] = recipe.split('\n');
      const [code, output] = firstExample(recipe);
      const program = frame.replace(NODE_ADDRESS, node.rpc).replace('// The recipe goes here.', () => code);
      expect(await runProgram(title, program), title).toBe(output);
    }
  } finally {
    await node.stop();
  }
});

test('the migration recipe keeps expiries and concurrent edits, and restores no deleted record', async () => {
  const page = readText('docs/recipes.md');
  const [, frame] = /^```js\n(.*?)^```/ms.exec(page);
  const [recipe] = firstExample(page.slice(page.indexOf('## Migrate all records')));
  const trial = `
    const keys = Array.from({ length: 1200 }, (_, i) => 'old:' + String(i).padStart(4, '0'));
    await Promise.all(keys.map((key) => db.putJson(key, { email: key, edits: 0 }, { ttlMs: 600_000 })));
    // Each record changes after the migration has listed it, and while that updates it.
    const updateJson = db.updateJson.bind(db);
    const edit = (member) => ({ ...member, edits: member.edits + 1 });
    const change = (key) => (key.at(-1) === 48 ? db.delete(key) : updateJson(key, edit, { keepTtl: true }));
    db.updateJson = (key, ...rest) => Promise.all([change(key), updateJson(key, ...rest)]);
    await migrate('old:');
    db.updateJson = updateJson;
    await migrate('old:');
    const kinds = {};
    for await (const { key, value, expiresAtMs } of db.scan({ prefix: 'old:', as: 'json', withExpiry: true })) {
      const kind = [value.format, value.edits, value.emails[0] === key, expiresAtMs > 0].join();
      kinds[kind] = (kinds[kind] ?? 0) + 1;
    }
    console.log(JSON.stringify(kinds));`;
  const node = await NodeProcess.start(join(scratch, 'migration-data'));
  onTestFinished(() => node.stop());
  const program = frame.replace(NODE_ADDRESS, node.rpc).replace('// The recipe goes here.', () => recipe + trial);
  expect((await runProgram('migration', program)).trim().split('\n').at(-1)).toBe('{"2,1,true,true":1080}');
}, 120_000);
