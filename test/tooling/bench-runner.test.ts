// The benchmark runner: its command line, its comparison of variants, and how it reports and saves rows.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nodeOptionsOf } from '../../bench/src/cluster/variants.mjs';
import { ROWS } from '../../bench/src/publish/rows.mjs';
import { RUNS } from '../../bench/src/publish/runs.mjs';
import { parseCommand } from '../../bench/src/runner/arguments.mjs';
import { inRounds } from '../../bench/src/runner/compare.mjs';
import { cellsOf, worstFirst } from '../../bench/src/runner/report.mjs';
import { judge, rateRow, versus, zeroRow } from '../../bench/src/runner/rows.mjs';
import { runWorkloads } from '../../bench/src/runner/run.mjs';
import { SUITES } from '../../bench/src/suites/all.mjs';

const parse = (line) => parseCommand(SUITES, line.split(' '));
const rates = (...all) => all.map((perSecond) => ({ perSecond }));

test('every other round runs backwards', async () => {
  let turn = 0;
  expect(await inRounds({ variants: ['a', 'b'], rounds: 3 }, () => turn++)).toEqual({ a: [0, 3, 4], b: [1, 2, 5] });
});

test('the error is that of the ratios within rounds, so a common drift cancels', () => {
  const row = rateRow('puts', versus('etcd', 1.5, 3));
  expect(cellsOf(row, { nori: rates(20, 80), etcd: rates(10, 40) }, {}).join(' | ')).toBe(
    'puts | nori 40/s, etcd 20/s | 2.00 ± 0.00 x etcd | 1.5 x etcd | 3 x etcd | floor',
  );
  expect(judge(row, { nori: rates(10, 40), etcd: rates(10, 10) }, {}).ratios.etcd.error).toBeCloseTo(2 * Math.LN2);
  expect(judge(row, { nori: rates(10) }, {}).verdict).toBe('etcd was not measured');
});

test.each([
  [9, 10, 'goal'],
  [14, 10, 'floor'],
  [14, 5, '**below the floor**'],
  [16, 40, '**below the floor**'],
])("a scan p95 of %i ms beside etcd's %i ms is judged as %s", (own, peer, verdict) => {
  const [row] = parse('ycsb scan-rate').workloads[0].rows;
  expect(judge(row, { nori: [{ p95Ms: own }], etcd: [{ p95Ms: peer }] }, {}).verdict).toBe(verdict);
});

test('a delay between nodes refuses several workers, whose ports would bypass the proxies', async () => {
  const { plan } = parse('distant --node workers=2');
  await expect(nodeOptionsOf('nori', { ...plan, variants: ['nori'] })).rejects.toThrow('needs workers=1');
});

test('a failover is judged by the median and the worst fault, also beside another build', () => {
  const runs = {
    nori: [0.2, 0.3, 9].map((putGapS) => ({ putGapS })),
    other: [1.2, 1.2, 3].map((putGapS) => ({ putGapS })),
  };
  const [median, worst] = parse('failover kill').workloads[0].rows.map((row) => judge(row, runs, {}));
  expect(median).toMatchObject({ figures: { nori: 0.3 }, ratios: { other: { ratio: 0.25 } }, verdict: 'floor' });
  expect(worst).toMatchObject({ figures: { nori: 9 }, verdict: '**below the floor**' });
});

test('a failure in one round misses the floor, also if the other build has more', () => {
  const runs = { nori: [{ failed: 0 }, { failed: 1 }], other: [{ failed: 5 }, { failed: 5 }] };
  expect(judge(zeroRow('failed'), runs, {}).verdict).toBe('**below the floor**');
});

test('each setting reaches only its variants, and marks the result as changed', async () => {
  const { plan } = parse('everyday put-16 --node a=1 --own b=2 --against a=3 --keys 5_000');
  const flagsOf = async (variant) =>
    (await nodeOptionsOf(variant, { ...plan, variants: ['nori', 'other'] })).flags('n1');
  expect([await flagsOf('nori'), await flagsOf('other')]).toEqual([['--a=1', '--b=2'], ['--a=3']]);
  expect(plan).toMatchObject({ keys: 5000, peers: [], changed: ['keys', 'node', 'own'] });
});

test.each([
  ['everyday put-17', '"put-17" is not one of put-1, '],
  ['everyday --rounds 1.5', '--rounds must be a whole number'],
  ['everyday --node workers', 'is not NAME=VALUE'],
  ['everyday --against etcd', 'use --peers etcd'],
  ['everyday --previous no-such-build', 'neither a directory nor a commit'],
  ['storage --against a=1', 'does not take --against'],
  ['restore time --node a=1', 'does not take --node'],
])('%s is refused', (line, message) => {
  expect(() => parse(line)).toThrow(message);
});

test('the runs of publish measure every published row', () => {
  const measured = Object.values(RUNS)
    .flat()
    .map(parse)
    .flatMap(({ name, workloads }) =>
      workloads.flatMap(({ id, rows }) => rows.map(({ figure }) => `${name} ${id} ${figure}`)),
    );
  expect(ROWS.filter(({ suite, workload, figure }) => !measured.includes(`${suite} ${workload} ${figure}`))).toEqual(
    [],
  );
});

test('the ranking begins with the highest cost beside its reference, for times and for rates', () => {
  const result = (id, row, own, reference) => ({ id, row, runs: { nori: rates(own), reference: rates(reference) } });
  const time = { ...rateRow('time'), smallerIsBetter: true };
  const results = [result('a', time, 200, 100), result('b', time, 5, 1), result('c', rateRow('rate'), 1, 3)];
  expect(worstFirst(results, {}).match(/^\| \w /gm)).toEqual(['| b ', '| c ', '| a ']);
});

test('a failed workload is printed and saved before the next one runs', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-runner-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const [out, printed, rows] = [join(dir, 'results'), [], [rateRow('puts')]];
  let seen = [];
  const measure = () => {
    seen = [printed.at(-1), JSON.parse(readFileSync(out, 'utf8')).failure];
    return { perSecond: 5 };
  };
  const workloads = [
    { id: 'a', rows, measure: () => Promise.reject(new Error('n1 exited')) },
    { id: 'b', rows, measure, variants: ['nori', 'etcd', 'other'] },
  ];
  expect(await runWorkloads({ workloads, plan: { out, rounds: 1 } }, { peers: [] }, (line) => printed.push(line))).toBe(
    false,
  );
  expect(seen).toEqual([expect.stringContaining('**failed**'), 'n1 exited']);
  expect(printed[2]).toContain('| b | puts | nori 5/s |');
});
