import { IS_LONG, IS_SOAK, Rng, seedFromEnv } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { buildChecked } from './checked-build.js';
import { saveFailure, saveHistory } from './checker.js';
import { Load } from './load.js';
import { DOUBLE_KINDS, expectMajorityCommits, IDENTITY_KINDS, OPENING, runNemesis, SOAK_KINDS } from './nemesis.js';
import { buildReleased, releasedClientOf } from './released-build.js';
import { ServerCluster, type ServerClusterOptions } from './server-cluster.js';
import { FencedLock } from './workload/fenced-lock.js';
import { runRound } from './workload/round.js';
import { Transfers } from './workload/transfers.js';
import { WatchedKeys } from './workload/watched-keys.js';
import { WatchedTotal } from './workload/watched-total.js';
import { WholeTransactions } from './workload/whole-transactions.js';

const SOAK_MINUTES = Number(process.env.NORI_SOAK_MINUTES ?? 0);
/** The cluster sizes to test. A soak divides its time among them. */
const NODES = (process.env.NORI_SOAK_NODES ?? (SOAK_MINUTES > 0 ? '3,5' : '3')).split(',').map(Number);
const KINDS = process.env.NORI_SOAK_FAULTS === 'identity' ? IDENTITY_KINDS : SOAK_MINUTES > 0 ? SOAK_KINDS : undefined;
/** A number, `auto`, or `many`, which is two for each worker. */
const LAYOUTS = process.env.NORI_SOAK_GROUPS?.split(',') ?? (IS_LONG || SOAK_MINUTES > 0 ? ['auto', 'many'] : ['auto']);
const CASES = NODES.flatMap((nodes) => LAYOUTS.map((groups) => [nodes, groups] as const));
const HAS_FIVE_REPLICAS = process.env.NORI_SOAK_REPLICAS === '5';
/** The `leader-placement` of all clusters. */
const PLACEMENT = process.env.NORI_SOAK_PLACEMENT;
/** A released commit that one node runs. */
const RELEASE = process.env.NORI_SOAK_RELEASE;
const FAULTS_MS = 20_000;
const PHASE_MS = 180_000;
/** Several times what a leader without progress needs to give way, because the load takes every core. */
const COMMIT_BOUND_MS = 20_000;
/** The exit code of `norikv check` while a replica is still being copied. */
const CHECK_INCOMPLETE = 7;
const WAIT = { timeout: PHASE_MS, interval: 500 };
/** A soak starts a new cluster after this many rounds. */
const ROUNDS_PER_CLUSTER = 20;

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

/** Starts a cluster, and waits until every worker has its share of the replicas. */
const startCluster = async (
  nodes: number,
  workers: number,
  groups: string,
  placement: string,
  released: Pick<ServerClusterOptions, 'binary' | 'binaryNodes'>,
): Promise<void> => {
  // A short replace-after-s keeps replicas moving all the time.
  const args = ['--replace-after-s', '1', '--leader-placement', placement];
  if (groups !== 'auto') args.push('--replication-groups', groups === 'many' ? String(2 * nodes * workers) : groups);
  cluster = await ServerCluster.start({ nodes, workers, tls: true, clientProxies: true, args, ...released });
  const leastShare = async (): Promise<number> => {
    const { replicas } = await cluster!.view(1);
    const counts = Array.from(
      { length: nodes * workers },
      (_, at) => replicas.filter((store) => store === at + 1).length,
    );
    return Math.min(...counts) / (replicas.length / counts.length);
  };
  // Fewer groups than workers cannot be shared evenly.
  if (groups === 'many') await expect.poll(leastShare, WAIT).toBeGreaterThan(0.75);
};

const raiseReplicas = async (one: ServerCluster): Promise<void> => {
  const { code, stderr } = await norikv(['replicas', '5'], { env: one.commandEnv });
  expect(code, stderr).toBe(0);
};

/** Stale reads do not reach the replicas of every worker, so the command compares them. */
const expectEqualReplicas = async (one: ServerCluster): Promise<void> => {
  const untilMs = performance.now() + PHASE_MS;
  for (;;) {
    const { code, text, stderr } = await norikv(['check'], { env: one.commandEnv });
    if (code !== CHECK_INCOMPLETE || performance.now() > untilMs) return expect(code, text + stderr).toBe(0);
  }
};

/** Runs a round and saves its history. @throws Error with the seed and the event log */
const recordedRound = async (
  one: ServerCluster,
  seed: number,
  name: string,
  hasOneGroup: boolean,
  hasFiveReplicas = false,
): Promise<void> => {
  const startMs = performance.now();
  const events = [`NORI_SEED=${seed}, ${one.numbers.length} nodes`];
  const rng = new Rng(seed);
  const load = new Load(one, rng.fork(), name);
  const before = await one.replicas(1);
  const kinds = [Transfers, WatchedKeys, FencedLock, ...(hasOneGroup ? [WholeTransactions] : [WatchedTotal])];
  const parts = [load, ...kinds.map((Kind) => new Kind(one, rng.fork(), name))];
  const log = (what: string): void => {
    events.push(`${Math.round(performance.now() - startMs)} ms: ${what}`);
    if (process.env.NORI_VERBOSE !== undefined) process.stdout.write(`${name}, ${events.at(-1)}\n`);
  };
  // In a soak, five replicas get the other faults too, in every second round.
  const faults = hasFiveReplicas && (KINDS === undefined || seed % 2 === 0) ? DOUBLE_KINDS : KINDS;
  const opening = faults === undefined ? OPENING : [];
  const isolated = rng.pick(one.numbers);
  const killed = hasFiveReplicas ? rng.pick(one.others(isolated)) : undefined;
  const steps = {
    start: () => {},
    faults: async () => {
      await runNemesis(one, rng, performance.now() + FAULTS_MS, log, faults, opening);
      await one.heal();
      await one.resetClocks();
    },
    // The partition lasts until the majority has served every part.
    [`partitioning n${isolated}`]: () => {
      for (const link of one.linksOf(isolated)) link.mode = 'held';
    },
    ...(killed !== undefined && { [`killing n${killed} too`]: () => one.kill(killed) }),
    healing: () => one.heal(),
    ...(SOAK_MINUTES > 0 &&
      RELEASE === undefined && {
        'losing large packets': async () => (await expectMajorityCommits(one, 1, 'large packets', COMMIT_BOUND_MS))(),
      }),
  };
  try {
    await runRound({ cluster: one, parts, steps, phaseMs: PHASE_MS, log });
    await expectEqualReplicas(one);
    const moved = [...(await one.replicas(1))].filter((replica) => !before.has(replica));
    log(`${moved.length} replicas have moved`);
    saveHistory(name, load.history, events.join('\n'));
  } catch (error) {
    const text = `${events.join('\n')}\n${(error as Error).message}`;
    const path = saveFailure(name, load.history, `${text}\n${one.logs()}`);
    throw new Error(`${text}\nThe history is in ${path}, and the nodes' logs are beside it.`, { cause: error });
  }
};

test.each(CASES)(
  '%i nodes with %s groups keep the guarantees of keys, transactions, watches and locks under injected faults',
  {
    timeout: 600_000 + SOAK_MINUTES * 60_000,
  },
  async (nodes, groups) => {
    const seed = seedFromEnv();
    const binary = RELEASE === undefined ? await buildChecked() : await buildReleased(RELEASE);
    const untilMs = performance.now() + (SOAK_MINUTES * 60_000) / CASES.length;
    let rounds = 0;
    do {
      if (rounds % ROUNDS_PER_CLUSTER === 0) {
        await cluster?.close();
        const at = rounds / ROUNDS_PER_CLUSTER;
        // Every third cluster of a soak has no workers, or with one group has them. Every second has `spread`, with
        // which the long form begins.
        const mayHaveWorkers = RELEASE === undefined && groups !== 'auto';
        const workers = mayHaveWorkers ? (groups === '1' ? [1, 1, 2] : [2, 2, 1])[at % 3] : 1;
        const placement = PLACEMENT ?? (at % 2 === (IS_LONG ? 0 : 1) ? 'spread' : 'auto');
        await startCluster(nodes, workers, groups, placement, {
          binary,
          clientClass: RELEASE === undefined ? undefined : await releasedClientOf(binary),
          ...(RELEASE && { binaryNodes: [1 + ((seed + at) % nodes)] }),
        });
        if (HAS_FIVE_REPLICAS) await raiseReplicas(cluster!);
      }
      await recordedRound(
        cluster!,
        seed + rounds,
        `${nodes}-nodes-${groups}-seed-${seed + rounds}`,
        groups === '1' || (groups === 'auto' && nodes <= 3),
        HAS_FIVE_REPLICAS,
      );
      rounds++;
    } while (performance.now() < untilMs);
    if (SOAK_MINUTES > 0) console.log(`${nodes} nodes: ${rounds} rounds from NORI_SEED=${seed} on`);
    expect(rounds).toBeGreaterThan(0);
  },
);

test.runIf(IS_SOAK && RELEASE === undefined)(
  'five replicas keep the same guarantees, and serve, while two nodes fail at once',
  { timeout: 600_000 },
  async () => {
    const seed = seedFromEnv();
    await startCluster(5, 1, 'many', PLACEMENT ?? 'auto', { binary: await buildChecked() });
    await raiseReplicas(cluster!);
    await recordedRound(cluster!, seed, `five-replicas-seed-${seed}`, false, true);
  },
);
