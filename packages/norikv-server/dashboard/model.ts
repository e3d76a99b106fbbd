// The page's state: the latest report, plus the samples and events accumulated from earlier frames.
import { type MergedEvent, MergedEvents } from '../src/core/health/reports/merged-events.js';
import type { ClusterFrame, ClusterReport, Sample } from '../src/ports/monitoring.js';
import { SAMPLE_FIELDS } from '../src/ports/monitoring.js';

export interface Model {
  readonly report: ClusterReport;
  readonly user: ClusterFrame['user'];
  /** False once the connection is lost: the report is then out of date. */
  readonly isLive: boolean;
  /** By node, oldest first. */
  readonly samples: ReadonlyMap<string, readonly Sample[]>;
  /** Newest first. */
  readonly incidents: readonly MergedEvent[];
}

const KEPT_MS = 3_600_000;
/** Two-second samples are kept this long. Older history has one sample per fifteen seconds. */
const FINE_MS = 300_000;

const fromRow = (row: readonly number[]): Sample =>
  Object.fromEntries(SAMPLE_FIELDS.map((field, at) => [field, row[at] ?? 0])) as Sample;

/** A chart shows the coarse samples up to the first fine one. */
interface Samples {
  coarse: Sample[];
  fine: Sample[];
}

const samplesOf = new Map<string, Samples>();
const incidents = new MergedEvents();
let signedIn: ClusterFrame['user'];

/** Merges a frame into the state and returns the new model. */
export const take = ({ report, isWhole, user = signedIn }: ClusterFrame): Model => {
  signedIn = user;
  if (isWhole) samplesOf.clear();
  for (const { nodeId, report: own } of report.nodes) {
    if (own === undefined) continue;
    const samples = samplesOf.get(nodeId) ?? { coarse: [], fine: [] };
    samplesOf.set(nodeId, samples);
    // History that is sent again replaces the old, which may lack a worker.
    const rows = own.history.map(fromRow);
    const fromMs = rows[0]?.atMs ?? Number.POSITIVE_INFINITY;
    samples.coarse = [...samples.coarse.filter(({ atMs }) => atMs < fromMs), ...rows];
    if (own.latest !== undefined && own.latest.atMs > (samples.fine.at(-1)?.atMs ?? 0)) samples.fine.push(own.latest);
    const newestMs = samples.fine.at(-1)?.atMs ?? 0;
    samples.coarse = samples.coarse.filter(({ atMs }) => atMs > newestMs - KEPT_MS);
    samples.fine = samples.fine.filter(({ atMs }) => atMs > newestMs - FINE_MS);
  }
  const samples = [...samplesOf].map(([nodeId, { coarse, fine }]): [string, Sample[]] => {
    const fineMs = fine[0]?.atMs ?? Number.POSITIVE_INFINITY;
    // A sample covers the time before it, so the next coarse one has the seconds before the first fine one.
    const joinMs = coarse.find(({ atMs }) => atMs >= fineMs)?.atMs ?? fineMs - 1;
    return [nodeId, [...coarse.filter(({ atMs }) => atMs <= joinMs), ...fine.filter(({ atMs }) => atMs > joinMs)]];
  });
  return {
    report,
    user,
    isLive: true,
    samples: new Map(samples),
    incidents: incidents.take(report, isWhole, report.atMs - KEPT_MS),
  };
};
