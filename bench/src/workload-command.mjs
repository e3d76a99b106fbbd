// A benchmark command that runs named workloads, and prints their results beside floors and goals.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { measureBaseline } from './baseline.mjs';
import { pairedRatio, runComparison } from './compare.mjs';
import { factor } from './figures.mjs';
import { describeMachine } from './machine.mjs';
import { busyLine, grid, machineLine, verdictOf } from './report.mjs';

export const failuresRow = (what, { done, failed }) => [
  what,
  `${failed} of ${done + failed}`,
  '0',
  '0',
  failed === 0 ? 'goal' : '**below the floor**',
];

/** A figure that should be small. */
export const limitRow = (what, figure, floor, goal, format) => [
  what,
  ...[figure, floor, goal].map(format),
  verdictOf({ figure, floor, goal, smallerIsBetter: true }),
];

export const ratioRow = (what, figure, floor, goal, error) => [
  what,
  `${figure.toFixed(3)}${error === undefined ? '' : ` ± ${error.toFixed(3)}`} x`,
  factor(floor),
  factor(goal),
  verdictOf({ figure, floor, goal, smallerIsBetter: goal < floor }),
];

/** Takes the figures of alternating rounds. */
export const pairedRow = (what, peer, ours, floor, goal) => {
  const { ratio, error } = pairedRatio(peer, ours);
  return ratioRow(what, ratio, floor, goal, error);
};

/** Checks `--previous` before any of the workloads that need it runs. */
const previousBuild = (dir, names) => {
  if (names.length === 0) return undefined;
  if (dir === undefined) throw new Error(`--previous DIR, a built checkout, is required for ${names.join(', ')}`);
  if (existsSync(resolve(dir, 'packages/norikv-server/dist'))) return resolve(dir);
  throw new Error(`--previous: ${resolve(dir)} is not a built checkout; run npm run build there`);
};

const main = async ({ name: command, usage, plans, workloads }) => {
  const options = { quick: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } };
  const needsPrevious = (name) => workloads[name].needsPrevious;
  if (Object.keys(workloads).some(needsPrevious)) options.previous = { type: 'string' };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  if (values.help) return void process.stdout.write(usage);
  const names = positionals.length > 0 ? positionals : Object.keys(workloads);
  const unknown = names.find((name) => !Object.hasOwn(workloads, name));
  if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${Object.keys(workloads).join(', ')}`);
  for (const name of ['NORIKV_CERTS_DIR', 'NORIKV_TOKEN', 'NORIKV_TOKEN_FILE']) delete process.env[name];
  const previous = previousBuild(values.previous, names.filter(needsPrevious));
  const plan = { ...(values.quick ? plans.quick : plans.full), previous };
  const baseline = await measureBaseline();
  const report = { name: command, machine: describeMachine(), plan, baseline, results: {} };
  for (const name of names) {
    report.results[name] = await workloads[name].run(plan);
    process.stderr.write(`${name}: ${JSON.stringify(report.results[name])}\n`);
  }
  const results = new URL('../results/', import.meta.url);
  mkdirSync(results, { recursive: true });
  writeFileSync(new URL(`${command}.json`, results), `${JSON.stringify(report, null, 2)}\n`);
  const rows = names.flatMap((name) => workloads[name].rows(report.results[name]));
  const notes = names.map((name) => `- ${workloads[name].note(report.results[name])}\n`);
  process.stdout.write(
    `${grid(['workload', 'measured', 'floor', 'goal', 'reached'], rows)}\n\n` +
      `\`npm run bench -- ${command}\`: ${machineLine(report.machine)}.\n${busyLine(baseline)}\nNotes:\n\n${notes.join('')}`,
  );
};

/** @param command `workloads` maps each name to `{ run(plan), rows(result), note(result), needsPrevious? }` */
export const runWorkloads = (command) => runComparison(command.name, () => main(command));
