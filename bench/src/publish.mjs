// Runs the benchmarks of bench/README.md, and saves their samples as bench/published.json.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { runComparison } from './compare.mjs';
import { collect } from './publish/collect.mjs';
import { RUNS } from './publish/runs.mjs';

const USAGE = `npm run bench -- publish [RUN…] [--saved]

Runs: ${Object.keys(RUNS).join(', ')} (default: all).
They take about 45 minutes, and need Go, Valkey, a clean checkout and 20 GiB in the temporary directory. A run that is
not named keeps its last result, if that is of the same commit and machine. \`npm run docs\` then rewrites the pages.

  --saved   run nothing, and use the last results
`;

/** @type {(path: string) => string} */
const inBench = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));
/** @type {(run: string) => string} */
const reportOf = (run) => inBench(`results/publish-${run}.json`);

/** @type {(run: string) => void} A run that fails leaves no report. */
const measure = (run) => {
  const args = RUNS[run].split(' ');
  const result = inBench(`results/${args[0]}.json`);
  for (const file of [reportOf(run), result]) rmSync(file, { force: true });
  const { status, signal } = spawnSync('sh', [inBench('../scripts/bench.sh'), ...args], { stdio: 'inherit' });
  if (signal !== null) throw new Error(`${run} was stopped by ${signal}`);
  if (status === 0) renameSync(result, reportOf(run));
};

await runComparison('publish', async () => {
  const options = { saved: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  if (values.help) return void process.stdout.write(USAGE);
  const runs = Object.keys(RUNS);
  const unknown = positionals.find((run) => !runs.includes(run));
  if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${runs.join(', ')}`);
  if (!values.saved) for (const run of positionals.length > 0 ? positionals : runs) measure(run);
  const missing = runs.filter((run) => !existsSync(reportOf(run)));
  if (missing.length > 0) throw new Error(`results are missing; run npm run bench -- publish ${missing.join(' ')}`);
  const reports = Object.fromEntries(runs.map((run) => [run, JSON.parse(readFileSync(reportOf(run), 'utf8'))]));
  // One line for each list of samples.
  const text = JSON.stringify(collect(reports), null, 2).replace(/\[[^\]]*\]/g, (list) => list.replace(/\s/g, ''));
  writeFileSync(inBench('published.json'), `${text}\n`);
});
