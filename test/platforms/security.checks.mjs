import assert from 'node:assert/strict';
import { join } from 'node:path';
import { norikv, startNode } from './commands.mjs';
import { check, IS_WINDOWS, whileScanned } from './harness.mjs';

check('a node uses certificates, tokens and rotated keys, without a warning about permissions', async () => {
  for (const args of ['cert init', 'cert node n1', 'cert rotate ca add', 'key new data.key'])
    await norikv(args).exits();
  const certs = ['--certs-dir', join('certs', 'n1')];
  const first = await startNode(...certs, '--encryption-key-file', 'data.key');
  await first
    .run('user add app --write a --save-token app.token --certs-dir certs --token-file certs/root.token')
    .exits();
  const asApp = { env: { NORIKV_CERTS_DIR: 'certs', NORIKV_TOKEN_FILE: 'app.token' } };
  await first.run('put a 1', asApp).exits();
  await first.node.kill();
  assert.doesNotMatch(first.node.stderr, /chmod/);

  await whileScanned('data.key', 2500, () => norikv('key add data.key').exits());
  const second = await startNode(
    ...certs,
    '--encryption-key-command',
    `${IS_WINDOWS ? 'cmd /c type' : 'cat'} data.key`,
  );
  assert.equal(await second.run('get a', asApp).exits(), '1\n');
});
