// Runs a suite of suites.mjs. Every step runs even if one fails, so that one run reports everything. Each leaves
// its reports in .reports/SUITE/STEP, and summary.mjs ends the output.
//
//   sh scripts/run.sh test SUITE [options of vitest]
//   sh scripts/run.sh test SUITE WORD… [options of vitest]   only these subsystems, or files with a word in their path
//   sh scripts/run.sh test SUITE --failed                    only what the last run of the suite failed or did not reach
import { spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { selectFiles } from './subsystems.mjs';
import { SUITES, selectionOf } from './suites.mjs';
import { failedIn, summarize } from './summary.mjs';

/** @typedef {import('./suites.mjs').Step} Step */

const root = resolve(import.meta.dirname, '../..');
/** Vitest leaves out the files that this lists: see test/runner/progress.ts. */
const PASSED_FILES = 'passed.txt';
/** Linux may schedule by session first, and each node of a test has its own. So a session needs a low priority too. */
const AT_LOW_PRIORITY = ['sh', '-c', 'echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 "$@"', 'sh'];

/** @type {(message: string) => never} */
const giveUp = (message) => {
  console.log(`${message}\n0 passed, 1 failed`);
  process.exit(1);
};

/** @type {() => string[]} */
const testFiles = () =>
  ['test', ...readdirSync(join(root, 'packages')).map((name) => `packages/${name}/test`)]
    .filter((folder) => existsSync(join(root, folder)))
    .flatMap((folder) => readdirSync(join(root, folder), { recursive: true }).map((path) => `${folder}/${path}`))
    .filter((path) => path.endsWith('.test.ts'));

const [suiteName, ...args] = process.argv.slice(2);
if (!Object.hasOwn(SUITES, suiteName)) giveUp(`There is no suite ${suiteName}. Use ${Object.keys(SUITES).join(', ')}.`);
const suite = SUITES[suiteName];
const reports = join(root, '.reports', suiteName);
const isRerun = args.includes('--failed');
if (isRerun && args.length > 1) giveUp('--failed takes no other arguments.');
if (isRerun && !existsSync(reports)) giveUp(`--failed repeats a run, but ${reports} has no report of one.`);

/** @type {() => string[] | undefined} The arguments of vitest, or undefined to run the whole suite. */
const readSelection = () => {
  if (isRerun || args.length === 0) return undefined;
  const firstOption = args.findIndex((arg) => arg.startsWith('-'));
  const words = firstOption === -1 ? args : args.slice(0, firstOption);
  try {
    return [...selectFiles(words, testFiles(), suite.subsystemTiers), ...args.slice(words.length)];
  } catch (error) {
    return giveUp(error.message);
  }
};
const selection = readSelection();
/** A selection has its own folder, so that a look at one failure does not erase the record of the others. */
const folderOf = ({ name }) => join(selection === undefined ? reports : `${reports}-selection`, name);

/** @type {(step: Step) => Step | undefined} What is left to run of a step. */
const remainderOf = (step) => {
  const { kind, command } = step;
  const exitCodeFile = join(folderOf(step), 'exit-code');
  if (!isRerun || kind === 'build' || !existsSync(exitCodeFile)) return step;
  if (readFileSync(exitCodeFile, 'utf8') === '0') return undefined;
  const { checks, files } = failedIn(folderOf(step), root);
  if (kind === 'checks' && checks.length > 0) return { ...step, command: [...command.slice(0, 2), ...checks] };
  // Without a failed file, such as after an unhandled error, the whole step runs again.
  if (files.length === 0) rmSync(join(folderOf(step), PASSED_FILES), { force: true });
  if (kind !== 'tests' || files.length === 0) return step;
  // The fix may have moved a file to another lane.
  return { ...step, command: [...command, ...files], env: { ...step.env, NORI_LANE: '' } };
};

/** The process IDs of the running steps. A background step has a negative one, which stands for its group. */
const running = new Set();
process.on('exit', () => {
  for (const pid of running) {
    try {
      process.kill(pid, 'SIGTERM');
    } catch {
      // It has just ended.
    }
  }
});
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

const outcomes = [];

/** @type {(step: Step) => Promise<void>} */
async function run(step) {
  const { name, kind, command, isBackground = false } = step;
  const folder = folderOf(step);
  mkdirSync(folder, { recursive: true });
  for (const file of readdirSync(folder)) {
    if (file !== PASSED_FILES) rmSync(join(folder, file), { recursive: true });
  }
  const log = join(folder, 'output.log');
  const output = isBackground ? openSync(log, 'w') : 'inherit';
  const [program, ...rest] = isBackground ? [...AT_LOW_PRIORITY, ...command] : command;
  const env = { ...process.env, ...suite.env, ...step.env, NORI_REPORTS: folder };
  const startMs = performance.now();
  const child = spawn(program, rest, { cwd: root, env, stdio: ['ignore', output, output], detached: isBackground });
  const pid = isBackground ? -child.pid : child.pid;
  running.add(pid);
  const exitCode = await new Promise((exited) => {
    child.on('exit', (code) => exited(code ?? 1));
    child.on('error', ({ message }) => {
      console.error(`norikv: ${name} did not start: ${message}`);
      exited(1);
    });
  });
  running.delete(pid);
  if (isBackground) {
    closeSync(output);
    process.stdout.write(readFileSync(log));
  }
  writeFileSync(join(folder, 'exit-code'), String(exitCode));
  console.error(`norikv: ${name} took ${Math.round((performance.now() - startMs) / 1000)} s`);
  if (kind === 'build' && exitCode !== 0) giveUp(`The step ${name} failed, see above.`);
  outcomes.push({ name, kind, folder, exitCode });
}

if (!isRerun) rmSync(folderOf({ name: '' }), { recursive: true, force: true });
const plan = (selection === undefined ? suite.steps : selectionOf(suite.steps, selection))
  .map(remainderOf)
  .filter((step) => step !== undefined);
if (plan.every(({ kind }) => kind === 'build')) {
  console.log('The last run left nothing to repeat.\n0 passed, 0 failed');
  process.exit(0);
}

const ends = new Map();
let background = Promise.resolve();
for (const step of plan) {
  await ends.get(step.after);
  if (step.isBackground) ends.set(step.name, (background = background.then(() => run(step))));
  else await run(step);
}
await background;

const { lines, times, isPassed } = summarize(outcomes, root);
if (!isRerun) writeFileSync(folderOf({ name: 'times.txt' }), times);
if (!isPassed && selection === undefined) console.log('To repeat only what failed, add --failed to the command.');
console.log(lines.join('\n'));
process.exitCode = isPassed ? 0 : 1;
