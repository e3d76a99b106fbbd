// Follows the first steps of the README, and then docs/getting-started.md, in a fresh copy of the repository. Needs the
// npm registry.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { environment } from '../packages/norikv-server/test/node-process.js';
import { namedPrograms, shellBlocks } from './manual-shell.js';
import { IS_CI, skipping } from './prerequisites.js';
import { copyWorkingTree } from './working-tree.js';
import { readText } from './workspace.js';

const PAGE = 'docs/getting-started.md';
/** The first `npm start` installs and builds. */
const FIRST_START_MS = 100_000;
const steps = [...readText(PAGE).matchAll(/^```console\n\$ (.*?)\n(.*?)^```/gms)].map((match) => match.slice(1));

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry)'))(PAGE, { timeout: 60_000 }, () => {
  let scratch: string;
  let project: string;
  let readmeOutput: string;
  let stopNode: () => Promise<unknown>;
  const env = environment({ npm_config_audit: 'false', npm_config_fund: 'false', FORCE_COLOR: '0' });
  const run = (commands, cwd) =>
    promisify(execFile)('sh', ['-euc', commands], { cwd, env }).then(
      ({ stdout }) => stdout,
      ({ message, stdout }) => expect.fail(message + stdout),
    );

  /** Returns the node's client address. */
  const startNode = async (command, cwd, timeoutMs = 60_000) => {
    const onFreePorts = `${command.trim()} --rpc-addr 127.0.0.1:0 --http-addr 127.0.0.1:0`;
    const shell = spawn('sh', ['-c', onFreePorts], { cwd, env, detached: true });
    const closed = once(shell, 'close');
    stopNode = () => {
      if (shell.exitCode === null && shell.signalCode === null) process.kill(-shell.pid, 'SIGINT');
      return closed;
    };
    let output = '';
    for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk));
    await vi.waitFor(() => expect(output).toMatch(/^norikv ready .*\n/m), timeoutMs);
    return / rpc=(\S+)/.exec(output)[1];
  };

  /** Returns what the README's first program prints. */
  const followReadme = async (clone) => {
    const [start, ...commands] = shellBlocks('README.md')[0].replace(/ +#.*/g, '').trim().split('\n');
    const rpc = await startNode(`${start} --`, clone, FIRST_START_MS);
    for (const command of commands) await run(`${command} --endpoints ${rpc}`, clone);
    const [, program] = /```ts\n(.*?)```/s.exec(readText('README.md'));
    writeFileSync(join(clone, 'example.mjs'), program.replace('127.0.0.1:7447', rpc));
    const output = await run('node example.mjs', clone);
    await stopNode();
    return output;
  };

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'norikv getting started-'));
    const clone = join(scratch, 'norikv');
    mkdirSync(clone);
    copyWorkingTree(clone);
    readmeOutput = await followReadme(clone);
    const [install, start, ...others] = shellBlocks(PAGE);
    await run(install, clone);
    project = (await run(`${install}pwd`, clone)).trim().split('\n').at(-1);
    const rpc = await startNode(start, project);
    for (const [name, text] of namedPrograms(PAGE)) {
      writeFileSync(join(project, name), text.replace('127.0.0.1:7447', rpc));
    }
    for (const block of others) await run(block.replaceAll('127.0.0.1:7447', rpc), project);
  }, 600_000);

  afterAll(async () => {
    await stopNode?.();
    rmSync(scratch, { recursive: true, force: true });
  }, 60_000);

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
