// Checks lease.pml with Spin: the lease rules hold together, and none of them can be removed.
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../../../../test/prerequisites.js';

const MODEL = new URL('./lease.pml', import.meta.url);

/** The larger clusters leave out transfers and restarts, which would multiply their states. */
const SMALLER = ['TERM_MAX=2', 'TRANSFERS_MAX=0', 'RESTARTS_MAX=0'];
const CLUSTERS = {
  'three replicas': [],
  'five replicas': ['REPLICAS=5', ...SMALLER],
  'a joint configuration': ['REPLICAS=4', 'JOINT', 'ROUNDS_MAX=1', 'LEASE_MAX=1', ...SMALLER],
};

const FAULTS = [
  ['LEASE_FROM_ACKNOWLEDGEMENT', 'three replicas'],
  ['HORIZON_FALLS', 'three replicas'],
  ['HORIZON_FALLS', 'five replicas'],
  ['PROMISE_IGNORES_DRIFT', 'three replicas'],
  ['LAST_PROMISE_WINS', 'three replicas'],
  ['OWN_VOTE_IS_FREE', 'three replicas'],
  ['RESTART_FORGETS_PROMISES', 'three replicas'],
  ['LEASE_DURING_TRANSFER', 'three replicas'],
  ['ABORTED_TRANSFER_CONSENTS', 'three replicas'],
  ['LEASE_FROM_ROUND_BEFORE_ABORT', 'three replicas'],
  ['NO_CHECK_IN_CURRENT_TERM', 'three replicas'],
  ['HINT_ENDS_PROMISE', 'three replicas'],
  ['LEADER_CLOCKS_STOP', 'three replicas'],
  ['ABDICATION_KEEPS_LEASE', 'three replicas'],
  ['LEASE_RENEWED_AFTER_ABDICATION', 'three replicas'],
  ['APPEND_ASKS_FOR_NO_PROMISE', 'a joint configuration'],
];

const REACHABLE = [
  ['REPLACED_LEADER', 'three replicas'],
  ['REPLACED_LEADER', 'five replicas'],
  ['REPLACED_LEADER', 'a joint configuration'],
  ['REPLACED_AFTER_ABDICATION', 'three replicas'],
  ['LEASE_AFTER_ABORT', 'three replicas'],
  ['LEASE_AFTER_CHANGE', 'a joint configuration'],
];

/** Spin generates a C program that searches the model's states. @returns that program's report */
const search = async (definitions, compilerFlags = []) => {
  const cwd = await mkdtemp(join(tmpdir(), 'nori-spin-'));
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  const run = (command, args) => promisify(execFile)(command, args, { cwd });
  await copyFile(MODEL, join(cwd, 'lease.pml'));
  await run('spin', [...definitions.map((definition) => `-D${definition}`), '-a', 'lease.pml']);
  // Optimizing would take longer than the search.
  await run('gcc', ['-O0', '-w', '-DSAFETY', '-DNOREDUCE', ...compilerFlags, '-o', 'pan', 'pan.c']);
  return (await run('./pan', ['-m100000', '-w22'])).stdout;
};

/** A breadth-first search reaches a violation soonest. */
const expectViolation = async (definitions) =>
  expect(await search(definitions, ['-DBFS'])).toMatch(/^pan:1: assertion violated/m);

test('every fault of the model is checked', async () => {
  const named = (await readFile(MODEL, 'utf8')).matchAll(/FAULT == (\w+)/g);
  expect(new Set(Array.from(named, ([, name]) => name))).toEqual(new Set(FAULTS.map(([name]) => name)));
});

describe.skipIf(lacking(runs('spin', '-V') && runs('gcc', '--version'), 'install Spin and gcc'))('Spin', () => {
  test.each(Object.keys(CLUSTERS))('finds no replaced leader with a lease in %s', async (cluster) => {
    const report = await search(CLUSTERS[cluster]);
    expect(report).toContain('errors: 0');
    expect(report).not.toMatch(/depth too small|Search not completed/);
  });

  test.each(FAULTS)('finds one with %s in %s', (fault, cluster) =>
    expectViolation([...CLUSTERS[cluster], `FAULT=${fault}`]),
  );

  test.each(REACHABLE)('reaches %s in %s', (state, cluster) =>
    expectViolation([...CLUSTERS[cluster], `REACH=${state}`]),
  );
});
