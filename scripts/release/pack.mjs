// Builds and packs packages, and prints the command that installs them. It needs no POSIX shell.
//
//   npm run pack                             `norikv`, which contains all others; stdout has only the archive's name
//   npm run pack -- nori-raft [nori-wal …]   those components, and the packages of ours that they need
//   … --pack-destination DIR                 default: the root of the clone
//   … --dry-run                              builds, but writes no archive
import { spawnSync } from 'node:child_process';
import { basename } from 'node:path';
import { parseArgs } from 'node:util';
import { writeArchives } from './archives.mjs';
import { PACKAGES, root, withDependencies } from './packages.mjs';

/** @type {(problem: string) => never} */
function refuse(problem) {
  const usage = 'Usage: npm run pack -- [PACKAGE…] [--pack-destination DIR] [--dry-run]';
  console.error(`norikv: ${problem}\n${usage}\nPackages: ${[...PACKAGES.keys()].join(', ')}`);
  process.exit(2);
}

/** @type {(script: string, ...args: string[]) => void} */
function run(script, ...args) {
  const { status } = spawnSync(process.execPath, [`scripts/build/${script}`, ...args], {
    cwd: root,
    stdio: ['ignore', 2, 2],
  });
  if (status !== 0) process.exit(1);
}

/** @type {(word: string) => string} Also takes `raft`, `norikv/raft` and `packages/nori-raft/`. */
function packageNamed(word) {
  const name = ['', 'nori-', 'norikv-']
    .map((prefix) => prefix + basename(word).toLowerCase())
    .find((each) => PACKAGES.has(each));
  return name ?? refuse(`There is no package ${JSON.stringify(word)}.`);
}

/** @param {readonly string[]} names */
function build(names) {
  run('install.mjs', 'norikv');
  run('build.mjs', '--if-changed', ...(names.includes('norikv') ? [] : names));
}

/** @type {(path: string) => string} */
function quoted(path) {
  if (process.platform === 'win32') return `"${path}"`;
  return /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

function commandLine() {
  const options = {
    'pack-destination': { type: 'string' },
    'dry-run': { type: 'boolean' },
    prepack: { type: 'boolean' },
  };
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return refuse(error.message.split('. ')[0]);
  }
}

const { values, positionals } = commandLine();
if (values.prepack) {
  // The hook of a plain `npm pack`. npm also calls it before `npm run pack`, without the arguments.
  if (!process.env.npm_command?.startsWith('run')) build(['norikv']);
} else {
  const names = withDependencies(positionals.length === 0 ? ['norikv'] : positionals.map(packageNamed));
  build(names);
  if (values['dry-run']) process.env.npm_config_dry_run = 'true';
  const archives = writeArchives(names, values['pack-destination'] ?? process.env.npm_config_pack_destination ?? root);
  const command = `npm install ${archives.map(quoted).join(' ')}`;
  console.error('norikv: run this in your project; `pnpm add` and `yarn add` take the same files:');
  if (positionals.length > 0) console.log(command);
  else {
    console.error(command);
    console.log(basename(archives[0]));
  }
}
