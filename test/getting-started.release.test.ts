// Follows docs/getting-started.md from a fresh copy of the repository. Needs the npm registry.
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
const steps = [...readText(PAGE).matchAll(/^```console\n\$ (.*?)\n(.*?)^```/gms)].map((match) => match.slice(1));

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry)'))(PAGE, { timeout: 60_000 }, () => {
  let scratch: string;
  let project: string;
  let stopNode: () => Promise<unknown>;
  const env = environment({ npm_config_audit: 'false', npm_config_fund: 'false', FORCE_COLOR: '0' });
  const run = (commands, cwd) =>
    promisify(execFile)('sh', ['-euc', commands], { cwd, env }).then(
      ({ stdout }) => stdout,
      ({ message, stdout }) => expect.fail(message + stdout),
    );

  /** Returns the node's client address. */
  const startNode = async (command) => {
    const onFreePorts = `${command.trim()} --rpc-addr 127.0.0.1:0 --http-addr 127.0.0.1:0`;
    const shell = spawn('sh', ['-c', onFreePorts], { cwd: project, env, detached: true });
    const closed = once(shell, 'close');
    stopNode = () => {
      if (shell.exitCode === null) process.kill(-shell.pid, 'SIGINT');
      return closed;
    };
    let output = '';
    for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk));
    await vi.waitFor(() => expect(output).toMatch(/^norikv ready .*\n/m), 60_000);
    return / rpc=(\S+)/.exec(output)[1];
  };

  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), 'norikv getting started-'));
    const clone = join(scratch, 'norikv');
    mkdirSync(clone);
    copyWorkingTree(clone);
    const [install, start, ...others] = shellBlocks(PAGE);
    expect(others).toEqual([]);
    await run(install, clone);
    project = (await run(`${install}pwd`, clone)).trim().split('\n').at(-1);
    const rpc = await startNode(start);
    for (const [name, text] of namedPrograms(PAGE)) {
      writeFileSync(join(project, name), text.replace('127.0.0.1:7447', rpc));
    }
  }, 600_000);

  afterAll(async () => {
    await stopNode?.();
    rmSync(scratch, { recursive: true, force: true });
  }, 60_000);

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
