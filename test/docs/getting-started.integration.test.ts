// Follows the first steps of the README, and then docs/getting-started.md, in a fresh copy of the repository. That needs
// the npm registry. The page's advice for a taken port is followed with this checkout's build.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { environment } from '../../packages/norikv-server/test/node-process.js';
import { namedPrograms, shellBlocks } from '../support/manual-shell.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { readmeExample } from '../support/readme-examples.js';
import { copyWorkingTree } from '../support/working-tree.js';
import { readText, root } from '../support/workspace.js';

const PAGE = 'docs/getting-started.md';
/** The first `npm start` installs and builds. */
const FIRST_START_MS = 100_000;
const steps = [...readText(PAGE).matchAll(/^```console\n\$ (.*?)\n(.*?)^```/gms)].map((match) => match.slice(1));
const [install, start, startOnOtherPorts, selectOtherPort, ...unknownBlocks] = shellBlocks(PAGE);
const cleanEnv = environment({ npm_config_audit: 'false', npm_config_fund: 'false', FORCE_COLOR: '0' });

const run = (commands, cwd, env = cleanEnv) =>
  promisify(execFile)('sh', ['-euc', commands], { cwd, env }).then(
    ({ stdout }) => stdout,
    ({ message, stdout }) => expect.fail(message + stdout),
  );

/** Runs a command that starts a node. `ready` resolves to the node's client address. */
const launch = (command, cwd, env = cleanEnv) => {
  const shell = spawn('sh', ['-c', command], { cwd, env, detached: true });
  const closed = once(shell, 'close');
  let output = '';
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk));
  return {
    async ready(timeoutMs) {
      await vi.waitFor(() => expect(output).toMatch(/^norikv ready .*\n/m), timeoutMs);
      return / rpc=(\S+)/.exec(output)[1];
    },
    stop() {
      if (shell.exitCode === null && shell.signalCode === null) process.kill(-shell.pid, 'SIGINT');
      return closed;
    },
  };
};

test('every shell block of the page is tested', () => expect(unknownBlocks).toEqual([]));

test("with all default ports taken, the page's advice reaches the node from a program and the CLI", async () => {
  const project = mkdtempSync(join(tmpdir(), 'norikv-taken-port-'));
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/norikv'));
  const npx = `npx() { shift; "${process.execPath}" "${root}/packages/norikv-server/bin/norikv.js" "$@"; }\n`;

  // Only the page's own ports can collide with a default, and `config print` checks them without binding any.
  await run(npx + startOnOtherPorts.replace('start', 'config print'), project);

  // From here on, ports of this test stand in for the defaults, and free ones for those of the advice.
  const env = { ...cleanEnv };
  for (const name of ['RPC', 'PEER', 'GOSSIP', 'HTTP']) {
    const occupant = createServer((socket) => socket.destroy());
    onTestFinished(() => void occupant.close());
    await once(occupant.listen(0, '127.0.0.1'), 'listening');
    env[`NORIKV_${name}_ADDR`] = `127.0.0.1:${occupant.address().port}`;
  }
  const advised = startOnOtherPorts.match(/:\d+/g);
  const free = await freePorts(advised.length);
  const onFreePorts = (commands) => npx + commands.replace(/:\d+/g, (port) => `:${free[advised.indexOf(port)]}`);
  for (const [name, text] of namedPrograms(PAGE)) {
    writeFileSync(join(project, name), text.replace('127.0.0.1:7447', env.NORIKV_RPC_ADDR));
  }

  const node = launch(onFreePorts(startOnOtherPorts), project, env);
  onTestFinished(async () => void (await node.stop()));
  await node.ready(60_000);
  const [command, documented] = steps[0];
  const secondTerminal = `${onFreePorts(selectOtherPort)}${command}\nnpx norikv get greeting`;
  expect(await run(secondTerminal, project)).toBe(`${documented}hello\n`);
}, 120_000);

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry)'))(PAGE, { timeout: 60_000 }, () => {
  let scratch: string;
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
  const followReadme = async (clone) => {
    const [start, ...commands] = shellBlocks('README.md')[0].replace(/ +#.*/g, '').trim().split('\n');
    const rpc = await startNode(`${start} --`, clone, FIRST_START_MS);
    for (const command of commands) await run(`${command} --endpoints ${rpc}`, clone);
    const program = readmeExample('Import a client').bundled;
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
    await run(install, clone);
    project = (await run(`${install}pwd`, clone)).trim().split('\n').at(-1);
    const rpc = await startNode(start, project);
    for (const [name, text] of namedPrograms(PAGE)) {
      writeFileSync(join(project, name), text.replace('127.0.0.1:7447', rpc));
    }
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
