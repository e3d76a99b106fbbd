// Starts test/docs/ssh-machines.sh, and runs commands as the unprivileged operator on its workstation. The namespaces have
// no link to the machine's own network, and all their processes end with the script.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { root } from '../support/workspace.js';

const NAMESPACES = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const PATH = '/srv/bin:/srv/node/bin:/usr/sbin:/usr/bin';

/** A shell command that succeeds if this machine can create them. */
export const SSH_MACHINES_CHECK = `test -x /usr/sbin/sshd && for name in ssh sudo ip systemctl; do command -v $name || exit; done &&
  unshare ${NAMESPACES.join(' ')} ip link add lan type bridge`;

export const startSshMachines = async () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-machines-'));
  const prefix = dirname(dirname(realpathSync(process.execPath)));
  const script = join(root, 'test/docs/ssh-machines.sh');
  const child = spawn('unshare', [...NAMESPACES, 'sh', script, dir, root, prefix], {
    env: { PATH: '/usr/sbin:/usr/bin' },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(child, 'exit');
  onTestFinished(async () => {
    child.stdin.end();
    await ended;
    rmSync(dir, { recursive: true });
  });
  expect(String(await Promise.race([once(child.stdout, 'data'), ended]))).toBe('ready\n');
  const init = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim();
  const enter = ['--target', init, '--mount', '--net', '--pid', '--setuid', '1000', '--setgid', '1000'];
  const variables = ['HOME=/srv/ops', `PATH=${PATH}`, 'NODE_COMPILE_CACHE=/srv/cache'];

  /** Runs in ~/cluster, with its client.env. `on dbN COMMAND` runs a command as root on a machine. */
  const attempt = (commands: string): Promise<{ code: number; output: string }> => {
    const text = `exec 2>&1 < /dev/null; mkdir -p ~/cluster; cd ~/cluster; [ ! -e client.env ] || . ./client.env
      on() { echo "$2" | ssh "$1.internal" sudo sh -e; }\n${commands}`;
    return new Promise((resolve) => {
      execFile('nsenter', [...enter, 'env', '-i', ...variables, 'sh', '-ec', text], (error, output, stderr) =>
        resolve({ code: Number(error?.code ?? 0), output: (output + stderr).trim() }),
      );
    });
  };
  return {
    run: async (commands: string): Promise<string> => {
      const { code, output } = await attempt(commands);
      expect(code, `${commands}\n${output}`).toBe(0);
      return output;
    },
    fails: async (commands: string, problem: string | RegExp): Promise<void> => {
      const { code, output } = await attempt(commands);
      expect(output).toMatch(problem);
      expect(code, output).not.toBe(0);
    },
  };
};
