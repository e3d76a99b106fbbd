import { execFile } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { costRow, versus } from '../runner/rows.mjs';
import { ROOT } from '../sdks/programs.mjs';
import { removeDirectory, temporaryPath } from '../storage/children.mjs';

/** Runs in a new process, so that no round finds the code loaded. */
const PROGRAM = `
  const [module, dataDir] = process.argv.slice(1);
  const { startTestCluster } = await import(module);
  const startMs = performance.now();
  const cluster = await startTestCluster({ dataDir });
  const readyMs = performance.now() - startMs;
  await cluster.client.put('key', 'value');
  console.log(JSON.stringify({ readyMs, writtenMs: performance.now() - startMs }));
  await cluster.close();`;

/** @type {(variant: string, plan: import('../runner/rows.mjs').Plan, ...dataDir: string[]) => Promise<object>} */
const startCluster = async (variant, plan, ...dataDir) => {
  const root = (variant === 'other' ? plan.other.root : undefined) ?? plan.root ?? ROOT;
  const module = pathToFileURL(join(root, 'packages/norikv-server/dist/testing.js')).href;
  const args = ['--input-type=module', '--eval', PROGRAM, module, ...dataDir];
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
};

/** @type {import('../runner/rows.mjs').Workload['measure']} */
const restartCluster = async (variant, plan) => {
  const dir = temporaryPath(variant);
  try {
    await startCluster(variant, plan, dir);
    if (!existsSync(dir) || readdirSync(dir).length === 0) throw new Error(`${variant} has no dataDir to restart from`);
    return await startCluster(variant, plan, dir);
  } finally {
    removeDirectory(dirname(dir));
  }
};

/** @type {(ms: number) => string} */
const seconds = (ms) => `${(ms / 1000).toFixed(2)} s`;
const variants = ['nori', 'other'];

/** @type {import('../runner/rows.mjs').Suite} */
export const start = {
  about: 'The time until a test cluster of three nodes is ready, when it is new and when it has data',
  full: { rounds: 10 },
  quick: { rounds: 1 },
  workloads: [
    {
      id: 'new',
      variants,
      measure: (variant, plan) => startCluster(variant, plan),
      rows: [
        costRow('until a new test cluster is ready', 'readyMs', seconds, versus('other', 0.8, 0.4)),
        costRow('until its first put', 'writtenMs', seconds),
      ],
    },
    {
      id: 'restart',
      variants,
      measure: restartCluster,
      rows: [costRow('until the first put after all nodes have restarted', 'writtenMs', seconds)],
    },
  ],
};
