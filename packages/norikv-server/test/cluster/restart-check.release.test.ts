// An operator's slips with the files of running nodes, and the rescue after a lost encryption key.
import { chmodSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { directoryWith, writeFiles } from '../adapters/support/certs-dir.js';
import { newDestination, norikv } from '../cli/norikv.js';
import { KEY_A, KEY_B, KEY_C } from '../encryption-keys.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const WAIT = { timeout: 120_000, interval: 500 };
const SMALL = [...NO_BALLAST, '--replication-groups', '3', '--log-segment-mb', '4'];

const operatorOf = (one: ServerCluster) => {
  const run = (...words: string[]) => norikv(words, { env: one.commandEnv });
  const stop = (number: number, ...flags: string[]) => run('status', '--safe-to-stop', `n${number}`, ...flags);
  const blocked = async (number: number) => {
    const { problems } = await (await one.fetch(number, '/health')).json();
    return problems.filter(({ code }) => code === 'RESTART_BLOCKED');
  };
  const untilSafe = (number: number, ...flags: string[]) =>
    expect.poll(async () => (await stop(number, ...flags)).stderr, WAIT).toBe('');
  return { run, stop, blocked, untilSafe };
};

test('each slip with a secret file makes its node unsafe to stop, until the repair', { timeout: 900_000 }, async () => {
  const dir = directoryWith({ 'data.key': KEY_A, 'other.key': KEY_B });
  writeFiles(dir, { 'node.yaml': `encryption-key-file: ${dir}/data.key\n` });
  const one = await ServerCluster.start({ nodes: 3, tls: true, args: [...SMALL, '--config', `${dir}/node.yaml`] });
  onTestFinished(() => one.close());
  const { run, stop, blocked, untilSafe } = operatorOf(one);
  await untilSafe(1);
  expect((await run('status', '--cluster')).text).toContain('All data of the cluster is encrypted at rest.');

  const certs = `${one.dir}/certs`;
  const swaps = {
    [`${dir}/data.key`]: `${dir}/other.key`,
    [`${dir}/node.yaml`]: `${dir}/data.key`,
    [`${certs}/n1/tls.key`]: `${certs}/n2/tls.key`,
    [`${certs}/n1/tls.crt`]: `${certs}/n2/tls.crt`,
    [`${certs}/n1/ca.crt`]: `${certs}/n2/tls.crt`,
    [`${certs}/n1/gossip.key`]: `${certs}/root.token`,
    [`${certs}/n1/root-token.sha256`]: `${certs}/root.token`,
  };
  for (const [path, other] of Object.entries(swaps)) {
    const original = readFileSync(path);
    const slips = [
      () => rmSync(path),
      () => writeFileSync(path, readFileSync(other)),
      () => writeFileSync(path, ''),
      ...(process.getuid?.() === 0 ? [] : [() => chmodSync(path, 0)]),
    ];
    for (const slip of slips) {
      slip();
      // Without the hash of the root token, the node would start, but soon refuses the question.
      const isRevoked = path.endsWith('.sha256') && slip === slips[2];
      if (isRevoked) await expect.poll(async () => (await stop(1)).code, WAIT).not.toBe(0);
      else expect((await stop(1)).stderr, `${slip} ${path}`).toContain('Node n1 could not start again');
      rmSync(path, { force: true });
      writeFileSync(path, original, { mode: 0o600 });
    }
    await untilSafe(1);
  }
  await expect.poll(() => blocked(1), WAIT).toEqual([]);
  await one.upgrade(1);
  await untilSafe(1);
});

test('nodes with workers report a lost key, and are rescued one by one', { timeout: 900_000 }, async () => {
  const dir = directoryWith({ kms: 'cd "$(dirname "$0")"; echo >> runs; cat "$1"', wrapped: KEY_A, backup: KEY_C });
  const args = [...SMALL, '--memory-budget', '1200MiB', '--encryption-key-command', `sh ${dir}/kms ${dir}/wrapped`];
  const one = await ServerCluster.start({ nodes: 3, workers: 2, args });
  onTestFinished(() => one.close());
  const { run, stop, blocked, untilSafe } = operatorOf(one);
  const client = await one.client({ timeoutMs: 60_000 });
  const keys = Array.from({ length: 50 }, (_, at) => `key ${at}`);
  await Promise.all(keys.map((key) => client.put(key, key)));
  await untilSafe(1, '--skip-restart-check');
  const runs = () => readFileSync(`${dir}/runs`).length;
  expect(runs()).toBe(6);
  await untilSafe(1);
  expect(runs()).toBeGreaterThan(6);

  writeFiles(dir, { wrapped: KEY_B });
  const advice = expect.stringContaining('--skip-restart-check');
  await expect.poll(() => blocked(2), WAIT).toMatchObject([{ critical: true, advice }]);
  expect(await (await one.fetch(2, '/metrics')).text()).toMatch(/^norikv_restart_blocked\{.*cause="keys".* 1$/m);
  for (const probe of ['/livez', '/readyz', '/health']) expect((await one.fetch(2, probe)).status).toBe(200);
  expect(await stop(1)).toMatchObject({ code: 1, stderr: expect.stringContaining('needs the encryption key') });

  expect(
    await run('backup', newDestination(`${one.dir}/backups`), '--encryption-key-file', `${dir}/backup`),
  ).toMatchObject({
    code: 0,
  });
  for (const number of one.numbers) {
    await untilSafe(number, '--skip-restart-check');
    await one.kill(number);
    expect((await stop((number % 3) + 1, '--skip-restart-check')).code).toBe(1);
    rmSync(`${one.dir}/n${number}`, { recursive: true });
    await one.startNode(number);
  }
  for (const number of one.numbers) await untilSafe(number);
  expect(await client.count({ prefix: 'key ' })).toBe(keys.length);
});
