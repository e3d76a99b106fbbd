// Real clusters under load and injected faults: kills, pauses, partitions, disk faults and clock jumps. The history
// must be linearizable, and every acknowledged write must survive. README.md describes soak runs, how to repeat a
// failure, and the history files.
import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { saveFailure, saveHistory } from './checker.js';
import { Load } from './load.js';
import { IDENTITY_KINDS, runNemesis, SOAK_KINDS } from './nemesis.js';
import { ServerCluster } from './server-cluster.js';

const SOAK_MINUTES = Number(process.env.NORI_SOAK_MINUTES ?? 0);
/** The cluster sizes to test. A soak divides its time among them. */
const NODES = (process.env.NORI_SOAK_NODES ?? (SOAK_MINUTES > 0 ? '3,5' : '3')).split(',').map(Number);
const KINDS = process.env.NORI_SOAK_FAULTS === 'identity' ? IDENTITY_KINDS : SOAK_MINUTES > 0 ? SOAK_KINDS : undefined;
const FAULTS_MS = 20_000;
/** After healing, the final reads must complete within this time, even on a busy machine. */
const RECOVERY_MS = 120_000;
/** A soak starts a new cluster after this many rounds. */
const ROUNDS_PER_CLUSTER = 20;

let cluster: ServerCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

type EventLog = (what: string) => void;

/** Runs load and faults concurrently, heals the cluster, and checks the result. */
const round = async (one: ServerCluster, rng: Rng, load: Load, log: EventLog): Promise<void> => {
  await load.connect();
  const untilMs = performance.now() + FAULTS_MS;
  let isHealed = false;
  let isOver = false;
  const nemesis = runNemesis(one, rng, untilMs, log, KINDS).then(async () => {
    await one.heal();
    log('healed');
    isHealed = true;
  });
  const late = nemesis.then(async () => {
    for (let waitedMs = 0; waitedMs < RECOVERY_MS; waitedMs += 500) {
      if (isOver) return new Promise<never>(() => {});
      await sleep(500);
    }
    throw new Error(`No recovery within ${RECOVERY_MS} ms: ${load.summary()}`);
  });
  late.catch(() => {});
  try {
    await Promise.race([Promise.all([nemesis, load.run(() => isHealed && load.isEnough())]), one.broken, late]);
    log('enough');
    await Promise.race([load.readEverything(), one.broken, late]);
    log(load.summary());
    load.check();
  } finally {
    isOver = true;
    await load.close();
  }
};

/** Runs a round and saves its history. @throws Error with the seed and the event log */
const recordedRound = async (one: ServerCluster, seed: number, name: string): Promise<void> => {
  const startMs = performance.now();
  const events = [`NORI_SEED=${seed}, ${one.numbers.length} nodes`];
  const rng = new Rng(seed);
  const load = new Load(one, rng.fork(), name);
  const before = await one.replicas(1);
  try {
    await round(one, rng, load, (what) => events.push(`${Math.round(performance.now() - startMs)} ms: ${what}`));
    const moved = [...(await one.replicas(1))].filter((replica) => !before.has(replica));
    events.push(`${moved.length} replicas have moved`);
    if (process.env.NORI_VERBOSE !== undefined) console.log(events.join('\n'));
    saveHistory(name, load.history, events.join('\n'));
  } catch (error) {
    const text = `${events.join('\n')}\n${(error as Error).message}`;
    const path = saveFailure(name, load.history, `${text}\n${one.logs()}`);
    throw new Error(`${text}\nThe history is in ${path}, and the nodes' logs are beside it.`, { cause: error });
  }
};

test.each(NODES)(
  '%i nodes stay linearizable and lose no acknowledged write under injected faults',
  {
    timeout: 600_000 + SOAK_MINUTES * 60_000,
  },
  async (nodes) => {
    const seed = seedFromEnv();
    const untilMs = performance.now() + (SOAK_MINUTES * 60_000) / NODES.length;
    let rounds = 0;
    do {
      if (rounds % ROUNDS_PER_CLUSTER === 0) {
        await cluster?.close();
        // A short replace-after-s keeps replicas moving all the time.
        cluster = await ServerCluster.start({ nodes, clientProxies: true, args: ['--replace-after-s', '1'] });
      }
      await recordedRound(cluster!, seed + rounds, `${nodes}-nodes-seed-${seed + rounds}`);
      rounds++;
    } while (performance.now() < untilMs);
    if (SOAK_MINUTES > 0) console.log(`${nodes} nodes: ${rounds} rounds from NORI_SEED=${seed} on`);
    expect(rounds).toBeGreaterThan(0);
  },
);
