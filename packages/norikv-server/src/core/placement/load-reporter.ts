import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import type { LoadCounters, LoadReport, LoadSource } from '../../ports/load-reports.js';
import type { PeerLag } from '../../ports/replicated-log.js';

/** The reconciler also runs between its intervals. A shorter sample would be mostly noise. */
const SAMPLE_MS_MIN = 400;
/** An unchanged report is repeated this often. */
export const REPORT_INTERVAL_MS = 5_000;
/** A node is overloaded once this many samples in a row have this load. */
const OVERLOAD = { load: 0.7, samples: 3 };
/** With this many writes in flight, their own cost has outgrown that of their replication rounds. */
const FULL_BATCH_WRITES = 256;
/** This many bytes cost a leader about as much as one more write. */
const BYTES_PER_WRITE = 4096;

/**
 * The share of the event loop, between two readings, that other leaders could take over.
 *
 * That is all of the time spent on reads. The time spent on a few concurrent writes mostly goes to replication rounds,
 * and more leaders would only add rounds. Writes therefore count by how many are in flight, from Little's law.
 */
export const loadBetween = (before: LoadCounters, now: LoadCounters, elapsedMs: number): number => {
  const since = (name: keyof LoadCounters): number => now[name] - before[name];
  const busy = Math.min(1, since('busyMs') / elapsedMs);
  const writes = since('writes') + since('writtenBytes') / BYTES_PER_WRITE;
  const requests = since('reads') + writes;
  if (requests === 0) return 0;
  const inFlight = since('commits') === 0 ? 0 : (writes / elapsedMs) * (since('commitMs') / since('commits'));
  return (busy * (since('reads') + writes * Math.min(1, inFlight / FULL_BATCH_WRITES))) / requests;
};

const isLagging = ({ isPaced, isAbandoned, isStalled, isDisconnected }: PeerLag): boolean =>
  isPaced || isAbandoned || isStalled || isDisconnected === true;

export interface LoadReporterDependencies {
  readonly nodeId: string;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly meter: Meter;
  readonly source: LoadSource;
  /** Delivers a report, or loses it. */
  readonly send: (metaLeader: string, report: LoadReport) => void;
}

/** Samples this node's load, and reports it to the meta group's leader. A change is reported at once. */
export class LoadReporter {
  readonly #deps: LoadReporterDependencies;
  readonly #gauge: Gauge;
  #last: { readonly atMs: number; readonly counters: LoadCounters } | undefined;
  #highSamples = 0;
  /** The samples since the last report. */
  #loads: number[] = [];
  #reported = { atMs: Number.NEGATIVE_INFINITY, fingerprint: '' };

  constructor(deps: LoadReporterDependencies) {
    this.#deps = deps;
    const help = 'Share of the event loop that other leaders could take over. Leaders are spread from 0.7 on.';
    this.#gauge = deps.meter.gauge('cluster_leader_load', {}, { help });
  }

  /** Call it about twice a second. */
  sample(metaLeader: string | undefined, lags: readonly PeerLag[]): void {
    const { nodeId, clock, source, send } = this.#deps;
    const atMs = clock.monotonic();
    const last = this.#last;
    if (last !== undefined && atMs - last.atMs < SAMPLE_MS_MIN) return;
    this.#last = { atMs, counters: source.counters() };
    if (last === undefined) return;
    const load = loadBetween(last.counters, this.#last.counters, atMs - last.atMs);
    this.#gauge.set(load);
    this.#highSamples = load >= OVERLOAD.load ? this.#highSamples + 1 : 0;
    this.#loads.push(load);
    const lagging = lags.filter(isLagging).map((lag) => lag.nodeId);
    const status = { ...source.condition(), lagging, isOverloaded: this.#highSamples >= OVERLOAD.samples };
    const fingerprint = JSON.stringify([metaLeader, status]);
    if (fingerprint === this.#reported.fingerprint && atMs - this.#reported.atMs < REPORT_INTERVAL_MS) return;
    const loads = this.#loads;
    this.#loads = [];
    this.#reported = { atMs, fingerprint };
    const mean = loads.reduce((sum, each) => sum + each, 0) / loads.length;
    if (metaLeader !== undefined) send(metaLeader, { nodeId, load: mean, ...status });
  }
}
