// The long tests. Unlike the tiers, which repeat fixed seeds, the soak starts from a fresh one unless `--seed` is
// given.
//
//   npm run soak
//     runs the tier `soak`, and the long rounds of all other tests
//   npm run soak -- --hours N [--nodes 3,5] [--groups 1] [--faults identity]
//     injects faults into clusters of real nodes (packages/norikv-server/test/cluster), until the first failure
//   npm run soak -- --quiet --hours N [--nodes 1,3]
//     keeps real nodes under a light load, and fails if their memory, descriptors or disk space leak
//   npm run soak -- --simulations N
//     runs N seeds of the cluster, multi-Raft and Raft core simulations
//   npm run soak -- --random N
//     runs the long forms of the unit and integration tests N times, each time with other seeds
//   npm run soak -- --mutants raft|cluster|all
//     checks that the tests find every known bug, and records the cluster's seeds that have changed
//   npm run soak -- --crashes N
//     runs the crash, kill and model tests of the storage layers with N times the rounds of their long forms
//   npm run soak -- --membership
//     runs the long forms of the tests that add, replace and decommission real nodes
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';

const USAGE = `usage: npm run soak [-- --seed S]
       npm run soak -- --hours N [--nodes 3,5] [--groups 1] [--faults identity] [--seed S]
       npm run soak -- --quiet --hours N [--nodes 1,3] [--seed S]
       npm run soak -- [--simulations N] [--random N] [--mutants raft|cluster|all] [--crashes N] [--membership] [--seed S]`;
const COUNT = /^[1-9]\d*$/;

/** Between the first seeds of two runs of `--random`. No test uses so many. */
const SEED_STEP = 100_000;

const wrong = (text) => {
  console.error(`${text}\n${USAGE}`);
  process.exit(2);
};

const read = () => {
  const strings = ['hours', 'nodes', 'groups', 'seed', 'faults', 'simulations', 'random', 'mutants', 'crashes'];
  const options = Object.fromEntries(strings.map((name) => [name, { type: 'string' }]));
  try {
    return parseArgs({ options: { ...options, membership: { type: 'boolean' }, quiet: { type: 'boolean' } } }).values;
  } catch (error) {
    return wrong(error.message);
  }
};

/** A test is named by its package and its path below `test`, without the extension. Its tier may be left out. */
const fileOf = (name) => {
  const path = `packages/${name.replace('/', '/test/')}`;
  const files = ['', '.integration', '.e2e', '.release', '.soak'].map((tier) => `${path}${tier}.test.ts`);
  return files.find((file) => existsSync(file)) ?? wrong(`there is no test ${name}`);
};

/** One run of vitest. */
const step = (env, ...tests) => ({ env, files: tests.map(fileOf) });

const faultSteps = ({ hours, quiet, nodes = quiet ? '1,3' : '3,5', groups, faults }) => {
  if (!(Number(hours) > 0)) wrong('--hours must be a number above 0');
  if (!/^[1-9]\d?(,[1-9]\d?)*$/.test(nodes)) wrong('--nodes must be numbers of nodes, such as 5 or 3,5');
  if (faults !== undefined && faults !== 'identity') wrong('--faults must be identity, or be left out for all faults');
  const env = { NORI_SOAK_MINUTES: Number(hours) * 60, NORI_SOAK_NODES: nodes };
  if (quiet && (groups ?? faults) !== undefined) wrong('--quiet uses default settings, without --groups or --faults');
  if (quiet) return [step(env, 'norikv-server/cluster/leaks/quiet')];
  if (groups !== undefined && groups !== 'auto' && !COUNT.test(groups)) {
    wrong('--groups must be a number of Raft groups, such as 1, or auto');
  }
  if (groups !== undefined) env.NORI_SOAK_GROUPS = groups;
  if (faults !== undefined) env.NORI_SOAK_FAULTS = faults;
  return [step(env, 'norikv-server/cluster/nemesis')];
};

const simulationSteps = (seeds) => {
  if (!COUNT.test(seeds)) wrong('--simulations must be a number of seeds, such as 2000');
  const raft = ['nori-raft/multi-simulation', 'nori-raft/simulation', 'nori-raft/simulation-2'];
  return [
    step({ NORI_SEEDS: seeds, NORI_SEED_FROM: first }, ...raft),
    step({ NORI_SEEDS: seeds, NORI_FIRST_SEED: first }, 'nori-raft/node/simulation'),
    step({ NORI_WORLD_SEEDS: seeds, NORI_SEED: first }, 'norikv-server/simulation/seeds'),
  ];
};

const randomSteps = (times) => {
  if (!COUNT.test(times)) wrong('--random must be a number of runs, such as 5');
  const env = { NORI_SOAK: 1, NORI_TIERS: 'unit,integration' };
  return Array.from({ length: Number(times) }, (_, run) => step({ ...env, NORI_FIRST_SEED: first + run * SEED_STEP }));
};

const mutantSteps = (which) => {
  const raft = step({}, 'nori-raft/raft.mutants');
  const cluster = step({ NORI_WORLD_RECORD: 1 }, 'norikv-server/simulation/cluster.mutants');
  const directed = step({}, 'norikv-server/simulation/directed.mutants');
  const steps = new Map(Object.entries({ raft: [raft], cluster: [cluster], all: [raft, cluster, directed] }));
  return steps.get(which) ?? wrong('--mutants must be raft, cluster or all');
};

/** The tests give their variables different meanings, so each gets its own run. */
const crashSteps = (times) => {
  if (!COUNT.test(times)) wrong('--crashes must be a whole factor, such as 10');
  return [
    step({ NORI_ROUNDS: 60 * times }, 'nori-wal/crash'),
    step({ NORI_CRASHES: 25 * times }, 'nori-raft/wal-storage/crash'),
    step({ NORI_CRASHES: 4000 * times, NORI_ROUNDS: 500 * times }, 'nori-lsm/recovery/crash', 'nori-lsm/metamorphic'),
    step({ NORI_KILL_ROUNDS: 4 * times }, 'nori-lsm/recovery/sigkill', 'norikv-server/cluster/sigkill'),
  ];
};

const membershipSteps = () => [
  step({ NORI_LONG: 1 }, 'norikv-server/cluster/cluster-grows', 'norikv-server/cluster/cluster-placement'),
];

const { seed, simulations, random, mutants, crashes, membership, ...faultOptions } = read();
if (seed !== undefined && !/^\d{1,15}$/.test(seed)) wrong('--seed must be a whole number');
const first = seed === undefined ? randomInt(1, 2 ** 32) : Number(seed);
const steps = [
  ...(simulations === undefined ? [] : simulationSteps(simulations)),
  ...(random === undefined ? [] : randomSteps(random)),
  ...(mutants === undefined ? [] : mutantSteps(mutants)),
  ...(crashes === undefined ? [] : crashSteps(crashes)),
  ...(membership === undefined ? [] : membershipSteps()),
];
if (Object.keys(faultOptions).length > 0) steps.push(...faultSteps(faultOptions));
if (steps.length === 0) {
  console.log(`soak  NORI_FIRST_SEED=${first} sh scripts/test.sh soak`);
  const env = { ...process.env, NORI_FIRST_SEED: first };
  process.exit(spawnSync('sh', ['scripts/test.sh', 'soak'], { stdio: 'inherit', env }).status ?? 1);
}

// Every step runs even if one fails, so that a long run reports everything.
const failed = [];
for (const { env: own, files } of steps) {
  const env = { NORI_FIRST_SEED: first, ...own };
  const command = [...Object.entries(env).map((each) => each.join('=')), 'npx vitest run', ...files].join(' ');
  console.log(`soak  ${command}`);
  const run = spawnSync('vitest', ['run', ...files], { stdio: 'inherit', env: { ...process.env, ...env } });
  if (run.status !== 0) failed.push(command);
}
for (const command of failed) console.error(`soak  FAILED: ${command}`);
process.exitCode = failed.length > 0 ? 1 : 0;
