// Runs the checks of this folder on the packed archive, on any system. They use only Node.js and the package.
//
//   node test/platforms/run.mjs [SUBJECT…]    such as `storage` for storage.checks.mjs
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CHECK_FILES, createProject } from './project.mjs';

const named = process.argv.slice(2).map((subject) => `${subject}.checks.mjs`);
const dir = mkdtempSync(join(tmpdir(), 'norikv-platform-'));
try {
  createProject(dir);
  const args = ['--test', '--test-concurrency=2', '--test-reporter=spec', ...(named.length > 0 ? named : CHECK_FILES)];
  process.exitCode = spawnSync(process.execPath, args, { cwd: dir, stdio: 'inherit' }).status ?? 1;
} finally {
  rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
}
