// Follows docs/operations/security.md as a new operator would: its commands run in one shell, in order.
import { platform } from 'node:os';
import { expect, test } from 'vitest';
import { runInShell, shellBlocks } from '../support/manual-shell.js';
import { lacking, runs } from '../support/prerequisites.js';

/** Copying to other machines, and the rotation, which the server's cluster tests run under load. */
const LEFT_OUT = /^scp |norikv cert rotate/;

const isSkipped =
  platform() !== 'linux' ||
  lacking(runs('curl', '--version') && runs('openssl', 'version'), 'install curl and openssl');

test.skipIf(isSkipped)('the commands of the security page secure three nodes', { timeout: 180_000 }, async () => {
  const script = shellBlocks('docs/operations/security.md')
    .filter((block) => !LEFT_OUT.test(block))
    // Nodes that kept the shell's output open would outlast it.
    .map((block) => (block.includes('norikv start') ? `${block.trimEnd()} > out\n` : block))
    .join('');
  const output = await runInShell(script);
  expect(output).toContain('PERMISSION_DENIED');
  expect(output).toContain('paid');
});
