// Runs `npm start` in a fresh copy of the repository, and then follows docs/getting-started.md there. Each test continues
// from the one before. Needs the npm registry.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { environment } from '../../packages/norikv-server/test/node-process.js';
import { install, launch, PAGE, run, start, steps } from '../docs/getting-started.js';
import { namedPrograms, shellBlocks } from '../support/manual-shell.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { readmeExample } from '../support/readme-examples.js';
import { copyWorkingTree } from '../support/working-tree.js';

const WAIT = { timeout: 100_000, interval: 5 };
const isSkipped = skipping(!IS_CI, 'set CI=true (needs the npm registry)');
let scratch: string;
let clone: string;

const node = async (...args: string[]) =>
  (await promisify(execFile)(process.execPath, args, { cwd: clone, env: environment() })).stdout;

const npmStart = () => {
  const args = ['start', '--', '--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0'];
  const child = spawn('npm', args, { cwd: clone, detached: true, env: environment({ NODE_ENV: 'production' }) });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const kill = async () => {
    if (isRunning()) process.kill(-child.pid!, 'SIGKILL');
    await closed;
  };
  onTestFinished(kill);
  const until = async (condition: () => boolean) => {
    await vi.waitUntil(() => condition() || !isRunning(), WAIT);
    if (isRunning()) return;
    await closed;
    throw new Error(output);
  };
  const ready = async () => {
    await until(() => /^norikv ready .*\n/m.test(output));
    return { output, rpc: / rpc=(\S+)/.exec(output)![1]!, http: / http=(\S+)/.exec(output)![1]! };
  };
  return { kill, until, ready };
};

beforeAll(() => {
  if (isSkipped) return;
  // The page creates its project beside the clone.
  scratch = mkdtempSync(join(tmpdir(), 'norikv first start-'));
  clone = join(scratch, 'norikv');
  copyWorkingTree(clone);
});
afterAll(() => scratch && rmSync(scratch, { recursive: true, force: true }));

describe.skipIf(isSkipped)('npm start', () => {
  test('serves the README after interrupted runs, without installing the development tools', async () => {
    for (const path of ['node_modules', 'node_modules/.pnpm', 'node_modules/zod', 'packages/nori-lsm/dist']) {
      const started = npmStart();
      await started.until(() => existsSync(join(clone, path)));
      await started.kill();
    }
    const { rpc, http } = await npmStart().ready();
    await node('bin/norikv.js', 'put', 'user:42', 'ann', '--endpoints', rpc);
    expect(await node('bin/norikv.js', 'get', 'user:42', '--endpoints', rpc)).toBe('ann\n');
    const example = readmeExample('Import a client').bundled;
    writeFileSync(join(clone, 'example.mjs'), example.replace('127.0.0.1:7447', rpc));
    expect(await node('example.mjs')).toBe('alice\n');
    expect(await (await fetch(http, { headers: { accept: 'text/html' } })).text()).toContain('<title>NoriKV');
    expect(existsSync(join(clone, 'node_modules/vitest'))).toBe(false);
  });

  test('neither installs nor builds when nothing has changed', async () => {
    const builtAtMs = () => statSync(join(clone, 'packages/norikv-server/dist/cli.cjs')).mtimeMs;
    const before = builtAtMs();
    expect((await npmStart().ready()).output).not.toContain('installing');
    expect(builtAtMs()).toBe(before);
  });

  test('picks up changed source whatever its date', async () => {
    const main = join(clone, 'packages/norikv-server/src/cli/main.ts');
    writeFileSync(main, `console.log('changed source');\n${readFileSync(main, 'utf8')}`);
    utimesSync(main, 1, 1);
    expect((await npmStart().ready()).output).toContain('changed source');
    expect(await node('bin/norikv.js', '--version')).toContain('changed source');
  });

  test('names a deleted source file instead of running the previous build', async () => {
    rmSync(join(clone, 'packages/norikv-server/src/cli/put.ts'));
    await expect(npmStart().ready()).rejects.toThrow('Could not resolve "./put.js"');
  });
});

describe.skipIf(isSkipped)(PAGE, { timeout: 60_000 }, () => {
  let project: string;
  let readmeOutput: string;
  let stopNode: () => Promise<unknown>;

  /** Returns the node's client address. */
  const startNode = (command, cwd, timeoutMs = 60_000) => {
    const node = launch(`${command.trim()} --rpc-addr 127.0.0.1:0 --http-addr 127.0.0.1:0`, cwd);
    stopNode = node.stop;
    return node.ready(timeoutMs);
  };

  /** Returns what the README's first program prints. */
  const followReadme = async () => {
    const [start, ...commands] = shellBlocks('README.md')
      .find((block) => block.startsWith('npm start'))
      .replace(/ +#.*/g, '')
      .trim()
      .split('\n');
    const rpc = await startNode(`${start} --`, clone, WAIT.timeout);
    for (const command of commands) await run(`${command} --endpoints ${rpc}`, clone);
    const program = readmeExample('Import a client').bundled;
    writeFileSync(join(clone, 'example.mjs'), program.replace('127.0.0.1:7447', rpc));
    const output = await run('node example.mjs', clone);
    await stopNode();
    return output;
  };

  beforeAll(async () => {
    // Undo what the tests above have changed.
    copyWorkingTree(clone);
    readmeOutput = await followReadme();
    await run(install, clone);
    project = (await run(`${install}pwd`, clone)).trim().split('\n').at(-1);
    const rpc = await startNode(start, project);
    for (const [name, text] of namedPrograms(PAGE)) {
      writeFileSync(join(project, name), text.replace('127.0.0.1:7447', rpc));
    }
  }, 600_000);

  afterAll(async () => void (await stopNode?.()), 60_000);

  test("the README's first program prints its documented output", () => expect(readmeOutput).toBe('alice\n'));

  describe.each([
    ['in order', steps],
    ['again, in reverse', steps.toReversed()],
  ])('%s', (_, order) => {
    test.each(order)('%s prints its documented output', async (command, documented) => {
      const [shown, omitted] = documented.split('…');
      const output = await run(command, project);
      expect(omitted === undefined ? output : output.slice(0, shown.length)).toBe(shown);
    });
  });
});
