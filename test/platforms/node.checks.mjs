import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { httpText, norikv, startNode } from './commands.mjs';
import { check, until, whileScanned } from './harness.mjs';

check('a node locks its default directory, and keeps a write through a kill', async () => {
  const { node, run } = await startNode();
  await run('put café 海苔').exits();
  await assert.rejects(startNode(), /DATA_DIR_LOCKED/);
  await until(() => existsSync('norikv-data/store-0/ballast'));
  await node.kill();
  await norikv('prepare-copy').exits();
  assert.equal(await (await startNode()).run('get café').exits(), '海苔\n');
});

check('a node from a configuration file serves the commands and the dashboard', async () => {
  writeFileSync('node.yaml', `node-id: dev\r\ndata-dir: ${join('deep', 'er', 'data')}\r\n`);
  await norikv('config check --config node.yaml --rpc-addr 127.0.0.1:0 --http-addr 127.0.0.1:0').exits();
  const { run, http } = await startNode('--config', 'node.yaml');
  await run('txn -', { input: '{"writes":[{"type":"put","key":"a","value":"1"}]}\r\n' }).exits();
  assert.equal(await run('scan').exits(), 'a\t1\n');
  await run('bench --keys 500 --callers 4 --warmup-s 0 --duration-s 1').exits();
  for (const args of ['status', 'top --once', 'check', 'compact', 'debug bundle']) await run(args).exits();
  assert.match(await httpText(http, { headers: { accept: 'text/html' } }), /<title>NoriKV/);
  assert.match(await httpText(`${http}/metrics`), /^process_resident_memory_bytes\S* [1-9]/m);
});

check('watch replaces a cursor file that is being read, and ends with its pipe', async () => {
  const { run, http } = await startNode();
  const put = (body) => httpText(`${http}/kv/color`, { method: 'PUT' }, body);
  const watch = run('watch color --initial --cursor-file cursor');
  await until(() => existsSync('cursor'));
  const cursor = readFileSync('cursor', 'utf8');
  await whileScanned('cursor', 1000, () => put('red'));
  await watch.prints(/put\tcolor\tred/);
  await until(() => watch.hasEnded || readFileSync('cursor', 'utf8') !== cursor);
  watch.child.stdout.destroy();
  await until(() => put('blue').then(() => watch.hasEnded));
  await watch.exits();
});

check(
  'what Windows cannot do is refused with the reason',
  async () => {
    await norikv('prepare').prints(/does not run on Windows/);
    await norikv('key new key-12:00').prints(/Windows allows no : in a file name/);
    writeFileSync('key.cmd', '@echo off\r\n');
    await norikv('key list --encryption-key-command key.cmd').prints(/put cmd \/c before/);
  },
  { windowsOnly: true },
);
