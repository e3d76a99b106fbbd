// npm only warns about `engines`, so each command checks the version of Node.js itself.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readText, root } from '../support/workspace.js';

const AS_24 = "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.16.0' })";
const FINAL_CODES = /^RestartPreventExitStatus=(.*)$/m.exec(readText('deploy/norikv.service'))[1].split(' ');

test.each(['bin/norikv.js', 'packages/norikv-server/bin/norikv.js', 'packages/nori-lsm/dist/cli.js'])(
  '%s refuses an old Node.js in one sentence, with an exit code that stops restarts',
  (program) => {
    const args = ['--import', AS_24, join(root, program), '--version'];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect([stdout, stderr]).toEqual(['', expect.stringMatching(/^\S+ needs Node\.js 26 or newer, but .*\.\n$/)]);
    expect(FINAL_CODES).toContain(String(status));
  },
);
