// Runs the benchmarks of bench/README.md, and saves their samples in bench/published.json.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { collect } from './collect.mjs';
import { RUNS } from './runs.mjs';

const FILE = new URL('../../published.json', import.meta.url);

/** @type {import('../runner/rows.mjs').Suite} Describes the command to the argument parser. */
export const PUBLISH = {
  about: 'Measures the tables of bench/README.md and updates published.json; --saved only takes saved results',
  full: { saved: false },
  quick: {},
  workloads: Object.entries(RUNS).map(([id, commands]) => ({ id, rows: [{ what: commands.join('; ') }] })),
};

/**
 * @type {(command: import('../runner/arguments.mjs').Command, run: (args: string[]) => Promise<void>,
 *   print: (text: string) => void) => Promise<void>}
 */
export const publish = async ({ workloads, plan }, run, print) => {
  if (plan.quick || plan.isProfiled) throw new Error('results of --quick and --cpu-prof cannot be published');
  const commands = plan.saved ? [] : workloads.flatMap(({ id }) => RUNS[id]);
  for (const command of commands) await run([...command.split(' '), '--out', plan.out]);
  if (!existsSync(plan.out)) throw new Error(`there are no saved results in ${plan.out}`);
  const records = readFileSync(plan.out, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
  const { published, replaced, refused } = collect(JSON.parse(readFileSync(FILE, 'utf8')), records);
  for (const [id, reason] of Object.entries(refused)) print(`${id} keeps its figures: ${reason}.`);
  if (replaced.length === 0) throw new Error('no saved result can be published');
  // One line for each list of samples.
  const text = JSON.stringify(published, null, 2).replace(/\[[^\]]*\]/g, (list) => list.replace(/\s/g, ''));
  writeFileSync(FILE, `${text}\n`);
  print(`Replaced ${replaced.join(', ')}. \`npm run docs\` rewrites the pages.`);
};
