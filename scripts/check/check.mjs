// Runs the static checks, one per core at a time. All of them run even if one fails, and the output of failed checks is
// printed. The results are written to checks.json in the folder NORI_REPORTS, if that is set.
//
//   node scripts/check/check.mjs [name …]     only the steps whose name contains one of the given words
//   node scripts/check/check.mjs --except …   all other steps
//   node scripts/check/check.mjs --no-languages   all but the linters of Go, Java, Python and shell, which `SDK files` selects
//   node scripts/check/check.mjs package      the archives of the built packages, which are not checked by default

import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { PACKAGES } from '../release/packages.mjs';
import { stage } from '../release/stage.mjs';
import { languageSteps } from './languages.mjs';
import { protocolStep } from './protocol.mjs';

const root = resolve(import.meta.dirname, '../..');
/** Bounds memory on machines with many cores. */
const STEPS_AT_ONCE_MAX = 4;
const IS_CI = !['', '0', 'false'].includes(process.env.CI ?? '');
const protocol = join(root, 'packages/norikv-protocol');
const scratch = mkdtempSync(join(tmpdir(), 'norikv-check-'));
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));

/** Runs a program; resolves to its exit code and everything it printed. */
function run(command, args, cwd = root) {
  const path = [join(cwd, 'node_modules/.bin'), join(root, 'node_modules/.bin'), process.env.PATH].join(delimiter);
  return new Promise((done) => {
    const child = spawn(command, args, { cwd, env: { ...process.env, PATH: path }, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    child.stdout.on('data', (chunk) => (output += chunk));
    child.stderr.on('data', (chunk) => (output += chunk));
    child.on('error', (error) => done({ code: 1, output: `${output}${command}: ${error.message}\n` }));
    child.on('close', (code) => done({ code: code ?? 1, output }));
  });
}

/** Guarded assertions (nori-observe/src/invariants.ts) are for tests, and must not be published. */
async function findInvariants(tarball) {
  const { code, output } = await run('tar', ['-xzOf', tarball]);
  const found = /^.*(NORI_CHECKS|nori-observe\/invariants).*$/m.exec(output);
  return found === null ? { code, output } : { code: 1, output: `Code that checks invariants is left: ${found[0]}\n` };
}

/** Packs a package as it would be published, and checks the archive. */
async function checkPackage(name) {
  const target = mkdtempSync(join(scratch, 'pack-'));
  stage(name, target, { target: 'registry' });
  const packed = await run('npm', ['pack'], target);
  if (packed.code !== 0) return packed;
  const tarball = join(
    target,
    readdirSync(target).find((file) => file.endsWith('.tgz')),
  );
  const results = await Promise.all([
    run('publint', ['run', tarball, '--strict']),
    // `startNode` has no CommonJS copy, and Node.js can require an ES module.
    run('attw', [tarball, '--profile', 'node16', '--ignore-rules', 'cjs-resolves-to-esm', '--no-emoji', '--no-color']),
    findInvariants(tarball),
  ]);
  const failed = results.filter(({ code }) => code !== 0);
  return { code: failed.length, output: failed.map(({ output }) => output).join('') };
}

/** Regenerates the protocol code and compares it with what is checked in. */
async function generatedCode() {
  const generated = await run('buf', ['generate', '-o', scratch], protocol);
  if (generated.code !== 0) return generated;
  const compared = await run('diff', ['-r', '-u', 'src/gen', join(scratch, 'src/gen')], protocol);
  const hint = 'Run `npx buf generate` in packages/norikv-protocol.\n';
  return compared.code === 0 ? compared : { ...compared, output: compared.output + hint };
}

/** TypeScript 7 checks several times faster. Version 6 emits the declarations, because tsup needs its API. */
const checkTypes = (project) =>
  run(process.execPath, ['tools/node_modules/typescript-7/bin/tsc', '-p', project, '--pretty', 'false']);

/** A step is a function, or the reason why it cannot run here. The longest come first. */
const sourceSteps = [
  ['types', () => checkTypes('.')],
  ['format and lint', () => run('biome', ['check', '--error-on-warnings', '--max-diagnostics=100', '.'])],
  ['unused code and dependencies', () => run('knip', ['--no-progress', '--no-config-hints'])],
  ['documents and repository rules', () => run('env', ['NORI_TIERS=static', 'vitest', 'run'])],
  // Even finding their tools takes seconds.
  ...(process.argv[2] === '--no-languages' ? [] : languageSteps({ root, run })),
  ['types of the dashboard', () => checkTypes('packages/norikv-server/dashboard')],
  ['generated code', generatedCode],
  ['protocol lint', () => run('buf', ['lint'], protocol)],
  protocolStep({ root, run }),
];
const steps = [...sourceSteps, ...Array.from(PACKAGES.keys(), (name) => [`package ${name}`, () => checkPackage(name)])];

const wanted = process.argv.slice(2);
const isWanted = ([name]) => wanted.some((word) => name.toLowerCase().includes(word.toLowerCase()));
const isExclusion = wanted.length === 0 || ['--except', '--no-languages'].includes(wanted[0]);
const selected = isExclusion ? sourceSteps.filter((step) => !isWanted(step)) : steps.filter(isWanted);
const results = [];

async function runStep(name, step) {
  if (typeof step === 'string') {
    // CI installs every tool.
    const outcome = IS_CI ? 'failed' : 'skipped';
    console.log(`check  ${name.padEnd(32)} ${outcome.toUpperCase()}: ${step}`);
    results.push({ name, outcome, reason: step, durationMs: 0 });
    return;
  }
  const started = performance.now();
  const { code, output } = await step();
  const durationMs = Math.round(performance.now() - started);
  const outcome = code === 0 ? 'passed' : 'failed';
  console.log(`check  ${name.padEnd(32)} ${code === 0 ? 'ok' : 'FAILED'}  ${(durationMs / 1000).toFixed(1)} s`);
  if (code !== 0) console.log(output.trimEnd().replaceAll(/^/gm, '  | '));
  results.push({ name, outcome, durationMs });
}

const queue = selected.values();
await Promise.all(
  Array.from({ length: Math.min(availableParallelism(), STEPS_AT_ONCE_MAX) }, async () => {
    for (const [name, step] of queue) await runStep(name, step);
  }),
);

const reports = process.env.NORI_REPORTS;
if (reports) writeFileSync(join(reports, 'checks.json'), `${JSON.stringify(results, undefined, 2)}\n`);
const failed = results.filter(({ outcome }) => outcome === 'failed');
if (failed.length > 0) {
  console.log(`check  ${failed.length} of ${results.length} failed: ${failed.map(({ name }) => name).join(', ')}`);
  process.exitCode = 1;
} else if (results.length === 0) {
  console.log(`check  no check matches ${wanted.join(' or ')}: ${steps.map(([name]) => name).join(', ')}`);
  process.exitCode = 1;
}
