import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { startTestCluster } from 'norikv/testing';
import { norikv } from './commands.mjs';
import { check, defer, Program, sourceOf } from './harness.mjs';

/** @type {typeof startTestCluster} */
const start = async (options) => {
  const cluster = await startTestCluster({ replicationGroups: 1, ...options });
  defer(() => cluster.close());
  return cluster;
};

check('a test cluster serves through a kill, a restart and a split', async () => {
  const cluster = await start({ nodes: 3 });
  await cluster.client.put('before', '1');
  await cluster.kill('n2');
  await cluster.client.put('during', '2');
  await cluster.restart('n2');
  await norikv(`split --force --groups 2 --endpoints ${cluster.endpoints}`).exits();
  assert.deepEqual([await cluster.client.getString('before'), await cluster.client.getString('during')], ['1', '2']);
});

check('a secure test cluster keeps the data in its dataDir', async () => {
  const options = { nodes: 1, secure: true, dataDir: './app/data' };
  const first = await start(options);
  await first.client.put('color', 'green');
  await first.close();
  assert.equal(await (await start(options)).client.getString('color'), 'green');
});

check('a process that exits with an open test cluster leaves no files', async () => {
  const source = sourceOf('norikv/testing', async ({ startTestCluster }) => {
    await (await startTestCluster({ nodes: 1, replicationGroups: 1 })).client.put('color', 'green');
    process.exit();
  });
  const program = new Program(['-e', source], { env: { TMPDIR: process.cwd(), TEMP: process.cwd() } });
  await program.exits();
  assert.deepEqual([program.stderr, readdirSync('.')], ['', []]);
});
