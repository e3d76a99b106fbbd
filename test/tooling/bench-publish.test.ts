// What the benchmark page may show, and how it computes its ratios.
import { expect, test } from 'vitest';
import { collect } from '../../bench/src/publish/collect.mjs';
import { benchmarkBlocks, charts, readmeBlocks, resultOf } from '../../bench/src/publish/pages.mjs';
import { ROWS, TARGET_ROWS } from '../../bench/src/publish/rows.mjs';
import { TARGETS } from '../../bench/src/suites/targets.mjs';
import { TARGETS as CHECKED } from '../../packages/norikv-server/src/cli/bench/targets.js';
import { readText } from '../support/workspace.js';

const published = JSON.parse(readText('bench/published.json'));
const machine = { ...published.machine, commit: 'abc1234', date: '2999-01-01' };
const runs = { nori: new Array(3).fill({ perSecond: 900 }), etcd: new Array(3).fill({ perSecond: 300 }) };
const record = {
  suite: 'everyday',
  id: 'put-16',
  variants: ['nori', 'etcd', 'other'],
  machine,
  runs,
  plan: { changed: ['rounds'] },
  baseline: { busyPercent: 1, syncMs: 0.2 },
  versions: { etcd: published.versions.etcd },
};

test('the last fit result replaces only its own row, which then names its commit', () => {
  const better = { ...record, runs: { ...runs, nori: [{ perSecond: 999 }] } };
  const records = [better, record, { ...record, failure: 'a node exited' }].map((each) => ({ ...each, id: 'put-512' }));
  const next = collect(published, records).published;
  const [before, after] = [published, next].map((each) => readmeBlocks(each).headline.split('\n'));
  expect(after.filter((line, at) => !line.startsWith(before[at]))).toEqual([
    `| puts, 512 callers | 900/s | etcd ${published.versions.etcd}: 300/s | 3.00 ± 0.00 | abc1234 |`,
  ]);
  expect(benchmarkBlocks(next).setup.replaceAll('\n', ' ')).toContain('Commit abc1234 was measured on 2999-01-01');
});

test.each([
  ['the workload failed', { failure: 'a node exited' }],
  ['the run changed own', { plan: { changed: ['own'] } }],
  ['the checkout was not clean', { machine: { ...machine, commit: 'abc1234+' } }],
  ['they are newer', { machine: { ...machine, date: '2020-01-01' } }],
  ['the machine was busy', { baseline: { busyPercent: 60 } }],
  ['etcd was not measured', { runs: { nori: runs.nori } }],
  ['operations of etcd failed', { runs: { ...runs, etcd: [{ perSecond: 1, errors: { TIMEOUT: 1 } }] } }],
])('a row keeps its figures if %s', (reason, change) => {
  expect(collect(published, [{ ...record, ...change }])).toMatchObject({ published, refused: { 'put-16': reason } });
});

test.each([
  ['processor Other', { machine: { ...machine, processor: 'Other' } }],
  ['etcd 9', { versions: { etcd: '9' } }],
])('%s needs results for all rows', (setup, change) => {
  expect(() => collect(published, [{ ...record, ...change }])).toThrow(`put-16 ran with ${setup}, unlike`);
  const results = [
    { ...Object.fromEntries(ROWS.map(({ figure }) => [figure, 1])), fresh: { perSecond: 1 }, bytes: 1e6 },
  ];
  const all = ROWS.map(({ suite, workload, variants = ['nori', 'etcd'] }) => ({
    ...record,
    ...change,
    suite,
    id: workload,
    runs: Object.fromEntries(variants.map((variant) => [variant, results])),
  }));
  expect(collect(published, all).published).toMatchObject(change);
});

test('the advantage is over the best peer, and above 1 if NoriKV is better', () => {
  const samples = { row: { nori: [4, 16], slow: [1, 4], fast: [2, 8] } };
  expect(resultOf({ id: 'row' }, { samples })).toMatchObject({ peer: 'fast', ratio: expect.closeTo(2) });
  expect(resultOf({ id: 'row', smallerIsBetter: true }, { samples })).toMatchObject({
    peer: 'slow',
    ratio: expect.closeTo(0.25),
  });
});

test.each([
  [1, 1, false],
  [2, 2, false],
  [3, 1, false],
  [3, 3, true],
])('the headline needs three rounds of each store: %i and %i', (own, theirs, isShown) => {
  const scan = { nori: new Array(own).fill(900), etcd: new Array(theirs).fill(300) };
  const next = { ...published, samples: { ...published.samples, scan } };
  expect(readmeBlocks(next).headline.includes('scans of 50 keys')).toBe(isShown);
  expect(charts(next)['headline.svg'].includes('scans of 50 keys')).toBe(isShown);
});

test.each([
  [20, 'met: 20.0 ms'],
  [21, '**missed**: 21.0 ms'],
])('a design target is judged per node, with a p95 of %i ms', (pacedP95Ms, verdict) => {
  const samples = { ...published.samples };
  for (const [figure, value] of Object.entries({ perSecond: 75_000, pacedP95Ms })) {
    samples[TARGET_ROWS.find((row) => row.workload === 'put' && row.figure === figure).id] = { nori: [value] };
  }
  const { verdicts } = benchmarkBlocks({ ...published, samples });
  expect(verdicts).toContain(`| puts: 50,000/s, p95 20 ms | 25.0k/s, 50 % of that rate | ${verdict} |`);
});

test('the table of losses names a workload once a peer wins it', () => {
  const { what } = ROWS.find(({ id }) => id === 'lock');
  const lossesWith = (lock) => benchmarkBlocks({ ...published, samples: { ...published.samples, lock } }).losses;
  expect(lossesWith({ nori: [99], etcd: [100] })).toContain(`| ${what} (measured once) | 99/s | etcd: 100/s |`);
  expect(lossesWith({ nori: [101], etcd: [100] })).not.toContain(what);
});

test('24 groups fill their own table, are no peer of the default, and are named where etcd beats them', () => {
  const withMany = (perSecond) => {
    const all = { ...runs, '24-groups': new Array(3).fill({ perSecond }) };
    return collect(published, [{ ...record, variants: Object.keys(all), runs: all }]).published;
  };
  const { cluster, groups } = benchmarkBlocks(withMany(600));
  expect(cluster).toContain('| puts, 16 callers | 900/s | 300/s | 3.00 ± 0.00 |');
  expect(groups).toContain('| puts, 16 callers | 900/s | 600/s | 300/s | 2.00 ± 0.00 |');
  expect(benchmarkBlocks(withMany(600)).losses).not.toContain('puts, 16 callers');
  expect(benchmarkBlocks(withMany(150)).losses).toContain('| 24 Raft groups: puts, 16 callers | 150/s | etcd: 300/s |');
});

test('spread leaders have a table of their own, and are no peer of the other clusters', () => {
  const all = { ...runs, '24-groups': new Array(3).fill({ perSecond: 600 }) };
  all['24-spread'] = new Array(3).fill({ perSecond: 150 });
  const blocks = benchmarkBlocks(collect(published, [{ ...record, variants: Object.keys(all), runs: all }]).published);
  expect(blocks.groups).toContain('| puts, 16 callers | 900/s | 600/s | 300/s | 2.00 ± 0.00 |');
  expect(blocks.spread).toContain('| puts, 16 callers | 900/s | 150/s | 300/s | **0.50 ± 0.00** |');
  expect(blocks.losses).toContain('| 24 Raft groups, spread leaders: puts, 16 callers | 150/s | etcd: 300/s |');
});

test('a comparison with NoriKV itself fills its own table, and is no loss', () => {
  const runs = { encrypted: [{ perSecond: 800 }], plaintext: [{ perSecond: 900 }] };
  const encrypted = { ...record, suite: 'encryption', id: 'put-512', variants: Object.keys(runs), runs };
  const next = collect(published, [encrypted]).published;
  expect(benchmarkBlocks(next).encryption).toContain('| puts, 512 callers | 800/s | 900/s | **0.89** |');
  expect(benchmarkBlocks(next).losses).not.toContain('800/s');
});

test('rows select their variants from one run, and a new peer needs no results for other rows', () => {
  const rates = { nori: 800, follower: 200, 'multi-raft': 900, 'raft-wal': 400, 'raft-boltdb': 100 };
  const runs = Object.fromEntries(Object.entries(rates).map(([variant, perSecond]) => [variant, [{ perSecond }]]));
  const commits = { ...record, suite: 'raft', id: 'commit-64', runs, versions: { 'new-peer': '1' } };
  const log = { ...commits, id: 'log', variants: ['nori'], runs: { nori: [{ firstMib: 33, lastMib: 32 }] } };
  const next = collect(published, [commits, log]).published;
  const blocks = benchmarkBlocks(next);
  expect(next.versions).toEqual({ ...published.versions, 'new-peer': '1' });
  expect(blocks.raft).toContain('| commits at the leader, 64 callers | 800/s | 400/s | 100/s | 2.00 |');
  expect(blocks['multi-raft']).toContain('| 800/s | 900/s | **0.89** |');
  expect(blocks['raft-sizes']).toContain('| log on disk after 5 million commands | 32 MiB |');
  expect(benchmarkBlocks(next).losses).toContain(
    '| nori-raft: commits at a follower, 64 callers (measured once) | 200/s',
  );
});

test('a collapse under overload is published at the load that was really offered', () => {
  const figures = ROWS.filter(({ suite }) => suite === 'overload').map(({ figure }) => [figure, 0]);
  const collapse = { '4-offered': 3, '4-failedPercent': 100, '4-unknownPercent': 25, '4-bystanderP99Ms': 2000 };
  const results = [{ ...Object.fromEntries(figures), capacity: 900, ...collapse }];
  const overload = { suite: 'overload', id: 'puts', runs: { nori: results, etcd: results } };
  const next = collect(published, [{ ...record, ...overload }]);
  expect(next.refused).toEqual({});
  const blocks = benchmarkBlocks(next.published);
  expect(blocks.overload).toContain('| etcd | 4 | 3.00 | 0.00 | 100.0 % | 25.0 % | 0.0 ms | 2000.0 ms | 0.0 % |');
  const svg = charts(next.published)['overload.svg'];
  expect(svg.match(/<circle cx="\d+" cy="\d+"/g)).toHaveLength(20);
  expect(svg).not.toContain('>4</text>');
});

test('the overload section has no chart without a result', () => {
  const { 'overload-capacity': _, ...samples } = published.samples;
  expect(benchmarkBlocks({ ...published, samples }).overload).toContain('No result is published');
  expect(Object.keys(charts({ ...published, samples }))).not.toContain('overload.svg');
});

test('the page has the targets that `norikv bench --targets` checks', () => {
  expect(TARGETS).toMatchObject(CHECKED.map(({ perNodePerS, p95Ms }) => ({ perNodePerS, p95Ms })));
});

test('a projection multiplies the measured costs by the rate of three nodes', () => {
  const costs = { 'target-put-cpuMicros': { nori: [20, 80] }, 'target-put-networkKib': { nori: [3] } };
  const { needs } = benchmarkBlocks({ ...published, samples: { ...published.samples, ...costs } });
  expect(needs).toContain('| puts: 50,000/s, p95 20 ms | 150k/s | 6.0 | 3.7 Gbit/s |');
});
