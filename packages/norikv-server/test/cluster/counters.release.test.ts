// Exactly-once writes: concurrent counters end at the number of acknowledged increments, while nodes are killed and
// lost responses make clients retry.
import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { NumberCounter, SlotCounter, ToggledKey } from './counting.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';

const CALLERS = 8;
const COUNTERS = 3;
const INCREMENTS_PER_CALLER = 60;
const KILLS = 3;
const RETRIES_LEAST = 20;
/** The increments per caller within which the injected bug must be found. The first lost responses usually find it. */
const INCREMENTS_TO_FIND_BUG = 400;

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

interface Counted {
  readonly retries: number;
  readonly kills: number;
}

/** @throws Error when a count is wrong */
const count = async (one: ServerCluster, rng: Rng, increments: number, kills: number): Promise<Counted> => {
  const clients = await Promise.all([one.client(), one.client(), one.client()]);
  const names = Array.from({ length: COUNTERS }, (_, i) => `counter-${i}`);
  const shared = names.flatMap((name) => [new NumberCounter(name), new SlotCounter(name)]);
  const own = Array.from({ length: CALLERS }, (_, i) => new ToggledKey(`caller-${i}`));
  let running = CALLERS;
  let killed = 0;
  const isDone = () => running === 0;

  const call = async (caller: number, dice: Rng): Promise<void> => {
    const client = clients[caller % clients.length]!;
    for (let i = 0; i < increments; i++) {
      await (dice.chance(0.25) ? own[caller]! : dice.pick(shared)).increment(client);
      await sleep(dice.int(60));
    }
    running--;
  };
  /** Every node leads some of the counters' groups. */
  const killing = async (dice: Rng): Promise<void> => {
    while (killed < kills || (kills > 0 && !isDone())) {
      await sleep(dice.range(1000, 2500));
      const victim = dice.pick(one.numbers);
      await one.kill(victim);
      killed++;
      await sleep(dice.range(100, 2000));
      await one.startNode(victim);
    }
  };
  /** Resets connections with responses in flight, so that clients retry requests that were applied. */
  const losing = async (dice: Rng): Promise<void> => {
    while (!isDone()) {
      await sleep(dice.range(50, 400));
      const link = one.clientLink(dice.pick(one.numbers));
      link.delayMs = 20;
      await sleep(dice.range(20, 60));
      link.reset();
      link.delayMs = 0;
    }
  };

  const calls = Array.from({ length: CALLERS }, (_, i) => call(i, rng.fork()));
  try {
    await Promise.race([Promise.all([...calls, killing(rng.fork()), losing(rng.fork())]), one.broken]);
  } finally {
    running = 0;
  }
  for (const each of [...shared, ...own]) await each.check(clients[0]!);
  return { retries: clients.reduce((sum, client) => sum + client.stats().retries, 0), kills: killed };
};

test('counters end at the right value across leader failures and lost responses', {
  timeout: 500_000,
}, async () => {
  const seed = seedFromEnv();
  const one = (cluster = await ServerCluster.start({
    nodes: 3,
    clientProxies: true,
    args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD],
  }));
  try {
    const { retries, kills } = await count(one, new Rng(seed), INCREMENTS_PER_CALLER, KILLS);
    if (process.env.NORI_VERBOSE !== undefined) console.log(`seed ${seed}: ${retries} retries, ${kills} kills`);
    expect(retries).toBeGreaterThan(RETRIES_LEAST);
    expect(kills).toBeGreaterThanOrEqual(KILLS);
  } catch (error) {
    throw new Error(`NORI_SEED=${seed}\n${(error as Error).message}\n${one.logs()}`, { cause: error });
  }
});

test('counters detect nodes that do not deduplicate retries', { timeout: 500_000 }, async () => {
  const seed = seedFromEnv();
  const options = {
    nodes: 3,
    clientProxies: true,
    bug: 'retries forgotten',
    args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD],
  };
  const one = (cluster = await ServerCluster.start(options));
  await expect(count(one, new Rng(seed), INCREMENTS_TO_FIND_BUG, 0), `NORI_SEED=${seed}`).rejects.toThrow(
    /given away twice|to be deleted|counter-|caller-/,
  );
});
