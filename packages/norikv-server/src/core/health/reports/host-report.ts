// Combines the reports of a node's workers, so that the dashboard and `norikv top` show one node.
import { MEMBERS_MAX } from '../../../domain/cluster/hosts.js';
import type { IntegrityStatus } from '../../../ports/integrity.js';
import { type NodeReport, SAMPLE_FIELDS, type Sample } from '../../../ports/monitoring.js';
import { combineEncryption } from '../old-keys.js';
import { combineStorage, sumOf } from './host-status.js';

/** A row stands for its worker for this long, which is twice the distance between rows. */
const ROW_MS = 30_000;
const HOT_SHARDS_MAX = 5;

/** Figures that do not add up. A node shows those of its worst worker. */
const HIGHEST: ReadonlySet<string> = new Set([
  ...SAMPLE_FIELDS.filter((field) => field.endsWith('Ms')),
  'stalled',
  'diskBytes',
  'diskFreeBytes',
]);

type Row = readonly number[];

export interface WorkerHistory {
  readonly number: number;
  /** With only the rows and events that the subscriber lacks. */
  readonly report: NodeReport;
  /** All rows of the last hour, oldest first. */
  readonly rows: readonly Row[];
}

/** The result has the time of the first row. */
const combineRows = (rows: readonly Row[]): number[] =>
  SAMPLE_FIELDS.map((field, at) => {
    if (field === 'atMs') return rows[0]![at]!;
    return HIGHEST.has(field) ? Math.max(...rows.map((row) => row[at] ?? 0)) : sumOf(rows, (row) => row[at] ?? 0);
  });

const combineSamples = (samples: readonly Sample[]): Sample | undefined => {
  if (samples.length === 0) return undefined;
  const row = combineRows(samples.map((sample) => SAMPLE_FIELDS.map((field) => sample[field])));
  return Object.fromEntries(SAMPLE_FIELDS.map((field, at) => [field, row[at]])) as Sample;
};

/** The time of the worker that has waited longest, or undefined if one has none yet. */
const oldest = (times: readonly (number | undefined)[]): number | undefined =>
  times.includes(undefined) ? undefined : Math.min(...(times as number[]));

const combineIntegrity = (all: readonly IntegrityStatus[]): IntegrityStatus => {
  const repairTimes = all.flatMap(({ repair }) => repair.lastRepairedAtMs ?? []);
  const isScrubbing = all.some(({ scrub }) => scrub.progress !== undefined);
  return {
    repair: {
      damaged: all.flatMap(({ repair }) => repair.damaged),
      repaired: sumOf(all, ({ repair }) => repair.repaired),
      lastRepairedAtMs: repairTimes.length === 0 ? undefined : Math.max(...repairTimes),
    },
    refusedSnapshots: all.flatMap(({ refusedSnapshots = [] }) => refusedSnapshots),
    scrub: {
      isEnabled: all[0]!.scrub.isEnabled,
      progress: isScrubbing ? sumOf(all, ({ scrub }) => scrub.progress ?? 1) / all.length : undefined,
      lastCompletedAtMs: oldest(all.map(({ scrub }) => scrub.lastCompletedAtMs)),
    },
    check: {
      passedAtMs: oldest(all.map(({ check }) => check.passedAtMs)),
      diverged: all.flatMap(({ check }) => check.diverged),
    },
  };
};

/**
 * @param workers those that respond, by ascending number. The first one supplies the timeline and what all share
 * @param silent the numbers of the others
 */
export const combineReports = (workers: readonly WorkerHistory[], silent: readonly number[]): NodeReport => {
  const reports = workers.map(({ report }) => report);
  const [first, ...others] = workers as [WorkerHistory, ...WorkerHistory[]];
  const beside = (row: Row): Row[] =>
    others.flatMap(({ rows }) => {
      const latest = rows.findLast(([atMs]) => atMs! <= row[0]!);
      return latest !== undefined && row[0]! - latest[0]! < ROW_MS ? [latest] : [];
    });
  const integrity = reports.flatMap((report) => report.integrity ?? []);
  return {
    ...first.report,
    ...combineStorage(reports),
    encryption: combineEncryption(reports),
    ...(integrity.length > 0 && { integrity: combineIntegrity(integrity) }),
    uptimeMs: Math.max(...reports.map(({ uptimeMs }) => uptimeMs)),
    ready: silent.length === 0 && reports.every(({ ready }) => ready),
    reasons: [
      ...silent.map((number) => `Worker ${number} does not respond`),
      ...workers.flatMap(({ number, report }) => report.reasons.map((reason) => `Worker ${number}: ${reason}`)),
    ],
    hotShards: reports
      .flatMap(({ hotShards }) => hotShards)
      .sort(([, a], [, b]) => b - a)
      .slice(0, HOT_SHARDS_MAX),
    latest: combineSamples(reports.flatMap(({ latest }) => latest ?? [])),
    history: first.report.history.map((row) => combineRows([row, ...beside(row)])),
    incidents: workers.flatMap(({ number, report }) =>
      // The main worker's IDs stay as they are, because its node may have had no others a moment ago.
      report.incidents.map((each) => (number === 0 ? each : { ...each, id: -(each.id * MEMBERS_MAX + number) })),
    ),
  };
};
