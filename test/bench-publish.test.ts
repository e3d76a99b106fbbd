// What the benchmark page may show, and how it computes its ratios.
import { expect, test } from 'vitest';
import { collect } from '../bench/src/publish/collect.mjs';
import { readmeBlocks, resultOf } from '../bench/src/publish/pages.mjs';
import { ROWS } from '../bench/src/publish/rows.mjs';
import { readText } from './workspace.js';

const published = JSON.parse(readText('bench/published.json'));
const report = { machine: published.machine, baseline: { busyPercent: 1, syncMs: 0.2 } };
const on = (machine) => ({ ...report, machine: { ...report.machine, ...machine } });

test.each([
  [{ a: report, b: on({ commit: 'abc1234' }) }, /^b ran on .*abc1234, but another run on/],
  [{ a: report, b: on({ processor: 'Other' }) }, /^b ran on Other/],
  [{ a: on({ commit: 'abc1234+' }) }, /^a did not run on a clean checkout/],
  [{ a: { ...report, baseline: { busyPercent: 60 } } }, /^a ran on a busy machine/],
  [{ a: { ...report, missing: { redis: 'not installed' } } }, /^a could not measure redis/],
  [
    { writes: { ...report, results: { spread: { results: [{ callers: 1, ours: [1], peer: [] }] } } } },
    /^writes lacks a store's result for put-1/,
  ],
])('unfit reports are refused: %#', (reports, message) => {
  expect(() => collect(reports)).toThrow(message);
});

test('the advantage is over the best peer, and above 1 if NoriKV is better', () => {
  const samples = { row: { nori: [4, 16], slow: [1, 4], fast: [2, 8] } };
  expect(resultOf({ id: 'row' }, { samples })).toMatchObject({ peer: 'fast', ratio: expect.closeTo(2) });
  expect(resultOf({ id: 'row', smallerIsBetter: true }, { samples })).toMatchObject({
    peer: 'slow',
    ratio: expect.closeTo(0.25),
  });
});

test('the README names a workload once a peer wins it', () => {
  const { what } = ROWS.find(({ id }) => id === 'lock');
  const lossesWith = (lock) => readmeBlocks({ ...published, samples: { ...published.samples, lock } }).losses;
  expect(lossesWith({ nori: [99], etcd: [100] })).toContain(`| ${what} | 99/s | etcd: 100/s |`);
  expect(lossesWith({ nori: [101], etcd: [100] })).not.toContain(what);
});
