// Follows docs/operations/incidents.md on a prepared node, with TLS and encrypted backups. The test causes the incidents.
import { expect, test, vi } from 'vitest';
import { runInShell, shellBlocks } from '../support/manual-shell.js';
import { lacksJq, NODE, serve } from './prepared-node.js';

vi.setConfig({ testTimeout: 400_000 });

const PAGE = 'docs/operations/incidents.md';
const page = (text: string): string =>
  shellBlocks(PAGE)
    .find((block) => block.includes(text))!
    .trim();

test.skipIf(lacksJq)('a mistaken delete, a filling disk, a stuck lock and a wrong record', async () => {
  const output = await runInShell(`${NODE}
    export DEST=backups NORIKV_BACKUP_ENCRYPTION_KEY_FILE=backup.key
    norikv put shop:1 payed --ttl 1h
    ${page('norikv backup')}
    norikv delete --prefix shop:
    ${page('norikv backup')}
    set -- $(${page('norikv history')} | tail -n 1)
    ${page('norikv undo').replace(/--since .*/, () => '--since $1 --client $3 --yes')}
    ${page('> record')}
    sed -i s/payed/paid/ record
    ${page('< record')}
    ${page('< record')} # exit code 8
    norikv put session:1 data
    ${page('norikv usage')}
    ${page('norikv compact')}
    ${serve(`norikv lock report:lock --ttl 1h -- sh -c 'echo held; sleep 3600'`, 'holder.log', 'held')}
    set -- $(norikv get report:lock -o json | jq '.version[]')
    ${page('report:lock').replace('2.41', () => '$1.$2')}
    norikv lock report:lock --wait 1m -- echo next holder
    norikv export`);
  expect(output).toMatch(/^session: +1 +13 B +1 /m);
  expect(output).toMatch(/^next holder$/m);
  expect(output.match(/^\{"key".*/gm)).toEqual([expect.stringMatching(/"shop:1","value":"paid".*"expiresAtMs"/)]);
});
