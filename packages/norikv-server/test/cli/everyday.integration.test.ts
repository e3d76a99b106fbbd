// Help, completion, ranges, conditions and the errors of an import, through the built command.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import VERSIONS from '../../../../test/clients/versions.json' with { type: 'json' };
import { parseVersion } from '../../src/adapters/http/version-text.js';
import { buildProgram } from '../../src/cli/program.js';
import { startTestCluster } from '../../src/testing.js';

const BIN = fileURLToPath(new URL('../../bin/norikv.js', import.meta.url));
const norikv = (args: string[], input = '') => spawnSync(process.execPath, [BIN, ...args], { input, encoding: 'utf8' });

test('the help has the groups of the manual', () => {
  const manual = readFileSync(new URL('../../../../docs/cli.md', import.meta.url), 'utf8');
  const rows = manual.split('\n\n')[2]!.split('\n').slice(2);
  const groups = rows.flatMap((row) => {
    const heading = row.split(' | ')[0]!.replace(/^\| |\[|\].*/g, '');
    return [...row.matchAll(/`([\w-]+)`/g)].map(([, name]) => [name, `${heading}:`]);
  });
  expect(Object.fromEntries(buildProgram().commands.map((each) => [each.name(), each.helpGroup()]))).toEqual(
    Object.fromEntries(groups),
  );
});

test('bash completes commands and flags', () => {
  const complete = (line: string) =>
    `COMP_WORDS=(${line}); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _norikv; echo "\${COMPREPLY[@]}"`;
  const lines = ['norikv -o json sc', 'norikv user ad', 'norikv put scan --if-'].map(complete);
  const input = [norikv(['completion', 'bash']).stdout, ...lines].join('\n');
  expect(spawnSync('bash', { input, encoding: 'utf8' }).stdout).toBe('scan\nadd\n--if-absent --if-version\n');
});

test("bash completes a flag's value as a choice, a file or nothing, and never takes it for a command", () => {
  const complete = (line: string) =>
    `COMP_WORDS=(${line}); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _norikv; echo "\${COMPREPLY[@]}"`;
  const completions = {
    'norikv -o j': 'json',
    'norikv get --output = t': 'table',
    'norikv get k --consistency li': 'linearizable',
    'norikv start --tls pre': 'prefer',
    'norikv completion f': 'fish',
    'norikv --certs-dir c': '',
    'norikv --timeout-ms c': 'no files\n',
    'norikv --certs-dir user sc': 'scan',
    'norikv --certs-dir = user sc': 'scan',
  };
  const script = [norikv(['completion', 'bash']).stdout, 'compopt() { [ "$*" = "+o default" ] && echo no files; }'];
  const input = [...script, ...Object.keys(completions).map(complete)].join('\n');
  expect(spawnSync('bash', { input, encoding: 'utf8' }).stdout).toBe(`${Object.values(completions).join('\n')}\n`);
});

test("another store's command names the equivalent", () => {
  expect(norikv(['set', 'a', '1'])).toMatchObject({ status: 2, stderr: expect.stringContaining('`norikv put`') });
});

test('an import reports every bad row, with its key', () => {
  const rows = '{"key":"a","value":{}}\n{"key":"b","value":"1"}\n{"keyBase64":"Yw==","value":"","flags":0}\n{"key"';
  expect(norikv(['import', '-', '--dry-run'], rows).stderr.trim().split('\n')).toEqual(
    [/line 1: .*jq before 1\.7.*\(key a\)/, /line 3: .*Consul.*\(key c\)/, /line 4/].map((each) =>
      expect.stringMatching(each),
    ),
  );
});

test('an import shows only the first 20 bad rows, and counts all', () => {
  const lines = norikv(['import', '-', '--dry-run'], '{"key":"a"}\n'.repeat(5000)).stderr.trim().split('\n');
  expect(lines.slice(19)).toEqual([
    expect.stringContaining('line 20:'),
    expect.stringContaining('5000 rows are invalid'),
  ]);
});

test('routes and commands read every form of a version', () => {
  for (const text of VERSIONS.valid) expect(parseVersion(text), text).toEqual({ term: 3, index: 14 });
  for (const text of VERSIONS.invalid) expect(parseVersion(text), text).toBeUndefined();
});

test('scan and delete take bounds, and a failed condition exits with 8', async () => {
  await using cluster = await startTestCluster({ nodes: 1 });
  const run = (line: string) => norikv(['--endpoints', cluster.endpoints[0]!, ...line.split(' ')]);
  const body = JSON.stringify([...'abcd'].map((key) => ({ op: 'put', key, value: '' })));
  expect((await fetch(`${cluster.httpEndpoints[0]}/kv/?atomic=true`, { method: 'POST', body })).status).toBe(200);
  expect(run('scan --keys-only --reverse --start b --end d').stdout).toBe('c\nb\n');
  for (const bounds of ['--after a --end=', '--after a', '--end d']) expect(run(`delete ${bounds}`).status).toBe(2);
  expect(run('delete --after a --end d').stdout).toBe('OK 2 deleted\n');
  expect(run('delete --prefix a*: --end a*:1').stdout).toBe('OK 0 deleted\n');
  const remove = (query: string) => fetch(`${cluster.httpEndpoints[0]}/kv/?${query}`, { method: 'DELETE' });
  for (const query of ['all=true&end=', 'prefix=a&end=z']) expect((await remove(query)).status).toBe(400);
  expect(await (await remove('all=true&start=b&end=e')).json()).toEqual({ deleted: 1 });
  expect(['put a 1 --if-absent', 'delete a --if-version [1,1]'].map((line) => run(line).status)).toEqual([8, 8]);
}, 60_000);
