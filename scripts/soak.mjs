// `npm run soak -- --hours N [--nodes 3,5] [--seed S] [--faults identity]` injects faults into clusters of real nodes
// (packages/norikv-server/test/cluster). It stops at the first failure and prints its seed.
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';

const TEST = 'packages/norikv-server/test/cluster/nemesis.test.ts';
const USAGE = 'usage: npm run soak -- --hours N [--nodes 3,5] [--seed S] [--faults identity]';

const wrong = (text) => {
  console.error(`${text}\n${USAGE}`);
  process.exit(2);
};

const read = () => {
  try {
    const string = { type: 'string' };
    return parseArgs({ options: { hours: string, nodes: string, seed: string, faults: string } }).values;
  } catch (error) {
    return wrong(error.message);
  }
};

const { hours, nodes = '3,5', seed, faults } = read();
if (!(Number(hours) > 0)) wrong('--hours must be a number above 0');
if (!/^[1-9]\d?(,[1-9]\d?)*$/.test(nodes)) wrong('--nodes must be numbers of nodes, such as 5 or 3,5');
if (seed !== undefined && !/^\d+$/.test(seed)) wrong('--seed must be a whole number');
if (faults !== undefined && faults !== 'identity') wrong('--faults must be identity, or be left out for all faults');

const env = { ...process.env, NORI_SOAK_MINUTES: String(Number(hours) * 60), NORI_SOAK_NODES: nodes };
if (seed !== undefined) env.NORI_SEED = seed;
if (faults !== undefined) env.NORI_SOAK_FAULTS = faults;
const { status } = spawnSync('vitest', ['run', TEST], { stdio: 'inherit', env });
process.exit(status ?? 1);
