// Follows docs/operations/production.md. Each machine is a directory with a loopback address. The commands that need
// root are left out, and the test runs what the systemd units would.
import { platform } from 'node:os';
import { expect, test } from 'vitest';
import { runInShell, shellBlocks } from './manual-shell.js';

const IDS = ['db1', 'db2', 'db3'];
const START = 'norikv start --config /etc/norikv.yaml > log 2>&1 &';
const BACKUP = 'set -a; . /etc/norikv-backup.env; norikv backup "$DEST" --keep-days 14';

const onMachine = (id, block) => {
  const commands = block
    .replace(/^id=.*/, (line) => line.replaceAll('db1', id))
    .replace(/^sudo systemctl enable .* norikv$/m, START)
    .replace(/^sudo systemctl start norikv-backup$/m, BACKUP)
    .replace(/^sudo (npm|useradd|cp|systemctl) .*\n|sudo |-o norikv /gm, '')
    .replace(/\/(etc|var|mnt)\//g, '$PWD$&');
  return `(cd ${id}; unset NORIKV_ENDPOINTS NORIKV_CERTS_DIR NORIKV_TOKEN_FILE\n${commands})\n`;
};

const onWorkstation = (block) => block.replace(/scp (.*) (\S+)\.internal:/, 'cp $1 $2').replace(/\S+\.tgz /, '');

test.skipIf(platform() !== 'linux')('the checklist ends with a restored backup', { timeout: 180_000 }, async () => {
  const steps = shellBlocks('docs/operations/production.md').map((block) => {
    if (!block.includes('sudo')) return onWorkstation(block);
    if (block.includes('DEST=')) return `${onMachine('db1', block)}cp -r db1/mnt/backups/norikv backups\n`;
    return IDS.map((id) => onMachine(id, block)).join('');
  });
  const plaintext = 'grep -rl shop:1 db1/var db2/var db3/var backups copy || echo "no file has the key"';
  const script = `mkdir ${IDS.join(' ')}\n${steps.join('')}wait\n${plaintext}\n`;
  const output = await runInShell(script.replace(/db(\d)\.internal/g, '127.0.0.$1'));
  expect(output).toMatch(/^paid$/m);
  expect(output).toContain('no file has the key');
});
