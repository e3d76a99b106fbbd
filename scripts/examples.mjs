// Installs an example from package archives, as a user would, and runs it. Workspace packages are packed as by
// `npm run pack`, and third-party packages as they are installed. Only the first build needs the network.
//
// node scripts/examples.mjs NAME [DIR]
// This installs examples/NAME into DIR (default: a temporary folder) and runs `npm start` there.

import { spawn, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { writeArchives } from './release/archives.mjs';

const root = resolve(import.meta.dirname, '..');
/** Files that running an example leaves in its folder. */
const LEFT_BEHIND = new Set(['node_modules', 'package-lock.json', 'data', 'bundle']);
const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'));

/** Runs a program; resolves to what it printed, rejects with all of it if it fails. */
export function run(command, args, { cwd = root, env = process.env } = {}) {
  return new Promise((done, failed) => {
    const child = spawn(command, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.on('data', (chunk) => (stdout += chunk));
    child.stderr.on('data', (chunk) => (stderr += chunk));
    child.on('error', failed);
    child.on('close', (code, signal) => {
      if (code === 0) done(stdout);
      else failed(new Error(`${command} ${args.join(' ')}: ${code ?? signal}\n${stdout}${stderr}`));
    });
  });
}

/** The folders of a package and of all it depends on at run time, by name. */
function packageFolders(name, from, found = new Map()) {
  let dir = from;
  for (;;) {
    try {
      dir = realpathSync(join(dir, 'node_modules', name));
      break;
    } catch (error) {
      if (dirname(dir) === dir) throw error;
      dir = dirname(dir);
    }
  }
  const known = found.get(name);
  if (known !== undefined) {
    if (known !== dir) throw new Error(`Two versions of ${name} are needed: ${known}, ${dir}`);
    return found;
  }
  found.set(name, dir);
  for (const each of Object.keys(readJson(join(dir, 'package.json')).dependencies ?? {}))
    packageFolders(each, dir, found);
  return found;
}

/** The folder of a workspace package, or of a third-party package that one of them has installed. */
function folderOf(name) {
  const packages = join(root, 'packages');
  const own = join(packages, name);
  const places = readdirSync(packages).map((each) => join(packages, each, 'node_modules', name));
  return existsSync(own) ? own : realpathSync(places.find((place) => existsSync(place)) ?? own);
}

/**
 * Packs packages and all they depend on into a folder. Those of this repository must have been built.
 * @param {readonly string[]} names
 * @returns {Promise<Map<string, string>>} the archive of each, by name
 */
export async function packAll(target, ...names) {
  const ours = [];
  const others = [];
  const found = new Map(names.map((name) => [name, folderOf(name)]));
  for (const dir of [...found.values()]) {
    for (const each of Object.keys(readJson(join(dir, 'package.json')).dependencies ?? {}))
      packageFolders(each, dir, found);
  }
  mkdirSync(target, { recursive: true });
  for (const [each, dir] of found) {
    if (dir.startsWith(join(root, 'packages'))) ours.push(each);
    else {
      // npm packs nothing that lies in a scope of node_modules.
      const copy = join(target, 'sources', String(others.length));
      cpSync(dir, copy, { recursive: true });
      others.push(copy);
    }
  }
  const into = ['--json', '--pack-destination', target];
  const packed = others.length === 0 ? '[]' : await run('npm', ['pack', '--ignore-scripts', ...into, ...others]);
  return new Map([
    ...writeArchives(ours, target).map((archive, at) => [ours[at], archive]),
    ...JSON.parse(packed).map(({ name, filename }) => [name, resolve(target, filename)]),
  ]);
}

/** Packages that an example depends on. */
export const dependenciesOf = (name) =>
  Object.keys(readJson(join(root, 'examples', name, 'package.json')).dependencies);

/**
 * Copies an example to a folder and installs it there, with npm, from the archives.
 * @param env of npm: its PATH needs node and npm, and no compiler
 */
export async function install(name, dir, archives, env = process.env) {
  const filter = (source) => !LEFT_BEHIND.has(basename(source));
  cpSync(join(root, 'examples', name), dir, { recursive: true, filter });
  // Drop devDependencies: they are not in the archives, so npm would query the registry.
  const { devDependencies: _, ...manifest } = readJson(join(dir, 'package.json'));
  const dependencies = Object.fromEntries([...archives].map(([each, file]) => [each, pathToFileURL(file).href]));
  const missing = Object.keys(manifest.dependencies).filter((each) => !archives.has(each));
  if (missing.length > 0) throw new Error(`examples/${name} depends on ${missing.join(', ')}, which are not packed`);
  writeFileSync(join(dir, 'package.json'), JSON.stringify({ ...manifest, dependencies }, undefined, 2));
  await npmInstall(dir, [], env);
}

/**
 * Runs `npm install` in a folder, without a network and without scripts.
 * @param {readonly string[]} what archives; none: what its package.json says
 */
export async function npmInstall(dir, what, env = process.env) {
  const options = ['--offline', '--ignore-scripts', '--no-audit', '--no-fund', '--no-update-notifier'];
  await run('npm', ['install', ...options, ...what], { cwd: dir, env });
}

if (import.meta.filename === process.argv[1]) {
  const name = process.argv[2] ?? '';
  const names = readdirSync(join(root, 'examples'), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && readdirSync(join(root, 'examples', entry.name)).includes('package.json'))
    .map((entry) => entry.name);
  if (!names.includes(name)) {
    console.error(`Which example? ${names.join(', ')}`);
    process.exit(1);
  }
  // The examples use the standalone packages, which `npm start` does not build.
  const { status } = spawnSync('sh', [join(root, 'scripts/build.sh'), '--no-declarations'], { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
  const scratch = mkdtempSync(join(tmpdir(), 'nori-example-'));
  process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));
  const dir = resolve(process.argv[3] ?? join(scratch, name));
  await install(name, dir, await packAll(join(scratch, 'packed'), ...dependenciesOf(name)));
  const child = spawn('npm', ['start', '--silent'], { cwd: dir, stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal));
  child.on('close', (code) => (process.exitCode = code ?? 1));
}
