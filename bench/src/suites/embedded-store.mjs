import { runProgram } from '../embedded/programs.mjs';
import { mebibytes, milliseconds } from '../figures.mjs';
import { mean } from '../runner/compare.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const PEER = 'deno-kv';
const variants = ['nori', PEER];

/** @type {(count: number, puts: [number, number], gets: [number, number]) => Workload} With floors and goals. */
const callers = (count, puts, gets) => ({
  id: `callers-${count}`,
  variants,
  measure: (variant, { warmupMs, windowMs }) =>
    inEmptyDirectory(variant, (dir) => runProgram(variant, dir, 'load', count, warmupMs, windowMs)),
  rows: [
    rateRow(`puts, ${count} at a time`, versus(PEER, ...puts), 'putsPerSecond'),
    rateRow(`gets, ${count} at a time`, versus(PEER, ...gets), 'getsPerSecond'),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const embeddedStore = {
  about: 'openStore beside Deno KV on SQLite',
  full: { rounds: 5, runs: 8, warmupMs: 2000, windowMs: 1000 },
  quick: { rounds: 1, runs: 1, warmupMs: 50, windowMs: 100 },
  workloads: [
    {
      id: 'start',
      variants,
      // Several runs, so that the mean includes those that compact.
      measure: (variant, plan) =>
        inEmptyDirectory(variant, async (dir) => {
          const runs = [];
          for (let run = 0; run <= plan.runs; run++) runs.push(await runProgram(variant, dir, 'start'));
          const meanOf = (figure) => mean(runs.slice(1).map((run) => run[figure]));
          return { cpuMs: meanOf('cpuMs'), peakMib: meanOf('peakMib') };
        }),
      rows: [
        costRow('CPU time of a process that opens, writes and closes', 'cpuMs', milliseconds, versus(PEER, 4, 1.5)),
        costRow('its peak memory', 'peakMib', mebibytes, versus(PEER, 1.8, 1.3)),
      ],
    },
    callers(64, [10, 20], [12, 25]),
    callers(1, [0.9, 2], [2, 10]),
  ],
};
