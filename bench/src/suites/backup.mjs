import { findBestCallers, runScenario } from '../backup/scenario.mjs';
import { mean } from '../runner/compare.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @type {(line: string) => unknown} */
const say = (line) => process.stderr.write(`${line}\n`);
/** @type {(windows: { p99Ms: number }[]) => number} */
const p99Of = (windows) => mean(windows.map(({ p99Ms }) => p99Ms));

/** @type {(what: string, floor: number, goal: number, figure: (result: any) => number) => Workload['rows'][0]} */
const ratio = (what, floor, goal, figure) => ({
  what,
  figure,
  format: (value) => `${value.toPrecision(3)} x`,
  floor,
  goal,
  smallerIsBetter: goal < floor,
});

/** @type {Workload} */
const commands = {
  id: 'commands',
  measure: async (_, { records, backups }) => {
    const tenth = Math.ceil(records / 10);
    const bestCallers = await findBestCallers(tenth);
    const small = await runScenario({ records: tenth, bestCallers, latencyRounds: 0 }, say);
    return { ...(await runScenario({ records, bestCallers, latencyRounds: backups }, say)), bestCallers, small };
  },
  rows: [
    ratio(
      'put p99 at half load during a backup; without',
      3,
      1.2,
      ({ latency }) => p99Of(latency.during) / p99Of(latency.without),
    ),
    ratio(
      'backup at half load; on the idle cluster',
      3,
      1,
      ({ latency }) => mean(latency.backupSeconds) / latency.idleSeconds,
    ),
    ratio('restored and serving; loaded by puts', 1, 0.2, (run) => run.servingSeconds / run.loadSeconds),
    ratio('second backup after 1 % changed; first', 0.02, 0.01, (run) => run.incrementalBytes / run.fullBytes),
    ratio("import rate; the SDK's best put rate", 0.7, 1, (run) => run.loadSeconds / run.commands.import.seconds),
    ratio("a command's memory; at a tenth of the data, worst command", 1.5, 1, (run) =>
      Math.max(
        ...Object.entries(run.commands).map(([name, { peakMib }]) => peakMib / run.small.commands[name].peakMib),
      ),
    ),
  ],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const backup = {
  about: 'Backup, restore, export and import of 1 GiB; needs 15 GiB',
  full: { rounds: 1, records: 2 ** 20, backups: 2 },
  quick: { records: 20_000, backups: 1 },
  workloads: [commands],
};
