// The protocol check, on changed copies of the definitions.
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { protocolStep } from '../../scripts/check-protocol.mjs';
import { hasReleased, RELEASES } from '../../scripts/releases.mjs';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

const PACKAGE = 'packages/norikv-protocol';
const env = { ...process.env, PATH: [join(root, PACKAGE, 'node_modules/.bin'), process.env.PATH].join(delimiter) };
const hasHistory = RELEASES.every(({ commit }) => hasReleased(commit));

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
  'reports a deleted method or file for each release that has it',
  { timeout: 60_000 },
  async () => {
    const dir = scratch();
    execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, dir]);
    for (const name of ['buf.yaml', 'proto']) {
      cpSync(join(root, PACKAGE, name), join(dir, PACKAGE, name), { recursive: true });
    }
    const kv = join(dir, PACKAGE, 'proto/norikv/v1/kv.proto');
    writeFileSync(kv, readFileSync(kv, 'utf8').replace(/rpc (Put|Txn|Watch)\(/g, 'rpc Renamed$1('));
    for (const name of ['norikv/v1/users', 'peer/v1/transactions', 'peer/v1/transaction_views']) {
      rmSync(join(dir, PACKAGE, `proto/${name}.proto`));
    }

    const { code, output } = await protocolStep({ root: dir, run })[1]();
    const reports = output.split('Compared with release').slice(1);
    const commitsWith = (text) => reports.filter((each) => each.includes(text)).map((each) => /\((\w+)/.exec(each)[1]);
    const since = (lowest) => RELEASES.filter(({ level }) => level >= lowest).map(({ commit }) => commit);
    expect(code).toBe(1);
    expect(commitsWith('"Put"'), output).toEqual(since(1));
    for (const text of ['"Txn"', '"Watch"', 'users.proto']) expect(commitsWith(text), text).toEqual(since(6));
    expect(commitsWith('transactions.proto')).toEqual(since(10));
    expect(commitsWith('transaction_views.proto')).toEqual(since(11));
  },
);

test('says how to get the history that a source archive lacks', () => {
  expect(protocolStep({ root: scratch(), run })[1]).toContain('git fetch --unshallow');
});
