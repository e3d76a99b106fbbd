// Builds each package with tsup, and assembles the package `norikv` from them. turbo runs the builds, and takes
// unchanged packages from its cache. `npm start`, `npm run pack` and an installation from git install no development
// tools, so without turbo this runs the same builds itself. It needs no POSIX shell.
//
//   node scripts/build/build.mjs [PACKAGE…]    default: all, and `norikv`
//   … --no-declarations    declarations take most of a build's time, and only packing needs them
//   … --runtime-only       without turbo, also leaves out the CommonJS copies, and of the server all but the command
//   … --if-changed         does nothing if the last build had the same sources and left out no more
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { PACKAGES, root } from '../release/packages.mjs';
import { assemble, COMPONENTS, entriesOfNorikv, filesBelow } from './assemble.mjs';

const LOG = '.reports/build.log';
const TURBO = 'node_modules/turbo/bin/turbo';
const TURBO_SUMMARIES = '.turbo/runs';
/** The hash of the sources of the last build, and its level. */
const MARKER = '.turbo/built';
/** The values of NORI_BUILD, which tsup.base.ts reads. Each level adds files to the one before. */
const LEVELS = ['runtime', 'code', 'complete'];

/** @returns {string} a hash of the names and contents of all files that the packages are built from */
function hashOfSources() {
  const hash = createHash('sha256');
  /** @type {(path: string) => void} */
  const add = (path) => {
    const stat = statSync(path, { throwIfNoEntry: false });
    if (stat?.isFile()) hash.update(`${path}\0${stat.size}\0`).update(readFileSync(path));
    else if (stat?.isDirectory()) for (const name of readdirSync(path).sort()) add(`${path}/${name}`);
  };
  const shared = ['scripts/build', 'pnpm-lock.yaml', 'tsconfig.json', 'tsconfig.base.json', 'tsup.base.ts'];
  const parts = ['src', 'dashboard', 'package.json', 'tsup.config.ts', 'proto', 'vectors.json'];
  for (const path of shared) add(path);
  for (const folder of readdirSync('packages')) for (const part of parts) add(`packages/${folder}/${part}`);
  return hash.digest('hex');
}

/** @type {(sources: string, level: string) => boolean} */
function isBuilt(sources, level) {
  const [builtSources, builtLevel] = existsSync(MARKER) ? readFileSync(MARKER, 'utf8').split(' ') : [];
  const hasFiles = PACKAGES.values().every(({ folder }) => existsSync(`${folder}/dist`));
  return hasFiles && builtSources === sources && LEVELS.indexOf(builtLevel) >= LEVELS.indexOf(level);
}

/** @returns {number} */
function openLog() {
  mkdirSync('.reports', { recursive: true });
  return openSync(LOG, 'w');
}

/** @returns {never} */
function fail() {
  console.error(`${readFileSync(LOG, 'utf8')}norikv: the build failed, see above.`);
  process.exit(1);
}

/** @param {readonly string[]} names */
function buildWithTurbo(names) {
  rmSync(TURBO_SUMMARIES, { recursive: true, force: true });
  const log = openLog();
  const args = ['run', 'build', '--output-logs=errors-only', '--ui=stream', '--summarize'];
  const { status } = spawnSync(process.execPath, [TURBO, ...args, ...names.map((name) => `--filter=${name}`)], {
    env: { ...process.env, TURBO_TELEMETRY_DISABLED: '1', DO_NOT_TRACK: '1' },
    stdio: ['inherit', log, log],
  });
  if (status !== 0) fail();
  // When turbo restores a build from its cache, it leaves the files of other builds in place.
  const { tasks } = JSON.parse(readFileSync(`${TURBO_SUMMARIES}/${readdirSync(TURBO_SUMMARIES)[0]}`, 'utf8'));
  for (const { directory, expandedOutputs } of tasks) {
    const dist = `${directory}/dist`;
    const own = new Set(expandedOutputs.map((path) => path.split(/[\\/]dist[\\/]/)[1]));
    for (const name of filesBelow(dist)) if (!own.has(name)) rmSync(`${dist}/${name}`);
  }
}

/** @param {readonly string[]} names */
async function buildWithoutTurbo(names) {
  const log = openLog();
  // The server takes longer than all others together.
  const shares = Object.values(Object.groupBy(names, (name) => String(name === 'norikv-server')));
  const exits = shares.map((share) =>
    once(spawn(process.execPath, ['scripts/build/tsup-each.mjs', ...share], { stdio: ['ignore', log, log] }), 'exit'),
  );
  if ((await Promise.all(exits)).some(([code]) => code !== 0)) fail();
}

const flag = { type: 'boolean' };
const { values, positionals: names } = parseArgs({
  options: { 'no-declarations': flag, 'runtime-only': flag, 'if-changed': flag },
  allowPositionals: true,
});
process.chdir(root);
const hasTurbo = existsSync(TURBO);
const isComplete = !values['no-declarations'] && !values['runtime-only'];
const level = isComplete ? 'complete' : values['runtime-only'] && !hasTurbo ? 'runtime' : 'code';
const sources = hashOfSources();
if (!values['if-changed'] || !isBuilt(sources, level)) {
  console.error('norikv: building the packages');
  // The marker is written last, so that an interrupted build is repeated.
  rmSync(MARKER, { force: true });
  process.env.NORI_BUILD = level;
  // esbuild is a Go program. With fewer garbage collections, it needs a quarter less time.
  process.env.GOGC ??= '400';
  if (isComplete) {
    const entries = entriesOfNorikv().filter(({ component }) => names.length === 0 || names.includes(component));
    (await import('./declare.mjs')).declare(entries.map(({ source }) => source));
  }
  if (hasTurbo) buildWithTurbo(names);
  else await buildWithoutTurbo(names.length > 0 ? names : COMPONENTS);
  if (names.length === 0) {
    assemble();
    mkdirSync('.turbo', { recursive: true });
    writeFileSync(MARKER, `${sources} ${level}`);
  }
}
