// A single node grows into a replicated cluster and is then decommissioned, so nothing depends on the first node. With
// NORI_LONG=1 the test also waits for full replication, and decommissions a dead node and one of two nodes. In the
// soak, another cluster grows to nine nodes under injected faults, and splits its Raft group.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { IS_LONG, IS_SOAK, Rng, seedFromEnv, sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { skipping } from '../../../../test/support/prerequisites.js';
import { type Finished, launch, newDestination, norikv } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';
import { Load } from './load.js';
import { killed, responsesLost, runNemesis } from './nemesis.js';
import { withRetries } from './requests.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from './server-cluster.js';
import { FencedLock } from './workload/fenced-lock.js';
import { runRound } from './workload/round.js';
import { Transfers } from './workload/transfers.js';
import { WatchedKeys } from './workload/watched-keys.js';
import { WholeTransactions } from './workload/whole-transactions.js';

const KEYS = 300;
/** Allows for a slow machine. */
const TIMEOUT_MS = 150_000;
const FAULTY_MOVES_MS = 30_000;
const keys = Array.from({ length: KEYS }, (_, i) => `key ${i}`);

let cluster: ServerCluster;

beforeEach(async () => {
  cluster = await ServerCluster.create({
    nodes: 1,
    plain: true,
    newPorts: true,
    args: [...NO_BALLAST, ...MANY_GROUPS],
  });
});

/** Starts a node that joins through another one. */
const joins = (number: number, through = 1): Promise<NodeProcess> => cluster.startNode(number, { join: [through] });

const withClient = async <T>(use: (db: NoriClient) => Promise<T>, endpoints = cluster.endpoints): Promise<T> => {
  await using db = await NoriClient.connect({ endpoints, timeoutMs: 60_000 });
  return await use(db);
};

const write = (value: string, endpoints?: string[]): Promise<unknown> =>
  withClient((db) => Promise.all(keys.map((key) => withRetries(() => db.put(key, `${value} of ${key}`)))), endpoints);

const expectAll = async (value: string): Promise<void> => {
  const found = await withClient((db) => withRetries(() => db.getMany(keys)));
  expect(found.map((each) => new TextDecoder().decode(each?.value))).toEqual(keys.map((key) => `${value} of ${key}`));
};

/** By default sends the command to the node itself, which exits before it can report that it has left. */
const decommission = (number: number, through = number): Promise<Finished> =>
  norikv(['--endpoints', cluster.rpc(through), 'decommission', `n${number}`]);

const statusOf = async (number: number): Promise<string> =>
  (await norikv(['--endpoints', cluster.rpc(number), 'status'])).text;

/** The node exits with `NODE_REMOVED`. */
const expectRemoved = async (node: NodeProcess): Promise<void> => {
  const { code, log } = await node.exited;
  expect(code).toBe(4);
  expect(log).toContain('NODE_REMOVED');
};

/** The number of Raft groups on a node, including the meta group. */
const replicasOn = async (number: number): Promise<number> => {
  const metrics = await (await cluster.fetch(number, '/metrics')).text();
  return [...metrics.matchAll(/^norikv_raft_groups\{.*\} (\d+)$/gm)].reduce((sum, [, count]) => sum + Number(count), 0);
};

const until = (what: string, holds: () => Promise<boolean>) => cluster.until(what, holds, TIMEOUT_MS);

test('a single node grows into a cluster and is decommissioned', { timeout: 4 * TIMEOUT_MS }, async () => {
  const alone = await NodeProcess.start(join(cluster.dir, 'n1'), ['--node-id', 'n1', ...NO_BALLAST, ...MANY_GROUPS]);
  await write('first', [alone.rpc]);
  await alone.stop();
  await joins(1);
  const refused = await decommission(1);
  expect([refused.code, refused.stderr]).toEqual([
    1,
    expect.stringMatching(/^norikv: INVALID_ARGUMENT: Node n1 cannot be decommissioned: .* would fall to 0,/),
  ]);
  // They join concurrently, so none of them can learn about the cluster from another.
  await Promise.all([2, 3, ...(IS_LONG ? [] : [4])].map((number) => joins(number)));
  // Crash in the middle of re-replication, when only some groups have their new replicas.
  await cluster.kill(1);
  const first = await joins(1);
  await expectAll('first');
  if (IS_LONG) {
    await until('n2 has a replica of everything', async () => (await replicasOn(2)) === 25);
    await expectAll('first');
    await joins(4);
  }
  expect(await decommission(1)).toMatchObject({ code: 0, text: 'OK n1 has left\n' });
  await expectRemoved(first);
  await expectAll('first');
  // A removed node is refused with its old directory.
  await expectRemoved(await joins(1, 2));
  // The remaining two nodes can serve only if their new replicas are complete.
  await cluster.kill(2);
  await write('second');
  await expectAll('second');
  if (!IS_LONG) return;
  await joins(5, 3);
  expect(await decommission(2, 3)).toMatchObject({ code: 0, text: 'OK n2 has left\n' });
  await cluster.kill(3);
  await expectAll('second');
});

test('decommission --cancel keeps the node and ends the command that waits for it', {
  timeout: TIMEOUT_MS,
}, async () => {
  await joins(1);
  await joins(2);
  // Without n2 no replica can move.
  await cluster.kill(2);
  const leaving = decommission(1);
  await until('n1 reports that it is leaving', async () => (await statusOf(1)).includes('ready, leaving'));
  const cancelled = await norikv(['--endpoints', cluster.rpc(1), 'decommission', 'n1', '--cancel']);
  expect(cancelled).toMatchObject({ code: 0, text: 'OK n1 stays\n' });
  expect(await leaving).toMatchObject({
    code: 1,
    text: '',
    stderr: expect.stringContaining('norikv: CANCELLED: The removal of n1 was cancelled'),
  });
  expect(await statusOf(1)).not.toContain('leaving');
});

test.skipIf(skipping(!IS_LONG, 'set NORI_LONG=1'))(
  'the first of two nodes is decommissioned while it holds the only replicas',
  {
    timeout: 2 * TIMEOUT_MS,
  },
  async () => {
    const first = await joins(1);
    await write('first');
    await joins(2);
    expect(await decommission(1)).toMatchObject({ code: 0, text: 'OK n1 has left\n' });
    await expectRemoved(first);
    await expectAll('first');
    await cluster.kill(2);
    await joins(2, 2);
    await expectAll('first');
  },
);

test.runIf(IS_SOAK)(
  'a default cluster grows to nine nodes and splits under faults, and its continuous backup restores',
  {
    timeout: 6 * TIMEOUT_MS,
  },
  async () => {
    cluster = await ServerCluster.create({ nodes: 9, clientProxies: true, args: NO_BALLAST });
    const [env, all, backups] = [cluster.commandEnv, cluster.numbers, join(cluster.dir, 'backups')];
    const run = async (...words: string[]): Promise<string> => {
      const { code, text, stderr } = await norikv(words, { env });
      expect(code, stderr).toBe(0);
      return text;
    };
    cluster.numbers = [1];
    await cluster.startNode(1);
    const follower = launch(['backup', newDestination(backups), '--follow', '--interval-s', '2', '-o', 'json'], env);
    onTestFinished(() => void follower.kill('SIGKILL'));
    let followed = '';
    for (const stream of [follower.stdout, follower.stderr]) stream.on('data', (chunk) => (followed += chunk));
    const followerExit = once(follower, 'exit');
    // It exits if no node responds at its start.
    await expect.poll(() => followed, { timeout: TIMEOUT_MS }).toContain('"id":"b1"');

    const [seed, startMs, events] = [seedFromEnv(), performance.now(), []];
    const rng = new Rng(seed);
    const log = (what: string): void => {
      events.push(`${Math.round(performance.now() - startMs)} ms: ${what}`);
      if (process.env.NORI_VERBOSE !== undefined) process.stdout.write(`${events.at(-1)}\n`);
    };
    const underFaults = async (work: Promise<unknown>, kinds?): Promise<void> => {
      let isDone = false;
      const faults = async (): Promise<void> => {
        while (!isDone) await runNemesis(cluster, rng, performance.now() + 1000, log, kinds);
      };
      await Promise.all([work.finally(() => (isDone = true)), faults()]);
      await cluster.heal();
      await cluster.resetClocks();
    };
    const grow = async (count: number, kinds?): Promise<void> => {
      const { numbers } = cluster;
      const joining = all.slice(numbers.length, count).map((number) => cluster.startNode(number, { join: numbers }));
      await underFaults(Promise.all(joining), kinds);
      cluster.numbers = all.slice(0, count);
    };
    const holders = async (): Promise<number> => new Set((await cluster.view(1)).replicas).size;
    const split = async (): Promise<void> => {
      // It refuses while a replica is down.
      await until('the split is done', async () => (await norikv(['split'], { env })).code === 0);
      log('the split is done');
      await sleep(FAULTY_MOVES_MS);
    };
    const round = (name: string, kinds, steps): Promise<void> => {
      const parts = kinds.map((Kind) => new Kind(cluster, rng.fork(), name));
      return runRound({ cluster, parts, steps, phaseMs: 2 * TIMEOUT_MS, log }).catch((cause) => {
        throw new Error(`NORI_SEED=${seed}\n${events.join('\n')}\n${cause.message}\n${cluster.logs()}`, { cause });
      });
    };
    const parts = [Load, Transfers, FencedLock];
    // A watch that the faults delay does not outlast the split, and neither does the order of its changes.
    await round('one group', [...parts, WatchedKeys, WholeTransactions], {
      'three nodes': () => grow(3, [[killed], [responsesLost]]),
      'nine nodes': () => grow(9),
    });
    await round('split', parts, {
      split: () => underFaults(split()),
      // Rebalancing pauses while a node is down, so it need not end under faults.
      moves: () => until('all nodes have replicas', async () => (await holders()) === all.length),
    });

    const rowsOf = (text: string): string[] =>
      text
        .split('\n')
        .filter((row) => !row.includes('expiresAtMs'))
        .sort();
    const expected = rowsOf(await run('export'));
    await run('put', 'last', '');
    expect(follower.exitCode, followed).toBeNull();
    await until(
      'the backup is current',
      async () => (await run('export', '--from', backups, '--prefix', 'last')) !== '',
    );
    follower.kill('SIGTERM');
    expect(await followerExit, followed).toEqual([0, null]);
    await Promise.all(all.map((number) => cluster.kill(number)));
    await run('verify', backups);

    const restored = join(cluster.dir, 'restored');
    expect(JSON.parse(await run('restore', backups, '--copy', '--data-dir', restored, '-o', 'json'))).toMatchObject({
      groups: 27,
    });
    const node = await NodeProcess.start(restored, NO_BALLAST);
    onTestFinished(() => node.kill());
    await run('delete', 'last', '--endpoints', node.rpc);
    expect(rowsOf(await run('export', '--endpoints', node.rpc))).toEqual(expected);
    // The last backup of the one group.
    const [, first] = /"id":"b(\d+)".*"split":27/.exec(followed);
    const early = ['restore', backups, '--copy', '--at', `b${first - 1}`];
    const planFile = join(cluster.dir, 'plan.json');
    writeFileSync(planFile, await run(...early, '--members', 'a:1,b:1,c:1,d:1'));
    const share = ['--plan', planFile, '--node-id', 'a', '--data-dir', join(cluster.dir, 'a'), '-o', 'json'];
    expect(JSON.parse(await run('restore', backups, ...share))).toMatchObject({ backupGroups: 1, groups: 24 });
  },
);
