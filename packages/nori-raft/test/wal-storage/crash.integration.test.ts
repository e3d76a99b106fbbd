// After a crash at any disk operation, the log must hold a prefix of its writes that includes all acknowledged ones,
// each complete. So the term and vote are never older than acknowledged ones, and no entry lacks its hard state.
//
// A run captures the disk at many moments, each with a random choice of the unsynced data that survives. NORI_CRASHES=n
// sets the number of runs.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import {
  compacted,
  created,
  difference,
  entriesOf,
  type Model,
  NO_GROUPS,
  openStorage,
  randomWrite,
  removed,
  writeOf,
  written,
} from './helpers.js';

const SEED = seedFromEnv();
const RUNS = roundsFromEnv(4, 25, 'NORI_CRASHES');
/** The minimum average number of distinct (moment, surviving data) pairs per run. */
const PAIRS_PER_RUN_MIN = 40;

/** A disk captured at one moment, with the operations acknowledged by then. */
interface Moment {
  readonly fs: MemoryFileSystem;
  readonly what: string;
  /** The expected contents after 0, 1, 2, ... operations. */
  readonly models: readonly Model[];
  /** How many of the operations are acknowledged. */
  readonly acknowledged: number;
}

interface Totals {
  pairs: number;
  /** Checkpoints and entries carried by the runs that were crashed. */
  checkpoints: number;
  carried: number;
  /** Bytes that were dropped from the front of the logs. */
  segmentsMax: number;
}

const options = (rng: Rng) => ({
  segmentBytesMax: rng.pick([4096, 8192]),
  pinnedBytesMax: rng.pick([0, 4096, 16_384]),
  durability: rng.pick(['sync', 'batch'] as const),
});

/** Opens the log on `fs` and finds the model it holds. */
async function check(fs: MemoryFileSystem, models: readonly Model[], acknowledged: number, rng: Rng): Promise<Model> {
  const storage = await openStorage(fs, options(rng));
  let problem: string | undefined;
  for (let told = models.length - 1; told >= acknowledged; told--) {
    const model = models[told]!;
    const found = difference(storage, model);
    if (found === undefined) {
      await storage.verify();
      if (rng.chance(0.5)) await storage.close();
      return model;
    }
    problem = `acknowledged ${acknowledged}, submitted ${models.length - 1}; compared with ${told}: ${found}`;
  }
  throw new Error(problem);
}

async function verify({ fs, what, models, acknowledged }: Moment, rng: Rng): Promise<void> {
  try {
    const model = await check(fs, models, acknowledged, rng);
    if (rng.chance(0.7)) return;
    // Recovered data must be durable, as must later writes.
    for (const found of [fs.kill(), fs.crash(rng)]) {
      const storage = await openStorage(found, options(rng));
      const writes = randomWrite(rng, model, { groupsMax: 2, bytesMax: 100 });
      await storage.write(writes);
      await check(found.crash(rng), [written(model, writes)], 0, rng);
    }
  } catch (error) {
    throw new Error(`${what}: ${(error as Error).message}`, { cause: error });
  }
}

async function run(seed: number, totals: Totals): Promise<void> {
  const rng = new Rng(seed);
  const crashes = rng.fork();
  const fs = new MemoryFileSystem({ platform: seed % 2 === 0 ? 'posix' : 'windows' });
  const moments: Moment[] = [];
  const seen = new Set<string>();
  const models: Model[] = [NO_GROUPS];
  let acknowledged = 0;
  fs.onOperation = (operation) => {
    const what = `${operation.index} ${operation.kind}`;
    while (crashes.chance(0.5)) {
      const found = crashes.chance(0.8) ? fs.crash(crashes) : fs.kill();
      const pair = `${what} ${found.crashFingerprint}`;
      if (!seen.has(pair)) moments.push({ fs: found, what, models: [...models], acknowledged });
      seen.add(pair);
    }
    // Some operations are slow, so that writes queue behind them.
    return crashes.chance(0.2) ? new Promise((resolve) => setImmediate(resolve)) : undefined;
  };
  const storage = await openStorage(fs, options(rng));
  const pending: Promise<void>[] = [];
  const told = (model: Model, done: Promise<void>): void => {
    const number = models.push(model) - 1;
    pending.push(
      done.then(() => {
        acknowledged = Math.max(acknowledged, number);
      }),
    );
  };
  const style = { groupsMax: 3, bytesMax: rng.pick([20, 400]) };
  for (let step = 0; step < 60; step++) {
    const model = models.at(-1)!;
    const live = [...model].filter(([, group]) => !group.removed).map(([groupId]) => groupId);
    const dice = rng.next();
    if (live.length === 0 || dice < 0.1) {
      const groupId = step;
      const group = { groupId, replicaId: 1 + rng.int(5), bootstrap: rng.chance(0.5) };
      told(created(model, group), storage.createGroup(group));
    } else if (dice < 0.13) {
      const groupId = rng.pick(live);
      told(removed(model, groupId), storage.removeGroup(groupId));
    } else if (dice < 0.25) {
      await Promise.all(pending);
      const groupId = rng.pick(live);
      const { start, hardState } = model.get(groupId)!;
      const index = rng.chance(0.5) ? hardState.commit : rng.range(start.index, hardState.commit);
      storage.compact(groupId, index);
      models[models.length - 1] = compacted(model, groupId, index);
    } else {
      const writes = randomWrite(rng, model, style);
      told(written(model, writes), storage.write(writes));
    }
    if (rng.chance(0.3)) await pending[rng.int(pending.length)];
    if (rng.chance(0.1)) await new Promise((resolve) => setImmediate(resolve));
  }
  await Promise.all(pending);
  const { checkpoints, entriesCarried, segments } = storage.stats();
  await storage.close();
  moments.push({ fs: fs.crash(crashes), what: 'closed', models: [...models], acknowledged });
  totals.pairs += moments.length;
  totals.checkpoints += checkpoints;
  totals.carried += entriesCarried;
  totals.segmentsMax = Math.max(totals.segmentsMax, segments);
  for (const moment of moments) await verify(moment, crashes);
}

test('after a crash at any operation, each write is complete, or absent with all later ones', async () => {
  const rng = new Rng(SEED);
  const totals: Totals = { pairs: 0, checkpoints: 0, carried: 0, segmentsMax: 0 };
  for (let round = 0; round < RUNS; round++) {
    const seed = rng.int(2 ** 31);
    await run(seed, totals).catch((cause: Error) => {
      throw new Error(`NORI_SEED=${SEED}, seed ${seed} of run ${round}: ${cause.message}`, { cause });
    });
  }
  expect(totals.pairs).toBeGreaterThan(RUNS * PAIRS_PER_RUN_MIN);
  expect(totals.checkpoints).toBeGreaterThan(RUNS);
  expect(totals.carried).toBeGreaterThan(0);
  if (process.env.NORI_CRASHES) console.info(totals);
}, 3_600_000);

test('a log that is not synced can be opened after a loss of power, though old segments were dropped', async () => {
  const rng = new Rng(SEED);
  for (let round = 0; round < 100; round++) {
    const fs = new MemoryFileSystem({ platform: round % 2 === 0 ? 'posix' : 'windows' });
    const storage = await openStorage(fs, { segmentBytesMax: 4096, durability: 'os' });
    for (const groupId of [0, 1, 2]) await storage.createGroup({ groupId, replicaId: 1, bootstrap: true });
    for (let turns = rng.range(20, 100); turns > 0; turns--) {
      const groupId = rng.int(3);
      const last = storage.log(groupId).lastIndex();
      const hardState = { term: 1, vote: 0, commit: last };
      await storage.write([writeOf(groupId, { hardState, entries: entriesOf(last + 1, last + 1, 1, rng.int(1000)) })]);
      if (rng.chance(0.2)) storage.compact(groupId, last);
      if (rng.chance(0.2)) await new Promise((resolve) => setImmediate(resolve));
    }
    const opening = openStorage(fs.crash(rng), { segmentBytesMax: 4096 });
    await expect(opening, `NORI_SEED=${SEED}, round ${round}`).resolves.toBeDefined();
  }
});
