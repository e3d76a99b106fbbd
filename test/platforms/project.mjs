import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const CHECK_FILES = readdirSync(import.meta.dirname).filter((name) => name.endsWith('.checks.mjs'));

/**
 * Packs this checkout, and makes `dir` a project with that archive and the checks. Needs the npm registry.
 * @param {string} dir an absolute path
 */
export function createProject(dir) {
  // Through the shell, because npm is a batch file on Windows.
  const npm = (args, cwd) =>
    execSync(`npm ${args}`, { cwd, env: { ...process.env, npm_config_pack_destination: dir } });
  mkdirSync(dir, { recursive: true });
  npm('run --loglevel=error pack', join(import.meta.dirname, '../..'));
  const archive = readdirSync(dir).find((name) => name.endsWith('.tgz'));
  writeFileSync(join(dir, 'package.json'), '{ "private": true }\n');
  npm(`install --loglevel=error --prefer-offline --no-audit --no-fund ./${archive}`, dir);
  cpSync(import.meta.dirname, dir, { recursive: true });
}
