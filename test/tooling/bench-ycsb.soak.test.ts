// Runs the tests of the Go load generator: its request distribution, and its verification of reads.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lacking, runs } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

test.skipIf(lacking(runs('go', 'version'), 'Install Go'))(
  'the load generator builds and passes its tests',
  () => {
    const options = { cwd: join(root, 'bench/src/go'), encoding: 'utf8' } as const;
    const { status, stdout, stderr } = spawnSync('go', ['test', './generator'], options);
    expect(status, stdout + stderr).toBe(0);
  },
  600_000,
);
