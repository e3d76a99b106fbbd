// The long tests. Unlike the tiers, which repeat fixed seeds, the soak starts from a fresh one unless `--seed` is
// given.
//
//   npm run soak [-- WORD…]
//     runs the tier `soak` and the randomized tests with long rounds, or only the files with a word in their path
//   npm run soak -- --failed
//     resumes the last whole soak with its seed: only the files that failed or did not finish
//   npm run soak -- --hours N [--nodes 3,5] [--groups 1] [--replicas 5] [--faults identity]
//     injects faults into clusters of real nodes (packages/norikv-server/test/cluster), until the first failure
//   npm run soak -- --quiet --hours N [--nodes 1,3]
//     keeps real nodes under a light load, and fails if their memory, descriptors or disk space leak
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';

const USAGE = `usage: npm run soak -- [WORD…] [--seed S]
       npm run soak -- --failed
       npm run soak -- --hours N [--nodes 3,5] [--groups 1] [--replicas 5] [--faults identity] [--seed S]
       npm run soak -- --quiet --hours N [--nodes 1,3] [--seed S]`;
const COUNT = /^[1-9]\d*$/;

const SEED_FILE = '.reports/soak-seed';

const wrong = (text) => {
  console.error(`${text}\n${USAGE}`);
  process.exit(2);
};

const read = () => {
  const strings = ['hours', 'nodes', 'groups', 'replicas', 'seed', 'faults'];
  const options = Object.fromEntries(strings.map((name) => [name, { type: 'string' }]));
  try {
    const flags = { failed: { type: 'boolean' }, quiet: { type: 'boolean' } };
    return parseArgs({ options: { ...options, ...flags }, allowPositionals: true });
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

/** The variables and the file of a run of vitest. */
const faultRun = ({ hours, quiet, replicas, nodes = quiet ? '1,3' : (replicas ?? '3,5'), groups, faults }) => {
  if (replicas !== undefined && replicas !== '5') wrong('--replicas must be 5, or be left out for three');
  if (!(Number(hours) > 0)) wrong('--hours must be a number above 0');
  if (!/^[1-9]\d?(,[1-9]\d?)*$/.test(nodes)) wrong('--nodes must be numbers of nodes, such as 5 or 3,5');
  if (faults !== undefined && faults !== 'identity') wrong('--faults must be identity, or be left out for all faults');
  const env = { NORI_SOAK_MINUTES: Number(hours) * 60, NORI_SOAK_NODES: nodes };
  if (quiet && (groups ?? replicas ?? faults) !== undefined) {
    wrong('--quiet uses default settings, without --groups, --replicas or --faults');
  }
  if (quiet) return { env, file: fileOf('norikv-server/cluster/leaks/quiet') };
  if (groups !== undefined && groups !== 'auto' && !COUNT.test(groups)) {
    wrong('--groups must be a number of Raft groups, such as 1, or auto');
  }
  if (nodes.split(',').some((count) => Number(count) < Number(replicas)))
    wrong('--replicas 5 needs at least five nodes');
  if (replicas !== undefined) env.NORI_SOAK_REPLICAS = replicas;
  if (groups !== undefined) env.NORI_SOAK_GROUPS = groups;
  if (faults !== undefined) env.NORI_SOAK_FAULTS = faults;
  return { env, file: fileOf('norikv-server/cluster/nemesis') };
};

const { values, positionals: words } = read();
const { seed, failed: isRerun, ...faultOptions } = values;
if (isRerun && process.argv.length > 3) wrong('--failed takes no other arguments');
if (isRerun && !existsSync(SEED_FILE)) wrong('--failed resumes a soak, but none has run in this clone');
if (seed !== undefined && !/^\d{1,15}$/.test(seed)) wrong('--seed must be a whole number');
const first = Number(isRerun ? readFileSync(SEED_FILE, 'utf8') : (seed ?? randomInt(1, 2 ** 32)));
if (Object.keys(faultOptions).length === 0) {
  if (words.length === 0) {
    mkdirSync('.reports', { recursive: true });
    writeFileSync(SEED_FILE, String(first));
  }
  const args = ['scripts/run.sh', 'test', 'soak', ...(isRerun ? ['--failed'] : words)];
  console.log(`soak  NORI_FIRST_SEED=${first} sh ${args.join(' ')}`);
  process.exit(
    spawnSync('sh', args, { stdio: 'inherit', env: { ...process.env, NORI_FIRST_SEED: first } }).status ?? 1,
  );
}
if (words.length > 0) wrong(`${words[0]} would select files, but these options run their own`);

const { env: own, file } = faultRun(faultOptions);
const env = { NORI_FIRST_SEED: first, ...own };
const command = [...Object.entries(env).map((each) => each.join('=')), 'npx vitest run', file].join(' ');
console.log(`soak  ${command}`);
const { status } = spawnSync('vitest', ['run', file], { stdio: 'inherit', env: { ...process.env, ...env } });
if (status !== 0) console.error(`soak  FAILED: ${command}`);
process.exitCode = status === 0 ? 0 : 1;
