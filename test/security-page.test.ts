// Follows docs/operations/security.md as a new operator would: its commands run in one shell, in order.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { platform, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from './prerequisites.js';
import { readText, root } from './workspace.js';

/** Copying to other machines, and the rotation, which the server's cluster tests run under load. */
const LEFT_OUT = /^scp |norikv cert rotate/;
const UNTIL_READY = 'until [ "$(grep -c "^norikv ready" out)" = 3 ]; do sleep 0.1; done\n';

const isSkipped =
  platform() !== 'linux' ||
  lacking(runs('curl', '--version') && runs('openssl', 'version'), 'install curl and openssl');

test.skipIf(isSkipped)('the commands of the security page secure three nodes', { timeout: 180_000 }, async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'norikv-security-'));
  mkdirSync(join(cwd, 'bin'));
  symlinkSync(join(root, 'packages/norikv-server/bin/norikv.js'), join(cwd, 'bin/norikv'));
  // A loopback network of its own, so that the ports need not change.
  const net = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.`;
  const script = [...readText('docs/operations/security.md').matchAll(/^```sh\n(.*?)^```/gms)]
    .map(([, block]) => block!)
    .filter((block) => !LEFT_OUT.test(block))
    .map((block) => (block.includes('norikv start') ? `: > out\n${block.trimEnd()} >> out\n${UNTIL_READY}` : block))
    .join('')
    .replaceAll('127.0.0.', net)
    .replace(/# .*exit code (\d)$/gm, '&& exit 1 || [ $? = $1 ]');
  const env = { PATH: [join(cwd, 'bin'), process.env.PATH].join(delimiter), HOME: cwd, NORIKV_BALLAST_MB: '0' };
  // The shell leads a process group, which includes the nodes.
  const shell = spawn('sh', ['-euc', script], { cwd, env, detached: true });
  onTestFinished(() => {
    try {
      process.kill(-shell.pid!, 'SIGKILL');
    } finally {
      rmSync(cwd, { recursive: true, force: true, maxRetries: 5 });
    }
  });
  let output = '';
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
  expect(await once(shell, 'close'), output).toEqual([0, null]);
  expect(output).toContain('PERMISSION_DENIED');
  expect(output).toContain('paid');
});
