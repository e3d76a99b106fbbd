// Finds or builds the checkout that a variant's nodes run from.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { ROOT } from '../sdks/programs.mjs';

/** @type {(commit: string) => string} */
const buildCommit = (commit) => {
  const dir = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'norikv-bench', commit);
  const marker = join(dir, '.git/built');
  if (existsSync(marker)) return dir;
  rmSync(dir, { recursive: true, force: true });
  const stdio = ['ignore', process.stderr, process.stderr];
  execFileSync('git', ['clone', '--quiet', '--no-checkout', ROOT, dir], { stdio });
  execFileSync('git', ['checkout', '--quiet', '--detach', commit], { cwd: dir, stdio });
  execFileSync('sh', ['scripts/build.sh', '--no-declarations'], { cwd: dir, stdio });
  writeFileSync(marker, '');
  return dir;
};

/** @type {(build: string) => string} Takes a built checkout or a commit, and returns a directory. */
export const checkoutOf = (build) => {
  if (existsSync(resolve(build, 'packages/norikv-server/dist'))) return resolve(build);
  if (existsSync(build)) throw new Error(`${resolve(build)} is not a built checkout; run npm run build there`);
  const found = spawnSync('git', ['rev-parse', '--verify', `${build}^{commit}`], { cwd: ROOT, encoding: 'utf8' });
  if (found.status !== 0) throw new Error(`"${build}" is neither a directory nor a commit of this repository`);
  return buildCommit(found.stdout.trim());
};
