// The commands of docs/getting-started.md, and how tests run them.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { expect, vi } from 'vitest';
import { environment } from '../../packages/norikv-server/test/node-process.js';
import { shellBlocks } from '../support/manual-shell.js';
import { readText } from '../support/workspace.js';

export const PAGE = 'docs/getting-started.md';
export const steps = [...readText(PAGE).matchAll(/^```console\n\$ (.*?)\n(.*?)^```/gms)].map((match) => match.slice(1));
export const [install, start, startOnOtherPorts, selectOtherPort, ...unknownBlocks] = shellBlocks(PAGE);
export const cleanEnv = environment({ npm_config_audit: 'false', npm_config_fund: 'false', FORCE_COLOR: '0' });

export const run = (commands, cwd, env = cleanEnv) =>
  promisify(execFile)('sh', ['-euc', commands], { cwd, env }).then(
    ({ stdout }) => stdout,
    ({ message, stdout }) => expect.fail(message + stdout),
  );

/** Runs a command that starts a node. `ready` resolves to the node's client address. */
export const launch = (command, cwd, env = cleanEnv) => {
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
