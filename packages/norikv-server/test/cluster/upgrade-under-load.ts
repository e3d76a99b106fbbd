import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import { Credentials, NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { version as VERSION } from '../../package.json';
import { deploy } from '../../src/cli/deploy/deploy.js';
import { Fleet } from '../../src/cli/deploy/fleet.js';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../src/domain/cluster/features.js';
import { norikv, withDirectory } from '../cli/norikv.js';
import { Load } from './load.js';
import {
  buildReleased,
  connectReleased,
  hasReleased,
  type Release,
  type ReleasedClient,
  releasedClientOf,
} from './released-build.js';
import { ServerCluster } from './server-cluster.js';
import { UpgradeFeatures } from './upgrade-features.js';

const LEVEL = 'norikv_cluster_feature_level';
const HOLD = 'norikv_cluster_feature_level_hold';
const EPOCH = 'norikv_cluster_epoch';
const OPTIONS = { timeout: 300_000 };
const WAIT = { timeout: 60_000 };

const untilLevel = async (one: ServerCluster, level: number): Promise<void> => {
  for (const number of one.runningNumbers) while ((await one.metric(number, LEVEL)) !== level) await sleep(100);
};

export const untilReady = async (one: ServerCluster, number: number): Promise<void> => {
  while (!(await fetch(`${one.http(number)}/readyz`)).ok) await sleep(100);
};

// Building a release needs the git history.
const testWith = (commit: string) =>
  test.skipIf(lacking(hasReleased(commit), 'fetch the full git history (git fetch --unshallow)'));

const startReleased = async (commit: string, args: readonly string[] = [], env = {}) => {
  const binary = await buildReleased(commit);
  const one = await ServerCluster.start({
    nodes: 3,
    clientProxies: true,
    binary,
    args,
    env,
    clientClass: await releasedClientOf(binary),
  });
  onTestFinished(() => one.close());
  const endpoints = one.numbers.map((number) => one.rpc(number));
  const released = await connectReleased(binary, endpoints);
  onTestFinished(() => released.close());
  return { one, released };
};

const connectUpgraded = async (one: ServerCluster, numbers = one.numbers): Promise<NoriClient> => {
  const client = await NoriClient.connect({ endpoints: numbers.map((number) => one.rpc(number)), timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return client;
};

/** Runs this build's command, which must succeed. */
const commandOf =
  (one: ServerCluster) =>
  async (line: string, numbers = one.numbers): Promise<string> => {
    const env = { ...one.commandEnv, NORIKV_ENDPOINTS: numbers.map((number) => one.rpc(number)).join() };
    const { code, text, stderr } = await norikv(line.split(' '), { env });
    expect(code, `${line}\n${stderr}`).toBe(0);
    return text;
  };

/** Writes large keys through any client, and reads all of them back. */
const ledger = () => {
  const written: string[] = [];
  return {
    async write(client: ReleasedClient): Promise<void> {
      const keys = Array.from({ length: 20 }, (_, i) => `ledger/${written.length + i}`);
      await Promise.all(keys.map((key) => client.put(key, key.repeat(500))));
      written.push(...keys);
    },
    async check(client: ReleasedClient): Promise<void> {
      const values = (await client.getMany(written)).map((entry) => Buffer.from(entry?.value ?? []).toString());
      expect(values).toEqual(written.map((key) => key.repeat(500)));
    },
  };
};

export const testUpgrade = ({ commit, version, level }: Release): void =>
  testWith(commit)(`${version} is upgraded node by node, under load`, OPTIONS, async () => {
    // Only with many groups do both builds lead at once.
    const { one, released } = await startReleased(commit, ['--replication-groups', '24']);
    const features = new UpgradeFeatures(one, released);
    const run = commandOf(one);
    let round = 0;
    const expectMixed = async (upgraded: number): Promise<void> => {
      await untilLevel(one, level);
      // The first endpoint is not upgraded yet.
      await run(`put command ${upgraded}`, one.numbers.toReversed());
      expect(await run('get command', [upgraded])).toBe(`${upgraded}\n`);
      features.client = await connectUpgraded(one, [upgraded]);
      await features.count(round++);
      await features.expectExpiring();
      await features.expectKeyRanges(upgraded);
      await features.transferAndExpire();
      await features.client.close();
    };
    await features.putExpiring();
    const load = new Load(one, new Rng(seedFromEnv()), 'upgrade');
    let isUpgraded = false;
    const running = load.run(() => isUpgraded && load.isEnough());
    running.catch(() => {});
    try {
      await sleep(1000);
      for (const number of one.numbers) {
        await Promise.race([one.upgrade(number), one.broken, running]);
        // As an operator does: the next node is stopped only when this one is ready, with old leaders or new ones.
        await Promise.race([untilReady(one, number), one.broken, running]);
        if (number < one.numbers.length) await Promise.race([expectMixed(number), one.broken, running]);
      }
      await Promise.race([untilLevel(one, FEATURE_LEVEL), one.broken]);
      isUpgraded = true;
      await Promise.race([running, one.broken]);
      await Promise.race([load.readEverything(), one.broken]);
      load.check();
    } finally {
      isUpgraded = true;
      await load.close();
    }
    features.client = await connectUpgraded(one);
    await Promise.race([features.expectWatched(round), one.broken]);
  });

export const testRollback = ({ commit, version, level }: Release): void =>
  testWith(commit)(`${version} is upgraded with a hold, split, and rolled back`, OPTIONS, async () => {
    const { one, released } = await startReleased(commit);
    const features = new UpgradeFeatures(one, released);
    const { write, check } = ledger();
    await features.putExpiring();
    // An operator installs the new command first.
    const run = commandOf(one);
    await withDirectory(async (dir) => {
      expect(await run('status')).toContain(version);
      await run(`backup init ${dir}`);
      await run(`backup ${dir}`);
    });
    await expect
      .poll(() => norikv(['status', '--safe-to-stop', 'n1'], { env: one.commandEnv }), WAIT)
      .toMatchObject({ code: 0 });
    await deployTo(one, version);
    // The variable stays set during the rollback.
    one.env = { NORIKV_HOLD_FEATURE_LEVEL: String(level) };
    for (const number of one.numbers) {
      await one.upgrade(number);
      await untilReady(one, number);
      await write(released);
    }
    const client = await connectUpgraded(one);
    features.client = client;
    for (const number of one.numbers) await expect.poll(() => one.metric(number, HOLD), WAIT).toBe(level);
    const status = await norikv(['status'], { env: one.commandEnv });
    expect(status.text).toMatch(new RegExp(`feature level +${level}\\b.*, held at ${level} by n1, n2, n3`));
    // The command refuses until the restarted nodes are healthy.
    await expect.poll(() => norikv(['split'], { env: one.commandEnv }), WAIT).toMatchObject({ code: 0 });
    for (const number of one.numbers) await untilReady(one, number);
    await features.count(0);
    await features.transferAndExpire();
    // The release must read this build's tables.
    expect(await norikv(['compact'], { env: one.commandEnv })).toMatchObject({ code: 0 });
    await write(client);

    // Programs are rolled back before the nodes.
    await client.close();
    features.client = await one.client({ timeoutMs: 60_000 });
    // One node returns to the release after a crash, and the others after a clean stop.
    await one.kill(1);
    for (const number of one.numbers) {
      // The epoch rises with the node's registration only if its own state machine accepts that entry too.
      const before = await one.metric(number === 3 ? 1 : 3, EPOCH);
      await one.rollBack(number);
      await untilReady(one, number);
      await expect.poll(() => one.metric(number, EPOCH), WAIT).toBeGreaterThan(before);
      await write(released);
    }
    await check(released);
    await features.expectExpiring();
    await features.count(1);
    await features.transferAndExpire();
    await features.expectWatched(2);
  });

/** The real command, up to its first change. The machines only say what they run. */
const deployTo = (one: ServerCluster, version: string): Promise<void> => {
  const machines = one.numbers.map((number) => ({
    id: `n${number}`,
    folder: { config: { nodeId: `n${number}`, rpcAdvertise: one.rpc(number) } },
    state: { version, service: 'serving', cluster: '' },
    lacks: () => true,
    survey: async () => {},
    run: async () => '',
    check: async () => ({ changes: [], warnings: '' }),
  }));
  const { endpoints } = one;
  const session = { endpoints, timeoutMs: 10_000, credentials: async () => new Credentials({ endpoints }, {}) };
  const parts = { options: { without: [], isDryRun: true }, archive: { version: VERSION }, session, machines };
  const fleet = new Fleet({ ...parts, folders: machines.map(({ folder }) => folder) });
  return deploy(fleet, { starts: true, restarts: true, downgrades: false });
};

/** The base release needs a full stop only with a hold, and later ones never. */
export const testFullStop = ({ commit, version, level }: Release): void =>
  testWith(commit)(`${commit} refuses a rolling upgrade, and takes a full stop without a node`, OPTIONS, async () => {
    const isHeld = level === BASE_LEVEL;
    const { one, released } = await startReleased(commit, [], isHeld ? { NORIKV_HOLD_FEATURE_LEVEL: '14' } : {});
    one.env = {};
    const { write, check } = ledger();
    await write(released);
    if (isHeld) await expect.poll(() => one.metric(1, HOLD), WAIT).toBe(14);
    const fault = isHeld ? 'has hold-feature-level 14' : 'runs NoriKV 0.[0-7].0';
    const cause = new RegExp(`Node n[123] ${fault}.* one at a time, or stop all nodes`);
    await expect(deployTo(one, version)).rejects.toThrow(cause);
    const verdict = await norikv(['status', '--safe-to-stop', 'n1'], { env: one.commandEnv });
    expect(verdict).toMatchObject({ code: 1, stderr: expect.stringMatching(cause) });
    await one.kill(1);
    one.install(1);
    const refused = one.launch(1);
    one.expectExit(1);
    expect(await refused.exited).toMatchObject({ code: 4, log: expect.stringMatching(cause) });
    await one.rollBack(1);
    await untilReady(one, 1);
    await write(released);

    await Promise.all(one.numbers.map((number) => one.kill(number)));
    await Promise.all([1, 3].map((number) => one.upgrade(number)));
    await Promise.race([untilLevel(one, BASE_LEVEL), one.broken]);
    const client = await connectUpgraded(one);
    await check(client);
    expect(await client.increment('counter')).toBe(1);
    await write(client);

    if (!isHeld) {
      const old = one.launch(2);
      one.expectExit(2);
      expect((await old.exited).code).not.toBe(0);
    }
    await one.upgrade(2);
    await untilReady(one, 2);
    await one.kill(1);
    await check(client);
  });
