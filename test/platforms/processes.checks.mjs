import assert from 'node:assert/strict';
import { httpText, norikv, startNode } from './commands.mjs';
import { check, defer, IS_WINDOWS, until } from './harness.mjs';
import { freeRange } from './ports.mjs';

/** @typedef {import('./harness.mjs').Program} Program */

/** @type {(flags: string) => Promise<{ cluster: Program, port: number, stop: () => Promise<unknown> }>} */
const startCluster = async (flags) => {
  const port = await freeRange(110, 12_000);
  const cluster = norikv(`cluster --base-port ${port} ${flags}`, { ipc: true, env: { NORIKV_LOG_LEVEL: 'info' } });
  const stop = () => {
    cluster.child.send('shutdown', () => {});
    return cluster.ended;
  };
  defer(stop);
  await cluster.prints(/cluster ready/);
  return { cluster, port, stop };
};

check('a secure local cluster serves, and stops its nodes gracefully', async () => {
  const { cluster, port, stop } = await startCluster('--secure');
  await cluster.prints(IS_WINDOWS ? /^\$env:NORIKV_CERTS_DIR = '/m : /^export NORIKV_CERTS_DIR='/m);
  const env = { NORIKV_CERTS_DIR: 'norikv-cluster/certs', NORIKV_TOKEN_FILE: 'norikv-cluster/certs/root.token' };
  await norikv(`put a 1 --endpoints 127.0.0.1:${port}`, { env }).exits();
  assert.equal(await stop(), 0);
  for (const id of ['n1', 'n2', 'n3']) await cluster.prints(new RegExp(`^${id}: .*stopped`, 'im'));
});

check('workers serve the shared ports of their node', async () => {
  const { port, stop } = await startCluster('--nodes 1 --workers 2 --memory-budget 1GiB');
  await norikv(`put a 1 --endpoints 127.0.0.1:${port}`).exits();
  assert.equal(await httpText(`http://127.0.0.1:${port + 3}/kv/a`), '1');
  assert.equal(await stop(), 0);
});

check('lock runs a command, and ends it when the lock or its holder is lost', async () => {
  const { run } = await startNode();
  const lock = (key, source) => run(['lock', key, '--', process.execPath, '-e', source]);
  assert.equal(await lock('a', 'console.log(process.env.NORIKV_LOCK_KEY); process.exitCode = 7').exits(7), 'a\n');
  await run('lock a -- no-such-program').exits(127);

  // A command shares its holder's output, so the holder counts as ended only once the command has.
  const [lost, killed] = ['b', 'c'].map((key) => lock(key, 'console.log("running"); setTimeout(() => {}, 200_000)'));
  await Promise.all([lost.prints(/running/), killed.prints(/running/)]);
  await run('delete b').exits();
  await lost.exits(11);
  killed.child.kill('SIGKILL');
  await until(() => killed.hasEnded);
});
