import assert from 'node:assert/strict';
import { mkdirSync, readdirSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { norikv, startNode } from './commands.mjs';
import { check } from './harness.mjs';

check('backups are taken, verified, restored, exported and imported, with each form of path', async () => {
  const backups = resolve('my', 'backups');
  const source = await startNode();
  await source.run('put a 1').exits();
  await norikv(['backup', 'init', backups]).exits();
  await source.run(['backup', backups]).exits();
  await source.run('put b 2').exits();
  await source.run(['backup', backups.replaceAll(sep, '/'), '--keep-days', '1']).exits();
  await source.node.kill();
  await norikv(['verify', pathToFileURL(backups).href]).exits();
  await norikv(['restore', join('my', 'backups', sep), '--replace', '--data-dir', join('new', 'data', sep)]).exits();

  const { run } = await startNode('--data-dir', resolve('new/data'));
  await run('delete b').exits();
  mkdirSync('temp');
  const input = await norikv('export --from my/backups --prefix b --temp-dir temp').exits();
  await run('import - --temp-dir temp', { input }).exits();
  assert.equal(await run('scan').exits(), 'a\t1\nb\t2\n');
  assert.deepEqual(readdirSync('temp'), []);
});

check('an export whose reader has gone removes its temporary files', async () => {
  const { run } = await startNode();
  await run('bench --keys 3000 --duration-s 0').exits();
  await run('backup backups').exits();
  mkdirSync('temp');
  const exporter = norikv('export --from backups --temp-dir temp');
  exporter.child.stdout.once('data', () => exporter.child.stdout.destroy());
  await exporter.exits();
  assert.deepEqual(readdirSync('temp'), []);
});
