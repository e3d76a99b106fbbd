// The cost of a backup, and the speed and memory of restore, export and import.
import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { findBestCallers, runScenario } from './backup/scenario.mjs';
import { measureBaseline } from './baseline.mjs';
import { mean, runComparison } from './compare.mjs';
import { factor, mebibytes, milliseconds, perSecond, seconds } from './figures.mjs';
import { describeMachine } from './machine.mjs';
import { busyLine, grid, machineLine, verdictOf } from './report.mjs';

const DEFAULTS = { records: 2 ** 20, rounds: 2 };
const QUICK = { records: 20_000, rounds: 1 };
const USAGE = `npm run bench -- backup [options]

Takes a data set of 1 KiB records, and one of a tenth of its size, through all backup commands. It takes about
15 minutes, and needs about 15 GiB in the temporary directory.

  --quick        smoke test with ${QUICK.records} records
  --records N    records of the larger data set (default ${DEFAULTS.records})
  --rounds N     backups under load (default ${DEFAULTS.rounds})
`;

const options = {
  records: { type: 'string' },
  rounds: { type: 'string' },
  quick: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h' },
};

const say = (line) => process.stderr.write(`${line}\n`);

const planOf = (values) => {
  const plan = { ...(values.quick ? QUICK : DEFAULTS) };
  for (const [name, min] of Object.entries({ records: 1000, rounds: 1 })) {
    plan[name] = Number(values[name] ?? plan[name]);
    if (!Number.isInteger(plan[name]) || plan[name] < min) throw new Error(`--${name} must be an integer from ${min}`);
  }
  return plan;
};

const row = (what, format, measured, against, floor, goal) => {
  const figure = measured / against;
  const verdict = verdictOf({ figure, floor, goal, smallerIsBetter: goal < floor });
  return [what, format(measured), format(against), `${figure.toPrecision(3)} x`, factor(floor), factor(goal), verdict];
};

const p99sOf = (windows) => windows.map(({ p99Ms }) => p99Ms);

const rowsOf = (small, large) => {
  const { latency, records, commands } = large;
  const size = (bytes) => `${(bytes / 2 ** 20).toFixed(1)} MiB`;
  const [during, without] = [latency.during, latency.without].map((windows) => mean(p99sOf(windows)));
  const [importRate, putRate] = [records / commands.import.seconds, records / large.loadSeconds];
  return [
    row('put p99 at half load during a backup; without', milliseconds, during, without, 3, 1.2),
    row('backup at half load; on the idle cluster', seconds, mean(latency.backupSeconds), latency.idleSeconds, 3, 1),
    row('restored and serving; loaded by puts', seconds, large.servingSeconds, large.loadSeconds, 1, 0.2),
    row('second backup after 1 % changed; first', size, large.incrementalBytes, large.fullBytes, 0.02, 0.01),
    row("import rate; the SDK's best put rate", perSecond, importRate, putRate, 0.7, 1),
    ...Object.entries(commands).map(([name, { peakMib }]) =>
      row(`memory of ${name}; at a tenth of the data`, mebibytes, peakMib, small.commands[name].peakMib, 1.5, 1),
    ),
  ];
};

const notesOf = ({ latency, commands, clusterLoadSeconds }, bestCallers) => [
  `half load is ${perSecond(latency.perSecond)}; p99 of each window: ` +
    `${p99sOf(latency.during).map(milliseconds).join(', ')} during, ` +
    `${p99sOf(latency.without).map(milliseconds).join(', ')} without; ` +
    `the backups took ${latency.backupSeconds.map(seconds).join(', ')}`,
  `the SDK was fastest with ${bestCallers} callers; loading three nodes took ${seconds(clusterLoadSeconds)}`,
  Object.entries(commands)
    .map(([name, command]) => `${name} ${seconds(command.seconds)}`)
    .join('; '),
];

const main = async () => {
  const { values } = parseArgs({ options });
  if (values.help) return void process.stdout.write(USAGE);
  const plan = planOf(values);
  for (const name of ['NORIKV_CERTS_DIR', 'NORIKV_TOKEN', 'NORIKV_TOKEN_FILE']) delete process.env[name];
  const baseline = await measureBaseline();
  const tenth = Math.round(plan.records / 10);
  const bestCallers = await findBestCallers(tenth);
  const small = await runScenario({ records: tenth, bestCallers, latencyRounds: 0 }, say);
  const large = await runScenario({ records: plan.records, bestCallers, latencyRounds: plan.rounds }, say);
  const report = { name: 'backup', machine: describeMachine(), plan, baseline, bestCallers, small, large };
  const results = new URL('../results/', import.meta.url);
  mkdirSync(results, { recursive: true });
  writeFileSync(new URL('backup.json', results), `${JSON.stringify(report, null, 2)}\n`);
  const table = grid(['workload', 'measured', 'against', 'ratio', 'floor', 'goal', 'reached'], rowsOf(small, large));
  process.stdout.write(
    `${table}\n\n\`npm run bench -- backup\`: ${machineLine(report.machine)}; ${plan.records} records.\n` +
      `${busyLine(baseline)}\nNotes:\n\n${notesOf(large, bestCallers)
        .map((note) => `- ${note}\n`)
        .join('')}`,
  );
};

await runComparison('backup', main);
