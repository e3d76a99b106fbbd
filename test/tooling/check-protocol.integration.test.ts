// The protocol check, on changed copies of the definitions.
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { protocolStep } from '../../scripts/check/protocol.mjs';
import { hasReleased, RELEASES } from '../../scripts/releases.mjs';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

const PACKAGE = 'packages/norikv-protocol';
const env = { ...process.env, PATH: [join(root, PACKAGE, 'node_modules/.bin'), process.env.PATH].join(delimiter) };
const hasHistory = hasReleased(RELEASES.at(-1).commit);

const run = (command, args, cwd) =>
  new Promise((resolve) =>
    execFile(command, args, { cwd, env }, (error, out, err) => resolve({ code: error ? 1 : 0, output: out + err })),
  );

const scratch = () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-protocol-test-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
};

test.skipIf(lacking(hasHistory, 'fetch the full git history (git fetch --unshallow)'))(
  'reports a deleted method or file that the last release has',
  { timeout: 60_000 },
  async () => {
    const dir = scratch();
    execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, dir]);
    for (const name of ['buf.yaml', 'proto']) {
      cpSync(join(root, PACKAGE, name), join(dir, PACKAGE, name), { recursive: true });
    }
    const kv = join(dir, PACKAGE, 'proto/norikv/v1/kv.proto');
    writeFileSync(kv, readFileSync(kv, 'utf8').replace('rpc Put(', 'rpc Renamed('));
    rmSync(join(dir, PACKAGE, 'proto/norikv/v1/users.proto'));

    const { code, output } = await protocolStep({ root: dir, run })[1]();
    expect(code).toBe(1);
    for (const text of [RELEASES.at(-1).version, '"Put"', 'users.proto']) expect(output).toContain(text);
  },
);

test('says how to get the history that a source archive lacks', () => {
  expect(protocolStep({ root: scratch(), run })[1]).toContain('git fetch --unshallow');
});
