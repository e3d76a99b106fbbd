// Checks the Node.js version, and installs what pnpm-lock.yaml lists unless it is installed. It needs no POSIX shell,
// and the network only to install. Prints to stderr.
//
//   node scripts/build/install.mjs [PACKAGE]    with PACKAGE, only its dependencies, and no development tools
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const LOCK = 'pnpm-lock.yaml';
const NPM_FLAGS = '--prefer-offline --ignore-scripts --no-audit --no-fund --no-save';

/** @type {(message: string) => never} */
const fail = (message) => {
  console.error(`norikv: ${message}`);
  process.exit(1);
};

if (Number.parseInt(process.versions.node, 10) < 26) fail(`Node 26 or newer is required; found ${process.version}.`);

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));
// A clone that has the development tools keeps them up to date.
const onlyPackage = existsSync('node_modules/.bin/pnpm') ? undefined : process.argv[2];
/** Written last, by pnpm or by `install`, so that an interrupted installation is retried. */
const lockCopy = onlyPackage ? `node_modules/.lock-of-${onlyPackage}` : 'node_modules/.pnpm/lock.yaml';

/** @type {(path: string) => string} */
const read = (path) => readFileSync(path, 'utf8').replaceAll('\r\n', '\n');
/** @type {(path: string) => void} */
const remove = (path) => rmSync(path, { recursive: true, force: true, maxRetries: 5 });

/** @returns {boolean} */
function isInstalled() {
  const tools = onlyPackage ? [] : ['node_modules/.bin/pnpm', 'node_modules/.modules.yaml'];
  // pnpm's copy omits the first document of the file, which only names the version of pnpm.
  return [lockCopy, ...tools].every(existsSync) && read(LOCK).endsWith(read(lockCopy));
}

/** @type {(program: string, args: string[], options: import('node:child_process').SpawnSyncOptions) => void} */
const run = (program, args, options) => {
  // `npm pack --dry-run` hands its option on. Without CI, pnpm would ask before it replaces a foreign node_modules.
  const settings = { npm_config_dry_run: 'false', npm_config_loglevel: 'error', npm_config_update_notifier: 'false' };
  const { status, error } = spawnSync(program, args, { ...options, env: { ...process.env, ...settings, CI: 'true' } });
  if (status !== 0) fail(`the installation failed${error ? `: ${error.message}` : ', see above'}.`);
};

/** @param {string} version of pnpm */
function install(version) {
  mkdirSync('node_modules', { recursive: true });
  for (const name of readdirSync('node_modules')) if (name.startsWith('.lock-of-')) remove(`node_modules/${name}`);
  // pnpm gets a new folder each time, because npx would reuse what an interrupted download left in its cache.
  const installer = mkdtempSync('node_modules/.installer-');
  const download = `install --prefix ${installer} ${NPM_FLAGS} pnpm@${version}`;
  // On Windows, npm is a batch file.
  if (process.platform === 'win32') run(`npm ${download}`, [], { shell: true, stdio: ['ignore', 'ignore', 2] });
  else run('npm', download.split(' '), { stdio: ['ignore', 'ignore', 2] });
  // The bundler is a development dependency, also under NODE_ENV=production.
  const args = ['install', '--frozen-lockfile', '--prod=false', '--reporter=append-only'];
  if (onlyPackage) args.push('--filter', onlyPackage);
  run(process.execPath, [`${installer}/node_modules/pnpm/bin/pnpm.mjs`, ...args], { stdio: ['ignore', 2, 2] });
  remove(installer);
  if (onlyPackage) copyFileSync(LOCK, lockCopy);
}

if (!isInstalled()) {
  const version = JSON.parse(read('package.json')).packageManager.split('@')[1];
  console.error(`norikv: installing the dependencies of ${onlyPackage || 'the workspace'} with pnpm ${version}`);
  install(version);
  // pnpm applies a changed layout, such as new hoisting patterns, only to a clean node_modules.
  if (!isInstalled()) {
    remove('node_modules');
    install(version);
  }
}
