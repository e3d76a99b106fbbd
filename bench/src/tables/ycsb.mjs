// The `ycsb` table: its lines, their targets, and its Markdown form.
import { factor, mebibytes, microseconds, perSecond, seconds } from '../figures.mjs';
import { busyLine, grid, machineLine, verdictOf } from '../report.mjs';
import { pairedCount } from '../ycsb/paired-load.mjs';
import { WRONG } from '../ycsb/records.mjs';
import { largeCount, longCount, scanRateOf, smallCount } from '../ycsb/scenarios.mjs';

const NONE = '–';

const number = (count) => count.toLocaleString('en-US');
const rate = (figure) => (figure < 1000 ? `${figure.toFixed(0)}/s` : perSecond(figure));
const latency = (ms) => (ms < 1000 ? `${ms.toFixed(ms < 10 ? 2 : 0)} ms` : seconds(ms / 1000));
const failedOf = ({ errors }) => Object.values(errors).reduce((sum, count) => sum + count, 0);

/** Whether a read of this result returned wrong data. */
export const hasWrongReads = ({ errors }) => Object.keys(errors).some((name) => name.startsWith(WRONG));

const RATE = { figure: (result) => result.perSecond, format: rate, withLatency: true };
const FAILED = { figure: failedOf, format: number, floor: 0, goal: 0, smallerIsBetter: true };

const oneCaller = (figureOf) => figureOf('nori', 'slow-disk-1');

/** A rate whose targets are multiples of etcd's. */
const beside = (row, what, floor, goal) => ({
  ...RATE,
  row,
  what,
  floor,
  goal,
  relativeTo: (figureOf) => figureOf('etcd', row),
});

const P95 = { figure: ({ p95Ms }) => p95Ms, format: latency, smallerIsBetter: true };
const PAIRED = {
  ...RATE,
  row: 'load-paired',
  withLatency: false,
  relativeTo: (figureOf) => figureOf('previous', 'load-paired'),
};
const LONG = { ...RATE, row: 'long-scan' };
const withValues = (figureOf) => figureOf('nori', 'long-scan-values');

/**
 * Each line shows `figure` of the result named `from`, which defaults to `row`. If `relativeTo` returns another
 * figure, the targets apply to the ratio of the two. With `goalMs`, the goal also limits the figure itself.
 */
const linesOf = (plan, results) => [
  beside('load', `load of ${number(plan.records)} records`, 4, 8),
  {
    ...beside('load', '… slowest put', 1, 0.3),
    figure: ({ maxMs }) => maxMs,
    format: latency,
    withLatency: false,
    smallerIsBetter: true,
  },
  { ...FAILED, row: 'load', what: '… failed puts' },
  {
    ...PAIRED,
    what: `load of ${number(pairedCount(plan))} records; ratio to the previous build`,
    floor: 0.93,
    goal: 1,
  },
  { ...PAIRED, what: '… server CPU per put', figure: ({ serverCpuMicros }) => serverCpuMicros, format: microseconds },
  { ...FAILED, row: 'load-paired', what: '… failed puts, which invalidate the ratio' },
  beside('get', 'uniform gets right after the load', 2, 4),
  beside('scan-small', `50-key scans, ${number(smallCount(plan))} records`, 0.7, 1.2),
  beside('scan', `50-key scans, ${number(plan.records)} records`, 0.8, 1.5),
  {
    ...beside('scan-rate', `p95 of those scans at ${scanRateOf(plan, results) ?? NONE}/s`, 1, 0.5),
    ...P95,
    goalMs: 15,
  },
  { ...LONG, from: 'long-scan-values', what: `one scan of ${number(longCount(plan))} keys: keys per second` },
  { ...LONG, what: '… keys only; ratio to the scan with values', relativeTo: withValues, floor: 4, goal: 10 },
  { ...LONG, from: 'long-scan-count', what: '… count; the same ratio', relativeTo: withValues },
  beside('a', 'A: 50 % gets, 50 % updates', 3, 8),
  beside('b', 'B: 95 % gets, 5 % updates', 3, 8),
  beside('c', 'C: gets only', 3, 8),
  beside('d', 'D: 95 % gets of recent records, 5 % inserts', 3, 8),
  beside('e', 'E: 95 % scans of 1 to 100 keys, 5 % inserts', 0.7, 1.2),
  beside('f', 'F: 50 % gets, 50 % read-modify-writes', 3, 8),
  { ...RATE, row: 'slow-disk', from: 'slow-disk-1', what: 'one node, 1 ms disk reads: gets, one caller' },
  { ...beside('slow-disk', '… 64 callers; ratio to one caller', 8, 40), relativeTo: oneCaller },
  {
    ...beside('slow-disk', '… median cached get beside those; ratio to a cold get', 5, 1),
    from: 'slow-disk-cached',
    figure: ({ p50Ms }) => p50Ms,
    format: latency,
    relativeTo: oneCaller,
    smallerIsBetter: true,
  },
  { ...RATE, row: 'large', what: `one node: load of ${number(largeCount(plan))} records` },
  { ...FAILED, row: 'large', what: '… failed puts' },
  {
    row: 'large',
    from: 'large-read',
    what: '… time until ready after SIGKILL',
    figure: ({ restartS }) => restartS,
    format: seconds,
  },
  { ...RATE, row: 'large', from: 'large-read', what: '… records read back by scans' },
  {
    ...FAILED,
    row: 'large',
    from: 'large-read',
    what: '… records not verified',
    figure: ({ records, count }) => records - count,
  },
  {
    row: 'large',
    what: '… peak resident memory; ratio to the memory budget',
    figure: ({ peakResidentMib }, all) => Math.max(peakResidentMib, all['large-read']?.peakResidentMib ?? 0),
    format: mebibytes,
    relativeTo: (_, { nori }) => nori?.['large-read']?.budgetMib,
    floor: 1,
    goal: 1,
    smallerIsBetter: true,
  },
];

const cellsOf = (line, { plan, results }) => {
  const { row, from = row, figure, format, relativeTo, floor, goal, goalMs } = line;
  const figureOf = (store, name) => results[store]?.[name] && figure(results[store][name], results[store]);
  const storeCells = (store) => {
    const result = results[store]?.[from];
    if (result === undefined) return ['', '', ''];
    if (!line.withLatency) return [format(figureOf(store, from)), '', ''];
    const latencies = `${latency(result.p99Ms)}, ${latency(result.maxMs)}`;
    return [format(figureOf(store, from)), latencies, number(failedOf(result))];
  };
  const own = figureOf('nori', from);
  const other = relativeTo?.(figureOf, results);
  const ratio = own === undefined || other === undefined ? undefined : own / other;
  const target = (limit) => (limit === undefined ? NONE : relativeTo ? `${limit} x` : format(limit));
  const verdict = () => {
    if (own === undefined) return verdictOf({});
    if (hasWrongReads(results.nori[from])) return '**wrong reads**';
    if (floor === undefined || (relativeTo && ratio === undefined)) return NONE;
    const reached = verdictOf({ ...line, figure: ratio ?? own });
    return reached === 'goal' && own > goalMs ? 'floor' : reached;
  };
  return [
    line.what.startsWith('…') ? '' : `\`${row}\``,
    line.what,
    ...plan.stores.flatMap(storeCells),
    ratio === undefined ? '' : factor(ratio),
    target(floor),
    goalMs === undefined ? target(goal) : `${target(goal)} and ${goalMs} ms`,
    verdict(),
  ];
};

/** One result in a sentence, for the progress output and the notes. */
export const describeResult = (result) => {
  const { serverCpuMicros, generatorCpuMicros, peakResidentMib, blockReads, clients } = result;
  return [
    `${rate(result.perSecond)}, p50 ${latency(result.p50Ms)}, p95 ${latency(result.p95Ms)}, ` +
      `p99 ${latency(result.p99Ms)}, max ${latency(result.maxMs)}`,
    result.warmedUp !== undefined && `warm-up of ${number(result.warmedUp)} operations`,
    serverCpuMicros !== undefined &&
      `CPU per operation: servers ${microseconds(serverCpuMicros)}, generator ${microseconds(generatorCpuMicros)}`,
    peakResidentMib !== undefined && `peak resident ${mebibytes(peakResidentMib)}`,
    result.budgetMib !== undefined && `memory budget ${mebibytes(result.budgetMib)}`,
    Number.isFinite(blockReads) &&
      `${(blockReads / result.attempts).toFixed(2)} block reads per operation, ` +
        `${mebibytes(result.compactedBytes / 2 ** 20)} compacted, ${result.stalls} write stalls`,
    result.warmedBytes > 0 && `${mebibytes(result.warmedBytes / 2 ** 20)} read to warm the page cache`,
    clients !== undefined && `${clients} connections to ${result.toLeader ? 'the leader' : 'all members'}`,
    ...Object.entries(result.errors).map(([name, count]) => `**${name} ${number(count)} times**`),
  ]
    .filter(Boolean)
    .join('; ');
};

/** Renders a report. Rows that have not been measured yet are empty. */
export const renderYcsb = (report) => {
  const { machine, baseline, plan, versions, results, skipped, failures } = report;
  const names = {
    nori: 'NoriKV',
    previous: `previous ${versions.previous ?? ''}`.trim(),
    etcd: `etcd ${versions.etcd ?? ''}`.trim(),
  };
  const header = plan.stores.flatMap((store) => [names[store], 'p99, max', 'Errors']);
  const rows = linesOf(plan, results)
    .filter(({ row }) => plan.rows.includes(row))
    .map((line) => cellsOf(line, report));
  const flags = Object.entries(plan.nodeFlags).flat().join(' ');
  const notes = Object.entries(results).flatMap(([store, all]) =>
    Object.entries(all).map(([name, result]) => `- ${name}, ${store}: ${describeResult(result)}\n`),
  );
  return (
    `${grid(['Row', 'Workload', ...header, 'Ratio', 'Floor', 'Goal', 'Reached'], rows)}\n\n` +
    `\`npm run bench -- ycsb\`: ${machineLine(machine)}; ` +
    `${plan.durationS} s after at most ${plan.warmupS} s of warm-up; ` +
    `node flags: ${flags === '' ? 'none' : `\`${flags}\``}${plan.quick ? '; quick mode' : ''}.\n` +
    `Baseline: ${baseline.syncMs.toFixed(3)} ms for a 1 KiB append with fdatasync (median before the run).\n` +
    `${[...skipped, ...failures].map((text) => `\n**${text}**\n`).join('')}${busyLine(baseline)}` +
    `\nNotes:\n\n${notes.toSorted().join('')}`
  );
};
