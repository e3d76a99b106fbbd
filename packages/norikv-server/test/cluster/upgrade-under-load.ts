import { join } from 'node:path';
import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import {
  AUTOMATIC_LEVEL_MAX,
  CROSS_SHARD_LEVEL,
  SPLIT_LEVEL,
  TRANSACTIONS_LEVEL,
  USERS_LEVEL,
  VIEWS_LEVEL,
} from '../../src/domain/cluster/features.js';
import { startNodeOn } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import type { UserAdmin } from '../../src/ports/users.js';
import { testConfig } from '../../src/testing/test-config.js';
import type { NodeHost } from '../../src/wiring/node-host.js';
import { systemHost } from '../../src/wiring/system-host.js';
import { norikv } from '../cli/norikv.js';
import { add } from '../domain/users/samples.js';
import { NodeProcess } from '../node-process.js';
import { Load } from './load.js';
import { buildReleased, connectReleased, hasReleased, type Release, type ReleasedClient } from './released-build.js';
import { ServerCluster, textOf } from './server-cluster.js';
import { UpgradeFeatures } from './upgrade-features.js';

const LEVEL = 'cluster_feature_level';
const HOLD = 'norikv_cluster_feature_level_hold';
const EPOCH = 'cluster_epoch';

export const untilLevel = async (one: ServerCluster, level: number): Promise<void> => {
  for (;;) {
    const levels = await Promise.all(one.numbers.map((number) => one.metric(number, LEVEL)));
    if (levels.every((each) => each === level)) return;
    await sleep(100);
  }
};

// Building a release needs the git history.
export const testWith = (commit: string) =>
  test.skipIf(lacking(hasReleased(commit), 'fetch the full git history (git fetch --unshallow)'));

/** Declares the upgrade test of one release. */
export const testUpgrade = ({ commit, level }: Release): void =>
  testWith(commit)(`a cluster of ${commit} is upgraded node by node, under load`, { timeout: 300_000 }, () =>
    upgradeUnderLoad(commit, level),
  );

/** Declares the rollback test of one release. */
export const testRollback = ({ commit, level }: Release): void =>
  testWith(commit)(
    `a cluster of ${commit} is upgraded with a hold, and rolled back`,
    { timeout: 300_000 },
    async () => {
      const cluster = await startReleased(commit);
      await Promise.race([holdAndRollBack(cluster, level), cluster.one.broken]);
    },
  );

export interface ReleasedCluster {
  readonly binary: string;
  readonly one: ServerCluster;
  readonly released: ReleasedClient;
  readonly features: UpgradeFeatures;
}

export const startReleased = async (commit: string, args: readonly string[] = []): Promise<ReleasedCluster> => {
  const binary = await buildReleased(commit);
  const one = await ServerCluster.start({ nodes: 3, clientProxies: true, binary, args });
  onTestFinished(() => one.close());
  const released = await connectReleased(
    binary,
    one.numbers.map((number) => one.rpc(number)),
  );
  onTestFinished(() => released.close());
  const features = new UpgradeFeatures(one, await one.client({ timeoutMs: 60_000 }), released);
  return { binary, one, released, features };
};

/** The command refuses until the restarted nodes are healthy. */
const split = async (one: ServerCluster): Promise<void> => {
  await expect.poll(() => norikv(['split'], { env: one.commandEnv }), { timeout: 60_000 }).toMatchObject({ code: 0 });
  for (const number of one.numbers) await untilReady(one, number);
};

const holdAndRollBack = async ({ one, released, features }: ReleasedCluster, level: number): Promise<void> => {
  const written: string[] = [];
  const write = async (client: ReleasedClient): Promise<void> => {
    const keys = Array.from({ length: 20 }, (_, i) => `held/${written.length + i}`);
    await Promise.all(keys.map((key) => client.put(key, key.repeat(500))));
    written.push(...keys);
  };
  const client = await one.client({ timeoutMs: 60_000 });
  await features.putExpiring();
  if (level >= TRANSACTIONS_LEVEL) {
    // The released nodes obey a hold below their own level too.
    await one.upgrade(3, ['--hold-feature-level', String(AUTOMATIC_LEVEL_MAX)]);
    await expect.poll(() => one.metric(3, HOLD), { timeout: 60_000 }).toBe(AUTOMATIC_LEVEL_MAX);
    await untilReady(one, 3);
    await features.expectUnimplemented();
  }
  // The variable stays set during the rollback.
  one.env = { NORIKV_HOLD_FEATURE_LEVEL: String(level) };
  for (const number of one.numbers) {
    await one.upgrade(number);
    await untilReady(one, number);
    await write(client);
  }
  for (const number of one.numbers) await expect.poll(() => one.metric(number, HOLD), { timeout: 60_000 }).toBe(level);
  if (level >= SPLIT_LEVEL) await split(one);
  if (level >= TRANSACTIONS_LEVEL) await features.count(0);
  else await features.expectUnimplemented();
  if (level >= CROSS_SHARD_LEVEL) await features.transferAndExpire();
  await features.expectExpiring();
  await untilLevel(one, level);

  // The release must read compressed tables.
  for (const number of one.numbers) {
    const flush = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    expect((await fetch(`http://${one.rpc(number)}/norikv.v1.Admin/Flush`, flush)).status).toBe(200);
    expect(await one.metric(number, 'norikv_lsm_compression_saved_bytes')).toBeGreaterThan(0);
  }
  await write(client);

  // One node returns to the release after a crash, and the others after a clean stop.
  await one.kill(1);
  for (const number of one.numbers) {
    await one.rollBack(number);
    await untilReady(one, number);
    await write(released);
  }
  const values = (await released.getMany(written)).map((entry) => Buffer.from(entry?.value ?? []).toString());
  expect(values).toEqual(written.map((key) => key.repeat(500)));
  await features.expectExpiring(level);
  if (level >= TRANSACTIONS_LEVEL) await features.count(1);
  if (level >= CROSS_SHARD_LEVEL) await features.transferAndExpire();
};

const upgradeUnderLoad = async (commit: string, releaseLevel: number): Promise<void> => {
  // Only with many groups do both builds lead at once. Such a cluster never needs the level of a split.
  const args = releaseLevel >= SPLIT_LEVEL ? ['--replication-groups', '24'] : [];
  const level = releaseLevel >= SPLIT_LEVEL ? VIEWS_LEVEL : releaseLevel;
  const { binary, one, features } = await startReleased(commit, args);
  const hasTransactions = level >= TRANSACTIONS_LEVEL;
  const hasNewFormats = level < AUTOMATIC_LEVEL_MAX;
  let round = 0;
  const expectMixed = async (number: number): Promise<void> => {
    if (hasTransactions) {
      await features.count(round++);
      await features.expectExpiring();
      await features.expectKeyRanges();
      if (level >= CROSS_SHARD_LEVEL) await features.transferAndExpire();
      await untilLevel(one, level);
      return;
    }
    await features.expectUnimplemented();
    await features.expectExpiring(level);
    expect(await one.metric(number, LEVEL)).toBe(level);
  };
  await features.putExpiring();
  const load = new Load(one, new Rng(seedFromEnv()), 'upgrade');
  let isUpgraded = false;
  const running = load.run(() => isUpgraded && load.isEnough());
  running.catch(() => {});
  try {
    for (const number of one.numbers) {
      await sleep(2000);
      await Promise.race([one.upgrade(number), one.broken, running]);
      // As an operator does: the next node is stopped only when this one is ready, with old leaders or new ones.
      await Promise.race([untilReady(one, number), one.broken, running]);
      if (number < one.numbers.length) await Promise.race([expectMixed(number), one.broken, running]);
    }
    await Promise.race([untilLevel(one, Math.max(level, AUTOMATIC_LEVEL_MAX)), one.broken]);
    await sleep(1000);
    isUpgraded = true;
    await Promise.race([running, one.broken]);
    // Restart all nodes, so that they read what they wrote in the new formats.
    if (hasNewFormats) for (const number of one.numbers) await one.upgrade(number);
    else await Promise.race([rollBack(one, 1).then(() => expectMixed(2)), one.broken]);
    await Promise.race([load.readEverything(), one.broken]);
    load.check();
  } finally {
    isUpgraded = true;
    await load.close();
  }
  // The first node has been rolled back, so the watch spans both builds.
  if (hasTransactions) return Promise.race([features.expectWatched(round), one.broken]);
  if (!hasNewFormats) await addFirstUser(one, 1);
  await Promise.race([useTransactions(one, features), one.broken]);
  await expectRefused(one, binary);
};

const useTransactions = async (one: ServerCluster, features: UpgradeFeatures): Promise<void> => {
  await features.expectExpiring();
  expect(await one.metric(1, LEVEL)).toBeLessThan(TRANSACTIONS_LEVEL);
  await features.count(0);
  await untilLevel(one, TRANSACTIONS_LEVEL);
  await features.expectWatched(1);
  await features.expectExpiring();
};

/** Adds it through a new node in this process, because the port would need TLS. @param old the node to upgrade first */
const addFirstUser = async (one: ServerCluster, old: number): Promise<void> => {
  let admin!: UserAdmin;
  const host: NodeHost = {
    ...systemHost,
    ports: (deps) => {
      admin = deps.users.admin;
      return systemHost.ports(deps);
    },
  };
  const config = testConfig([{ rpc: 0, http: 0, peer: 0, gossip: 0 }], 0, 'new', join(one.dir, 'new'), undefined);
  const seeds = one.argumentsOfNew('new').at(-1)!.split(',');
  const node = await startNodeOn(host, { ...config, join: seeds }, { logger: silentLogger });
  const outcome = () => admin.change({ expectedRevision: 0, changeId: 1, change: add('shop') }).then(String, String);
  try {
    await expect.poll(outcome, { timeout: 60_000 }).toMatch(`Node n${old} runs version`);
    await one.upgrade(old);
    await expect.poll(outcome, { timeout: 60_000 }).toBe('1');
    await Promise.race([untilLevel(one, USERS_LEVEL), one.broken]);
  } finally {
    await node.stop('done');
  }
};

/** The epoch rises with the old node's registration only if its own state machine accepts that entry too. */
const rollBack = async (one: ServerCluster, number: number): Promise<void> => {
  const before = await one.metric(number, EPOCH);
  await one.rollBack(number);
  await untilReady(one, number);
  while ((await one.metric(number, EPOCH)) <= before) await sleep(100);
};

export const untilReady = async (one: ServerCluster, number: number): Promise<void> => {
  while (!(await fetch(`${one.http(number)}/readyz`)).ok) await sleep(100);
};

/** A node of the released build cannot read the new formats, so it must not join. */
const expectRefused = async (one: ServerCluster, binary: string): Promise<void> => {
  const node = new NodeProcess(one.argumentsOfNew('old'), { binary });
  const exit = await node.exited;
  expect(exit.code, textOf(exit)).not.toBe(0);
  expect(exit.log).toContain('Start it with the version that the other nodes run');
};
