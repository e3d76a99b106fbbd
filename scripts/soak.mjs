// The long tests, which `npm test` runs only in short forms.
//
//   npm run soak -- --hours N [--nodes 3,5] [--seed S] [--faults identity]
//     injects faults into clusters of real nodes (packages/norikv-server/test/cluster), until the first failure
//   npm run soak -- --simulations N
//     runs N seeds of the cluster and multi-Raft simulations, and every mutant
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';

const TEST = 'packages/norikv-server/test/cluster/nemesis.test.ts';
const SIMULATIONS = [
  'packages/norikv-server/test/simulation/seeds.test.ts',
  'packages/norikv-server/test/simulation/mutants.test.ts',
  'packages/nori-raft/test/multi-simulation.test.ts',
  'packages/nori-raft/test/multi-mutants.test.ts',
  'packages/nori-raft/test/mutants.test.ts',
];
const USAGE = `usage: npm run soak -- --hours N [--nodes 3,5] [--seed S] [--faults identity]
       npm run soak -- --simulations N`;

const wrong = (text) => {
  console.error(`${text}\n${USAGE}`);
  process.exit(2);
};

const read = () => {
  try {
    const string = { type: 'string' };
    return parseArgs({ options: { hours: string, nodes: string, seed: string, faults: string, simulations: string } })
      .values;
  } catch (error) {
    return wrong(error.message);
  }
};

const vitest = (files, env) =>
  process.exit(spawnSync('vitest', ['run', ...files], { stdio: 'inherit', env }).status ?? 1);

const options = read();
const { hours, nodes = '3,5', seed, faults, simulations } = options;
if (simulations !== undefined) {
  if (!/^[1-9]\d*$/.test(simulations)) wrong('--simulations must be a number of seeds, such as 2000');
  if (Object.keys(options).length > 1) wrong('--simulations cannot be combined with other flags');
  const seeds = { NORI_WORLD_SEEDS: simulations, NORI_SEEDS: simulations };
  vitest(SIMULATIONS, { ...process.env, ...seeds, NORI_WORLD_MUTANTS: 'all', NORI_RAFT_MUTANT_SEEDS: 'recorded' });
}
if (!(Number(hours) > 0)) wrong('--hours must be a number above 0');
if (!/^[1-9]\d?(,[1-9]\d?)*$/.test(nodes)) wrong('--nodes must be numbers of nodes, such as 5 or 3,5');
if (seed !== undefined && !/^\d+$/.test(seed)) wrong('--seed must be a whole number');
if (faults !== undefined && faults !== 'identity') wrong('--faults must be identity, or be left out for all faults');

const env = { ...process.env, NORI_SOAK_MINUTES: String(Number(hours) * 60), NORI_SOAK_NODES: nodes };
if (seed !== undefined) env.NORI_SEED = seed;
if (faults !== undefined) env.NORI_SOAK_FAULTS = faults;
vitest([TEST], env);
