// `norikv replicas` and `norikv leaders` with real processes: growth, backups, restores, recovery and an upgrade.
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { launch, newDestination, norikv } from '../cli/norikv.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const KEYS = Array.from({ length: 200 }, (_, i) => `key${i}`);
const WAIT = { timeout: 60_000, interval: 500 };
const LONG = { timeout: 600_000 };
const ZONES = [...'abcab'];

const commandOf =
  (one: ServerCluster) =>
  (...args: string[]) =>
    norikv(args, { env: { ...one.commandEnv, NORIKV_ENDPOINTS: one.endpoints.join() } });

const succeeds = async (running): Promise<string> => {
  const { code, text, stderr } = await running;
  expect(code, text + stderr).toBe(0);
  return text.trim();
};

const putAll = async (one: ServerCluster, value: string): Promise<void> => {
  const db = await one.client({ endpoints: one.endpoints, timeoutMs: 60_000 });
  await Promise.all(KEYS.map((key) => db.put(key, value)));
};

const valuesOf = async (one: ServerCluster): Promise<string[]> => {
  const db = await one.client({ endpoints: one.endpoints, timeoutMs: 60_000 });
  return [...new Set(await Promise.all(KEYS.map((key) => db.getString(key))))];
};

/** @param workers of the first two nodes */
const startInZones = async (options, workers = 1): Promise<ServerCluster> => {
  const one = await ServerCluster.create({ nodes: 5, plain: true, ...options });
  await Promise.all(
    one.numbers.map((number) =>
      one.startNode(number, { args: ['--zone', ZONES[number - 1]], workers: number <= 2 ? workers : 1 }),
    ),
  );
  for (const number of one.numbers)
    await expect.poll(async () => (await one.fetch(number, '/readyz')).ok, WAIT).toBe(true);
  return one;
};

test(
  'a secured cluster with workers goes to five replicas and back, across an interruption and kills',
  LONG,
  async () => {
    const one = await startInZones({ tls: true, args: [...NO_BALLAST, '--replication-groups', '10'] }, 2);
    const run = commandOf(one);
    await putAll(one, 'three');
    expect(await run('replicas', '4')).toMatchObject({ code: 2, stderr: expect.stringContaining('3, 5') });
    expect(await run('leaders', '--zones', 'a,d')).toMatchObject({
      stderr: expect.stringContaining('zones are a, b, c'),
    });
    const interrupted = launch(['replicas', '5'], one.commandEnv);
    const exited = once(interrupted, 'exit');
    await expect.poll(async () => (await one.view(1)).replicationFactor, { ...WAIT, interval: 20 }).toBe(5);
    interrupted.kill('SIGINT');
    await exited;
    expect(await succeeds(run('replicas', '5'))).toContain('OK 10 of 10 Raft groups have 5 voting replicas');
    expect(await succeeds(run('leaders', '--zones', 'b, c'))).toBe('OK leaders prefer b, then c');
    await expect.poll(() => succeeds(run('leaders')), WAIT).toContain('now 10 in b');
    await expect
      .poll(async () => (await run('status', '--safe-to-stop', 'n2', '--skip-restart-check')).text, WAIT)
      .toBe('OK n2 is safe to stop; the cluster survives 2 node failures now\n');
    await Promise.all([one.kill(2), one.kill(5)]);
    await putAll(one, 'five');
    await expect.poll(() => succeeds(run('leaders')), WAIT).toContain('now 10 in c');
    expect((await run('status', '--cluster')).text).toContain('factor 5, and survives no further node failure');
    await succeeds(run('replicas', '3'));
    expect([...(await one.replicas(1))].filter((replica) => /@n[25]/.test(replica))).toEqual([]);
    expect(await valuesOf(one)).toEqual(['five']);
  },
);

test('a backup and a recovery keep five replicas, and a smaller restore says that it cannot', LONG, async () => {
  const args = [...NO_BALLAST, '--replication-groups', '4'];
  const one = await startInZones({ args });
  const run = commandOf(one);
  const backups = newDestination(join(one.dir, 'backups'));
  await succeeds(run('replicas', '5'));
  await putAll(one, 'backed up');
  await succeeds(run('backup', backups));
  const replicasFor = async (members: string) => {
    const { text, stderr } = await run('restore', backups, '--copy', '--members', members);
    return [JSON.parse(text).groups[0].split(' ').length, stderr.includes('had 5 replicas, but this one gets 3')];
  };
  expect(await replicasFor('r1,r2,r3,r4,r5')).toEqual([5, false]);
  expect(await replicasFor('r1,r2,r3,r4')).toEqual([3, true]);
  expect(await replicasFor('r1=a,r2=a,r3=a,r4=b,r5=c')).toEqual([3, true]);

  await putAll(one, 'recovered');
  await succeeds(run('check'));
  await Promise.all([one.kill(1), one.kill(2)]);
  expect((await run('recover', backups, '--lost', 'n1,n2', '--yes')).stderr).toContain(
    'No Raft group has lost its quorum',
  );
  await one.kill(3);
  await succeeds(run('recover', backups, '--lost', 'n1,n2,n3', '--yes'));
  const plan = join(one.dir, 'plan.json');
  await writeFile(plan, await succeeds(run('restore', backups, '--replace', '--members', 'n1,n2,n3,n4,n5')));
  await Promise.all([one.kill(4), one.kill(5)]);

  const restored = await ServerCluster.create({ nodes: 5, plain: true, args });
  for (const id of ['n1', 'n2', 'n3', 'n4', 'n5']) {
    await succeeds(norikv(['restore', backups, '--plan', plan, '--node-id', id, '--data-dir', join(restored.dir, id)]));
  }
  await Promise.all(restored.numbers.map((number) => restored.startNode(number)));
  await expect.poll(async () => (await commandOf(restored)('replicas')).text, WAIT).toContain('survives 2');
  await Promise.all([restored.kill(1), restored.kill(2)]);
  expect(await valuesOf(restored)).toEqual(['recovered']);
});
