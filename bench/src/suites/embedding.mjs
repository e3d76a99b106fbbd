import { execFile } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { costRow, versus } from '../runner/rows.mjs';
import { ROOT } from '../sdks/programs.mjs';
import { inEmptyDirectory, prepared } from '../storage/directories.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const TOOL = fileURLToPath(new URL('../storage/tool.mjs', import.meta.url));
const MIB = 2 ** 20;
const variants = ['nori', 'classic-level', 'other'];

/** @type {(variant: string, plan: Plan, ...args: string[]) => Promise<{ cpuMs: number, rssBytes: number }>} */
const runTool = async (variant, plan, ...args) => {
  const root = (variant === 'other' ? plan.other.root : undefined) ?? plan.root ?? ROOT;
  const path =
    variant === 'classic-level'
      ? createRequire(import.meta.url).resolve(variant)
      : join(root, 'packages/nori-lsm/dist/index.js');
  return JSON.parse((await promisify(execFile)(process.execPath, [TOOL, pathToFileURL(path).href, ...args])).stdout);
};

/** @type {(dir: string) => number} */
const bytesIn = (dir) =>
  readdirSync(dir, { recursive: true }).reduce((sum, name) => sum + statSync(join(dir, name)).size, 0);

/** @type {(variant: string, plan: Plan, runs: number, end: string) => Promise<number>} The mean CPU time of a get. */
const getAfter = async (variant, plan, runs, end) => {
  const { dir } = await prepared(`${runs} runs that ${end}`, variant, async (path) => {
    for (let run = 1; run < runs; run++) await runTool(variant, plan, path, 'put', end);
  });
  let cpuMs = 0;
  // A put before each get, so that the mean includes the opens that catch up.
  for (let run = 0; run < plan.gets; run++) {
    await runTool(variant, plan, dir, 'put', end);
    cpuMs += (await runTool(variant, plan, dir, 'get', 'close')).cpuMs;
  }
  return cpuMs / plan.gets;
};

/** @type {(end: string) => Workload} */
const replacing = (end) => ({
  id: `replace-${end}`,
  variants,
  measure: (variant, plan) =>
    inEmptyDirectory(variant, async (dir) => {
      const result = { folderMib: 0, cpuMs: 0 };
      for (let run = 0; run < plan.replacements; run++) {
        result.cpuMs += (await runTool(variant, plan, dir, `fill:${plan.megabytes}`, end)).cpuMs / plan.replacements;
        result.folderMib = Math.max(result.folderMib, bytesIn(dir) / 2 ** 20);
      }
      return result;
    }),
  rows: [
    costRow(
      `largest folder after runs that replace the same data and ${end}`,
      'folderMib',
      (mib) => `${mib.toFixed(1)} MiB`,
      { floor: 33, goal: 19 },
    ),
    costRow('… CPU time of a run', 'cpuMs', milliseconds),
  ],
});

/** @type {(ms: number) => string} */
const milliseconds = (ms) => `${ms.toFixed(0)} ms`;

/** @type {import('../runner/rows.mjs').Suite} */
export const embedding = {
  about: 'nori-lsm in short-lived programs and in many idle stores, beside LevelDB',
  full: { rounds: 3, gets: 9, runs: 2000, replacements: 24, megabytes: 5, stores: 20, idleMs: 30_000 },
  quick: { rounds: 1, gets: 1, runs: 3, replacements: 2, stores: 2, idleMs: 100 },
  workloads: [
    {
      id: 'start',
      variants,
      measure: async (variant, plan) => ({ cpuMs: await getAfter(variant, plan, 1, 'close') }),
      rows: [costRow('CPU time of import, open, get and close', 'cpuMs', milliseconds, versus('classic-level', 4, 2))],
    },
    {
      id: 'unclosed',
      variants: ['aged', 'new'],
      measure: async (variant, plan) => ({
        cpuMs: await getAfter(variant, plan, ...(variant === 'aged' ? [plan.runs, 'exit'] : [1, 'close'])),
      }),
      rows: [costRow('the same after many runs without close()', 'cpuMs', milliseconds, versus('new', 1.3, 1.1))],
    },
    replacing('close'),
    replacing('exit'),
    {
      id: 'idle',
      variants,
      measure: (variant, plan) =>
        inEmptyDirectory(variant, (dir) =>
          runTool(variant, plan, dir, `idle:25:${plan.stores}:${plan.idleMs}`, 'exit'),
        ),
      rows: [
        costRow('memory of idle stores of 25 MB', 'rssBytes', (bytes) => `${(bytes / MIB).toFixed(0)} MiB`, {
          floor: 300 * MIB,
          goal: { times: 1, of: 'classic-level' },
        }),
      ],
    },
  ],
};
