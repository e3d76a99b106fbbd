// Renders the saved result as the generated blocks of bench/README.md and of the root README, and as charts.
import { kibibytes, microseconds, milliseconds, rate } from '../figures.mjs';
import { median } from '../median.mjs';
import { geometricMean, pairedRatio } from '../runner/compare.mjs';
import { MANY_GROUPS, SHARDED, SPREAD_GROUPS } from '../runner/peers.mjs';
import { grid } from '../runner/report.mjs';
import { NODES, TARGETS } from '../suites/targets.mjs';
import { ratioChart } from './chart.mjs';
import { curveBlock, curveChart, hasCurve } from './curve.mjs';
import { hasOverload, overloadBlock, overloadChart } from './overload.mjs';
import { ONE_CORE_ROWS, RAFT_SIZE_ROWS, ROWS, TABLES, TARGET_ROWS } from './rows.mjs';
import { RUNS } from './runs.mjs';

/**
 * @typedef {import('./collect.mjs').Published} Published
 * @typedef {import('./rows.mjs').Row} Row
 * @typedef {{ peer: string, ratio: number, error?: number, rounds: number }} Comparison
 * @typedef {Row & Comparison & { figures: Record<string, number> }} Result
 */

const HEADLINE = ['separate-put', 'separate-get', 'put-1', 'put-512', 'get-512', 'scan', 'one-put', 'one-get'];
/** The README promises this many rounds for each figure of its headline. */
const HEADLINE_ROUNDS_MIN = 3;
const STORES = {
  etcd: 'etcd',
  redis: 'Valkey',
  'classic-level': 'LevelDB',
  lmdb: 'LMDB',
  'deno-kv': 'Deno KV',
  'raft-wal': 'hashicorp/raft, raft-wal',
  'raft-boltdb': 'hashicorp/raft, Bolt',
};
const NAMES = {
  ...STORES,
  one: 'One worker',
  warm: 'Warm',
  reference: 'Reference',
  plaintext: 'Not encrypted',
  uncompressed: 'Not compressed',
  undelayed: 'Page cache',
  'multi-raft': 'MultiRaft',
};
const OWN_NAMES = {
  workers: 'Four workers',
  'open-store': 'openStore',
  storage: 'nori-lsm',
  embedding: 'nori-lsm',
  'after-idle': 'First 2 s',
  encryption: 'Encrypted',
  compression: 'LZ4',
  'disk-reads': 'Delayed',
  raft: 'RaftNode',
  'multi-raft': 'RaftNode',
};
/** By suite, the prefix of a row that measures a library instead of the server. */
const LIBRARIES = { 'open-store': 'openStore: ', storage: 'nori-lsm: ', embedding: 'nori-lsm: ', raft: 'nori-raft: ' };
const SHARDED_NAMES = { [MANY_GROUPS]: '24 Raft groups: ', [SPREAD_GROUPS]: '24 Raft groups, spread leaders: ' };
const PROGRAMS = [
  'etcd',
  'valkey',
  'ioredis',
  'classic-level',
  'lmdb',
  '@deno/kv',
  'hashicorp/raft',
  'hashicorp/raft-wal',
  'hashicorp/raft-boltdb',
];
const LINE_MAX = 120;

/** @type {(published: Published, row: Row) => Record<string, any>} When and where a row was measured. */
const sourceOf = ({ machine, syncMs, sources }, { id }) => ({ ...machine, syncMs, ...sources?.[id] });

/** @type {(published: Published) => typeof ROWS} */
const measuredRows = ({ samples }) => ROWS.filter(({ id }) => id in samples);

/** @type {(published: Published, head: string[], rows: string[][]) => string} Each row ends with its commit. */
const gridOf = (published, head, rows) => {
  const commits = new Set(measuredRows(published).map((row) => sourceOf(published, row).commit));
  if (commits.size > 1) return grid([...head, 'Commit'], rows);
  const withoutCommit = rows.map((cells) => cells.slice(0, -1));
  return grid(head, withoutCommit);
};

/** @type {(row: Row, published: Published, own?: string) => Result} Above 1, `ratio` favours the variant `own`. */
export const resultOf = (row, { samples: { [row.id]: samples } }, own = 'nori') => {
  const [best] = Object.entries(samples)
    .filter(([store]) => store !== 'nori' && !SHARDED.includes(store))
    .map(([peer, theirs]) => ({
      peer,
      ...(row.smallerIsBetter ? pairedRatio(samples[own], theirs) : pairedRatio(theirs, samples[own])),
    }))
    .toSorted((a, b) => a.ratio - b.ratio);
  const figures = Object.fromEntries(Object.entries(samples).map(([store, all]) => [store, geometricMean(all)]));
  const rounds = Math.min(...Object.values(samples).map((all) => all.length));
  return { ...row, figures, ...best, rounds };
};

/** @type {(ratio: number, scale?: number) => string} */
const digits = (ratio, scale = ratio) => ratio.toFixed(scale < 10 ? 2 : 0);
/** @type {(result: Result, store: string) => string} */
const cell = ({ figures, format }, store) => (store in figures ? format(figures[store]) : '');
/** @type {(comparison: Comparison) => string} In bold if the peer wins. */
const advantageOf = ({ ratio, error }) => {
  const text = `${digits(ratio)}${error === undefined ? '' : ` ± ${digits(error, ratio)}`}`;
  return ratio < 1 ? `**${text}**` : text;
};
/** @type {(name: string) => string} */
const unpublished = (name) => `No result is published. \`npm run bench -- publish ${name}\` measures this table.`;
/** @type {(text: string) => string} */
const wrapped = (text) => text.replace(new RegExp(`(.{1,${LINE_MAX}})(?: |$)`, 'g'), '$1\n').trimEnd();

/** @type {(published: Published, ...tables: string[]) => Result[]} Without the rows that have no samples. */
const resultsOf = (published, ...tables) =>
  tables
    .flatMap((name) => TABLES[name].rows)
    .flatMap((row) => (row.id in published.samples ? resultOf(row, published) : []));

/** @type {(published: Published, variant: string) => Result[]} The rows with a variant of 24 groups, judged by it. */
const shardedResults = (published, variant) =>
  resultsOf(published, ...Object.keys(TABLES))
    .filter(({ figures }) => variant in figures)
    .map((row) => resultOf(row, published, variant));

/** @type {(published: Published, results: Result[], columns: Record<string, string>, name: string) => string} */
const comparisonOf = (published, results, columns, name) => {
  const rows = results.map((result) => [
    result.what,
    ...Object.keys(columns).map((store) => cell(result, store)),
    advantageOf(result),
    sourceOf(published, result).commit,
  ]);
  if (rows.length === 0) return unpublished(name);
  return gridOf(published, ['Workload', ...Object.values(columns), 'Advantage'], rows);
};

/** @type {(published: Published, name: string) => string} */
const tableOf = (published, name) => {
  const peers = Object.fromEntries(TABLES[name].peers.map((peer) => [peer, NAMES[peer]]));
  const run = name in RUNS ? name : TABLES[name].rows[0].suite;
  return comparisonOf(published, resultsOf(published, name), { nori: OWN_NAMES[name] ?? 'NoriKV', ...peers }, run);
};

/** @type {(published: Published) => string} */
const raftSizesOf = (published) => {
  const results = RAFT_SIZE_ROWS.filter(({ id }) => id in published.samples).map((row) => resultOf(row, published));
  const rows = results.map((result) => [result.what, cell(result, 'nori'), sourceOf(published, result).commit]);
  return rows.length === 0 ? unpublished('raft') : gridOf(published, ['Measured', 'RaftNode'], rows);
};

/** @type {(published: Published, variant: string) => string} */
const shardedOf = (published, variant) => {
  const columns = { nori: 'One group', [variant]: '24 groups', etcd: 'etcd' };
  return comparisonOf(published, shardedResults(published, variant), columns, 'cluster transactions ycsb');
};

/** @type {(published: Published) => string} */
const setupOf = (published) => {
  const { machine, versions } = published;
  const runs = new Map();
  for (const row of measuredRows(published)) {
    const source = sourceOf(published, row);
    runs.set(source.commit, [...(runs.get(source.commit) ?? []), source]);
  }
  const programs = PROGRAMS.filter((name) => name in versions).map((name) => `${name} ${versions[name]}`);
  const sentences = [...runs].map(([commit, sources]) => {
    /** @type {(name: string) => string} */
    const all = (name) => [...new Set(sources.map((source) => source[name]))].join(' and ');
    const syncMs = median(sources.map((source) => source.syncMs)).toPrecision(2);
    return (
      `Commit ${commit} was measured on ${all('date')}, with Node.js ${all('node').replaceAll('v', '')} on ` +
      `${all('kernel')}, where a synced 1 KiB append took ${syncMs} ms.`
    );
  });
  return wrapped(
    `All figures come from one virtual machine with ${machine.cores} cores (${machine.processor}) and ` +
      `${machine.memoryGiB} GiB. ${sentences.join(' ')} The peers were ${programs.join(', ')}.`,
  );
};

/** @type {(published: Published) => string} */
const projectionOf = (published) => {
  const rows = resultsOf(published, 'workers')
    .filter(({ id }) => id.endsWith('-loop'))
    .map(({ id, figures }) => [id.replace('-loop', 's'), rate(1e6 / figures.nori), rate(1e6 / figures.one)]);
  return grid(['Projected for the cluster', OWN_NAMES.workers, NAMES.one], rows);
};

/** @type {(published: Published) => Record<string, string>} */
const targetBlocks = (published) => {
  const verdicts = [];
  const measured = [];
  const projected = [];
  for (const { id, what, perNodePerS, p95Ms } of TARGETS) {
    const rows = TARGET_ROWS.filter((row) => row.workload === id && row.id in published.samples);
    const { perSecond, cpuMicros, networkKib, offeredPerS, pacedP95Ms, nodeP95Ms } = Object.fromEntries(
      rows.map(({ id, figure }) => [
        figure,
        (figure.endsWith('Ms') ? median : geometricMean)(published.samples[id].nori),
      ]),
    );
    const clusterPerS = NODES * perNodePerS;
    const target = `${what}: ${perNodePerS.toLocaleString('en')}/s, p95 ${p95Ms} ms`;
    verdicts.push([
      target,
      `${rate(perSecond / NODES)}, ${Math.round((100 * perSecond) / clusterPerS)} % of that rate`,
      `${pacedP95Ms <= p95Ms ? 'met' : '**missed**'}: ${milliseconds(pacedP95Ms)}`,
    ]);
    measured.push([
      what,
      rate(perSecond),
      `${milliseconds(pacedP95Ms)} at ${rate(offeredPerS)}`,
      milliseconds(nodeP95Ms),
      microseconds(cpuMicros),
      kibibytes(networkKib),
      sourceOf(published, rows[0]).commit,
    ]);
    projected.push([
      target,
      rate(clusterPerS),
      ((clusterPerS * cpuMicros) / 1e6).toFixed(1),
      `${((clusterPerS * networkKib * 1024 * 8) / 1e9).toFixed(1)} Gbit/s`,
    ]);
  }
  return {
    verdicts: grid(['Target per node', 'Measured peak per node', 'p95 at a tenth of the target rate'], verdicts),
    targets: gridOf(
      published,
      ['Measured', 'Peak rate', 'p95', 'In the nodes', 'CPU of each', 'Traffic of each'],
      measured,
    ),
    needs: grid(['Target per node', 'Rate of the cluster', 'Projected cores', 'Projected traffic'], projected),
  };
};

/** @type {(published: Published) => string} */
const oneCoreOf = (published) => {
  const rows = TARGETS.flatMap(({ id, what, perNodePerS, p95Ms }) => {
    const own = ONE_CORE_ROWS.filter((row) => row.workload === id && row.id in published.samples);
    if (own.length === 0) return [];
    const means = Object.fromEntries(own.map((row) => [row.figure, geometricMean(published.samples[row.id].nori)]));
    const cells = [
      `${what}: ${perNodePerS.toLocaleString('en')}/s, p95 ${p95Ms} ms`,
      `${rate(means.perSecond)}, ${Math.round((100 * means.perSecond) / perNodePerS)} %`,
      `${rate(means.peakPerS)}, ${Math.round((100 * means.peakPerS) / perNodePerS)} %`,
      microseconds(means.nodeMicros),
      microseconds(means.generatorMicros),
      sourceOf(published, own[0]).commit,
    ];
    return [cells];
  });
  const head = ['Target per node', 'Within the p95', 'At any latency', "Node's CPU for each", "Generator's"];
  return rows.length === 0 ? unpublished('one-core') : gridOf(published, head, rows);
};

/** @type {(published: Published) => string} */
const lossesOf = (published) => {
  const results = resultsOf(published, ...Object.keys(TABLES));
  /** @type {(result: Result, own: string, prefix: string) => string[][]} Empty unless another store wins. */
  const lossOf = (result, own, prefix) => {
    const { what, peer, ratio, rounds } = result;
    if (ratio >= 1 || !(peer in STORES)) return [];
    const label = `${prefix}${what}${rounds === 1 ? ' (measured once)' : ''}`;
    return [[label, cell(result, own), `${NAMES[peer]}: ${cell(result, peer)}`, sourceOf(published, result).commit]];
  };
  const losses = [
    ...results.flatMap((result) => lossOf(result, 'nori', LIBRARIES[result.suite] ?? '')),
    ...Object.entries(SHARDED_NAMES).flatMap(([variant, prefix]) =>
      shardedResults(published, variant).flatMap((result) => lossOf(result, variant, prefix)),
    ),
  ];
  return gridOf(published, ['Where a peer wins', 'NoriKV', 'Peer'], losses);
};

/** @type {(published: Published) => Record<string, string>} */
export const benchmarkBlocks = (published) => ({
  setup: setupOf(published),
  ...Object.fromEntries(Object.keys(TABLES).map((name) => [name, tableOf(published, name)])),
  groups: shardedOf(published, MANY_GROUPS),
  spread: shardedOf(published, SPREAD_GROUPS),
  'raft-sizes': raftSizesOf(published),
  overload: hasOverload(published) ? overloadBlock(published) : unpublished('overload'),
  curve: hasCurve(published) ? curveBlock(published) : unpublished('clients'),
  projection: projectionOf(published),
  'one-core': oneCoreOf(published),
  losses: lossesOf(published),
  ...targetBlocks(published),
});

/** @type {(published: Published) => Result[]} */
const headlineOf = (published) => {
  const results = resultsOf(published, ...Object.keys(TABLES)).filter(({ rounds }) => rounds >= HEADLINE_ROUNDS_MIN);
  return HEADLINE.flatMap((id) => results.filter((result) => result.id === id));
};

/** @type {(published: Published) => Record<string, string>} */
export const readmeBlocks = (published) => {
  const versions = { etcd: published.versions.etcd, redis: published.versions.valkey };
  const headline = headlineOf(published).map((result) => [
    result.what,
    cell(result, 'nori'),
    `${NAMES[result.peer]} ${versions[result.peer]}: ${cell(result, result.peer)}`,
    advantageOf(result),
    sourceOf(published, result).commit,
  ]);
  return { headline: gridOf(published, ['Workload', 'NoriKV', 'Peer', 'Advantage'], headline) };
};

/** @type {(published: Published) => Record<string, string>} By file name. */
export const charts = (published) => {
  /** @type {(...tables: string[]) => Parameters<typeof ratioChart>[1]} */
  const barsOf = (...tables) =>
    resultsOf(published, ...tables).map(({ what, ratio }) => ({ label: what, ratio, ratioText: digits(ratio) }));
  return {
    'headline.svg': ratioChart(
      'How many times as fast NoriKV is as its peer',
      headlineOf(published).map(({ what, peer, ratio }) => ({
        label: `${what} (${NAMES[peer]})`,
        ratio,
        ratioText: digits(ratio),
      })),
    ),
    'cluster.svg': ratioChart(
      "NoriKV's advantage over etcd, on three nodes",
      barsOf('cluster', 'transactions', 'ycsb'),
    ),
    'storage.svg': ratioChart("nori-lsm's advantage over the better of LevelDB and LMDB", barsOf('storage')),
    ...(hasCurve(published) && { 'latency.svg': curveChart(published) }),
    ...(hasOverload(published) && { 'overload.svg': overloadChart(published) }),
  };
};
