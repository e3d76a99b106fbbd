// Runs workloads. Each is printed and saved as soon as it ends, and one that fails does not stop the others.
import { appendFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { closeClusters } from '../cluster/variants.mjs';
import { ROOT } from '../sdks/programs.mjs';
import { versionsOf } from '../storage/versions.mjs';
import { BUSY_PERCENT_MAX, measureBaseline } from './baseline.mjs';
import { inRounds } from './compare.mjs';
import { describeMachine } from './machine.mjs';
import { PEERS, PROBES } from './peers.mjs';
import { describeProfiles } from './profile.mjs';
import { cellsOf, defaultNotes, HEADER, line, machineLine, worstFirst } from './report.mjs';

/**
 * @typedef {import('./arguments.mjs').Command} Command
 * @typedef {{ machine: any, baseline: any, versions: Record<string, string>, peers: string[] }} Setup
 * @typedef {(text: string) => void} Print
 */

/** @type {(command: Command, print: Print) => Promise<Setup>} Probes the peers, and describes the machine. */
export const prepare = async ({ args, workloads, plan }, print) => {
  const versions = versionsOf(['norikv-server']);
  if (plan.other?.root !== undefined) versions.other = describeMachine(plan.other.root).commit;
  const peers = [];
  for (const peer of plan.peers) {
    if (plan.isProfiled || !workloads.some(({ variants }) => variants?.includes(peer))) continue;
    try {
      Object.assign(versions, await PROBES[peer]());
      peers.push(peer);
    } catch (error) {
      print(`**${peer} cannot be measured: ${error.message}**\n`);
    }
  }
  const machine = describeMachine(plan.root ?? ROOT);
  const baseline = await measureBaseline(plan.quick);
  const programs = Object.entries(versions).map((entry) => entry.join(' '));
  print(`\`npm run bench -- ${args.join(' ')}\`: ${machineLine(machine)}; ${programs.join(', ')}.`);
  print(`A synced 1 KiB append takes ${baseline.syncMs.toFixed(3)} ms. Rounds: ${plan.rounds}.\n`);
  if (baseline.busyPercent > BUSY_PERCENT_MAX) {
    print(`**Invalid: CPU usage was ${baseline.busyPercent.toFixed(0)} % before the run. Use an idle machine.**\n`);
  }
  return { machine, baseline, versions, peers };
};

/** @type {(workload: Command['workloads'][0], plan: Command['plan']) => Promise<import('./compare.mjs').Runs>} */
const measure = (workload, plan) =>
  workload.run?.(plan) ?? inRounds(plan, (variant) => workload.measure(variant, plan));

/** @type {(command: Command, print: Print) => Promise<void>} Profiles one round of the judged variant. */
export const profile = async ({ workloads: [workload], plan }, print) => {
  const dir = `${plan.out}-profiles`;
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const [variant] = workload.variants ?? ['nori'];
  const execArgvOf = (name) => ['--cpu-prof', `--cpu-prof-dir=${join(dir, name)}`];
  const runs = await measure(workload, { ...plan, variants: [variant], rounds: 1, execArgvOf }).finally(closeClusters);
  const names = readdirSync(dir).toSorted();
  if (names.length === 0) throw new Error(`${workload.id} does not support --cpu-prof`);
  for (const name of names) print(`## ${name}\n\n${describeProfiles(join(dir, name), runs[variant][0].windows)}`);
  print(`The profiles are in ${dir}.`);
};

/** @type {(command: Command, setup: Setup, print: Print) => Promise<boolean>} False if a workload failed. */
export const runWorkloads = async ({ name, args, workloads, plan }, { peers, ...setup }, print) => {
  const canRun = (variant) => (variant === 'other' ? plan.other : !PEERS.includes(variant) || peers.includes(variant));
  const notes = [];
  const ranked = [];
  let hasFailed = false;
  mkdirSync(dirname(plan.out), { recursive: true });
  print(HEADER);
  for (const workload of workloads) {
    const { id, variants = ['nori'], rows, notesOf = defaultNotes } = workload;
    const record = { suite: name, id, args, variants, plan, ...setup };
    const startMs = performance.now();
    try {
      if (!workload.sharesServers) await closeClusters();
      record.runs = await measure(workload, { ...plan, variants: variants.filter(canRun) });
      for (const row of rows) print(line([id, ...cellsOf(row, record.runs, plan)]));
      if (workload.isRanked) ranked.push(...rows.map((row) => ({ id, row, runs: record.runs })));
      notes.push(...notesOf(record.runs).map((note) => `- ${id}, ${note}`));
    } catch (error) {
      hasFailed = true;
      record.failure = error.message;
      print(line([id, error.message.replace(/[\s|]+/g, ' '), '–', '–', '–', '–', '**failed**']));
    }
    record.seconds = Math.round((performance.now() - startMs) / 1000);
    appendFileSync(plan.out, `${JSON.stringify(record)}\n`);
    workload.after?.();
  }
  await closeClusters();
  if (ranked.length > 0) print(`\nWorst first:\n\n${worstFirst(ranked, plan)}`);
  print(`\n${notes.join('\n')}\n`);
  return !hasFailed;
};
