// Mutation tests of the harness: the checker must detect each injected bug within a few short rounds.
import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { violationOf } from './checker.js';
import { Load } from './load.js';
import { type Fault, nodePartitioned, responsesLost, runNemesis } from './nemesis.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';
import { FencedLock } from './workload/fenced-lock.js';
import { runRound } from './workload/round.js';
import { Transfers } from './workload/transfers.js';
import { WatchedKeys } from './workload/watched-keys.js';

/** The rounds within which a bug must be found. The first one nearly always finds it. */
const ROUNDS_MAX = 8;
const ROUND_MS = 10_000;

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

/** Runs a round and returns the first linearizability violation, if any. */
const violationIn = async (one: ServerCluster, rng: Rng, name: string, kinds: readonly (readonly Fault[])[]) => {
  const untilMs = performance.now() + ROUND_MS;
  const load = new Load(one, rng.fork(), name);
  let violation: string | undefined;
  const isDone = () => violation !== undefined || performance.now() > untilMs;
  // Calls may fail in any way, because a node with a bug may detect it and exit.
  const running = load.run(isDone).catch(() => {});
  const nemesis = runNemesis(one, rng, untilMs, () => {}, kinds).catch(() => {});
  while (!isDone()) {
    await sleep(500);
    violation = violationOf(load.history);
  }
  await load.close();
  await Promise.all([running, nemesis]);
  await one.heal();
  return violation;
};

test.each([
  { bug: 'writes dropped', kinds: [] },
  { bug: 'versions mistaken', kinds: [] },
  { bug: 'retries forgotten', kinds: [[responsesLost]] },
  { bug: 'majority of one', kinds: [[nodePartitioned]] },
])('the checker detects the bug "$bug"', { timeout: 500_000 }, async ({ bug, kinds }) => {
  const seed = seedFromEnv();
  const one = (cluster = await ServerCluster.start({
    nodes: 3,
    clientProxies: true,
    bug,
    args: [...NO_BALLAST, ...SPREAD],
  }));
  for (let i = 0; i < ROUNDS_MAX; i++) {
    const violation = await violationIn(one, new Rng(seed + i), `${bug} ${i}`, kinds);
    if (violation === undefined) continue;
    if (process.env.NORI_VERBOSE !== undefined)
      console.log(`${bug}, round ${i + 1} of at most ${ROUNDS_MAX}: ${violation}`);
    return;
  }
  expect.fail(`Not found in ${ROUNDS_MAX} rounds of ${ROUND_MS} ms from NORI_SEED=${seed} on.\n${one.logs()}`);
});

const steps = { start: () => {} };

test.each([
  { bug: 'commits discarded', Kind: Transfers, message: /^Transfers: / },
  { bug: 'expiries unreported', Kind: WatchedKeys, message: /^Watch: .*expire/ },
  { bug: 'checks mistaken', Kind: FencedLock, message: /^Lock: the replaced holder/ },
])('the workload detects the bug "$bug"', { timeout: 300_000 }, async ({ bug, Kind, message }) => {
  cluster = await ServerCluster.start({ nodes: 1, bug, args: [...NO_BALLAST, ...MANY_GROUPS] });
  const part = new Kind(cluster, new Rng(seedFromEnv()), bug);
  for (const name of Object.keys(part.quota)) part.quota[name] *= 10;
  if (part instanceof WatchedKeys) part.catchUpMs = 4000;
  const round = runRound({ cluster, parts: [part], steps, phaseMs: 120_000, log: () => {} });
  await expect(round).rejects.toThrow(message);
});

test('a round fails if the cluster makes no progress', { timeout: 300_000 }, async () => {
  cluster = await ServerCluster.start({ nodes: 1, args: NO_BALLAST });
  const stall = () => cluster.inject(1, { disk: 'stalled' });
  const parts = [Transfers, FencedLock].map((Kind) => new Kind(cluster, new Rng(1), 'stalled'));
  const round = runRound({ cluster, parts, steps: { stall }, phaseMs: 4000, log: () => {} });
  await expect(round).rejects.toThrow(/Below quota: .*transfers.*holders/);
});
