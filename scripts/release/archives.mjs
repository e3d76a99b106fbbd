// Packs built packages into archives that install without a registry.
import { execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { PACKAGES } from './packages.mjs';
import { stage } from './stage.mjs';

/** @type {(names: readonly string[], destination: string) => string[]} Returns the path of each archive. */
export function writeArchives(names, destination) {
  if (names.length === 0) return [];
  const cwd = mkdtempSync(join(tmpdir(), 'norikv-pack-'));
  try {
    for (const name of names) stage(name, join(cwd, name), { target: 'archive' });
    mkdirSync(destination, { recursive: true });
    const env = { ...process.env, npm_config_pack_destination: resolve(destination) };
    // Through the shell, because npm is a batch file on Windows.
    execSync(`npm pack --loglevel=error ${names.map((name) => `./${name}`).join(' ')}`, { cwd, env });
    return names.map((name) => resolve(destination, `${name}-${PACKAGES.get(name).manifest.version}.tgz`));
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
