// Follows docs/operations/backup.md on the cluster of the security page: the loss of all nodes, and the loss of two.
// The test supplies the disasters, and the steps that the page gives in prose.
import { platform } from 'node:os';
import { expect, test } from 'vitest';
import { runInShell, shellBlocks, untilReady } from '../support/manual-shell.js';

const security = (text: string) => shellBlocks('docs/operations/security.md').find((block) => block.includes(text))!;
/** The restore of the checklist's machines, which production-page.release.test.ts runs. */
const OVER_SSH = /norikv (prepare|restore-cluster) /;
const FIRST_START = security('norikv start').replace(/&$/m, '& echo $! > db$i.pid');
const START = untilReady(FIRST_START);
const kill = (...nodes: string[]) =>
  nodes.map((node) => `kill -9 $(cat ${node}.pid); wait $(cat ${node}.pid) || true\n`).join('');
const read = (label: string, key: string) => `echo "${label}: $(norikv --token-file shop.token get ${key})"\n`;

test.skipIf(platform() !== 'linux')('the backup page survives two disasters', { timeout: 300_000 }, async () => {
  const blocks = shellBlocks('docs/operations/backup.md').filter((block) => !OVER_SSH.test(block));
  const page = (text: string) => blocks.find((block) => block.includes(text))!;
  const steps = blocks.map((block) => {
    if (block.includes('mkdir old')) return `${kill('db1', 'db2', 'db3')}${block}`;
    if (block.includes('--safe-to-stop')) return `${START}${block}${read('restored', 'shop:1')}`;
    if (block.endsWith('db2,db3\n')) return `norikv put shop:2 after-the-backup\n${kill('db2', 'db3')}${block}`;
    if (!block.endsWith('db2,db3 --yes\n')) return block;
    const restore = `${page('--members')}${page('--plan')}`;
    const wait = page('--safe-to-stop');
    return `${block}${kill('db1')}rm -r old\n${page('mkdir old')}${restore}${START}${wait}${read('recovered', 'shop:2')}`;
  });
  const user = security('norikv user add shop').split('\n')[0];
  const setup = `${security('norikv cert init')}${FIRST_START.trimEnd()} > out\n${security('export NORIKV_ENDPOINTS')}${user}\nnorikv put shop:1 paid\n`;
  const output = await runInShell(setup + steps.join(''));
  expect(output).toContain('restored: paid');
  expect(output).toContain('recovered: after-the-backup');
});
