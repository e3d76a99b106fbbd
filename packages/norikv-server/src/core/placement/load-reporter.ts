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
/** A machine can relieve another node once as many samples in a row have had this many idle cores. */
const IDLE_CORES = 0.7;
/** Roughly what requests cost a leader's event loop, in gets. */
const COST = { write: 4, writtenByte: 1 / 1024, scan: 30 };
/** Spread leaders share the scans, but each scan then needs a round of read indexes. */
const SCAN_RELIEF = 1 / 3;
/** The busy time does not count up to the first share of reads in the requests' cost, and fully from the second. */
const READ_SHARE = { min: 0.4, max: 0.7 };
/** Busy time beyond this much per get has another cause, such as a backup or a paused process. */
const GET_MS_MAX = 1;

/**
 * The share of the event loop, between two readings, that other leaders could take over.
 *
 * That is its busy time, as far as gets dominate it. Every replica applies every write, and more leaders would only add
 * replication rounds. So writes, read-modify-write transactions and scans alone are no load, however many there are.
 */
export const loadBetween = (before: LoadCounters, now: LoadCounters, elapsedMs: number): number => {
  const since = (name: Exclude<keyof LoadCounters, 'machineIdleMs'>): number => now[name] - before[name];
  // Leaves out stale gets, and those that this node only forwards.
  const leaderGets = Math.min(since('gets'), since('confirmedReads'));
  if (leaderGets === 0) return 0;
  const scans = since('scans') * COST.scan;
  const writes = since('writes') * COST.write + since('writtenBytes') * COST.writtenByte;
  const share = (leaderGets + scans * SCAN_RELIEF) / (since('gets') + scans + writes);
  const weight = Math.min(1, Math.max(0, (share - READ_SHARE.min) / (READ_SHARE.max - READ_SHARE.min)));
  return (weight * Math.min(elapsedMs, since('busyMs'), leaderGets * GET_MS_MAX)) / elapsedMs;
};

const hadIdleCpu = (before: LoadCounters, now: LoadCounters, elapsedMs: number): boolean =>
  before.machineIdleMs === undefined ||
  now.machineIdleMs === undefined ||
  now.machineIdleMs - before.machineIdleMs >= IDLE_CORES * elapsedMs;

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
  #idleCpuSamples = OVERLOAD.samples;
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
    this.#idleCpuSamples = hadIdleCpu(last.counters, this.#last.counters, atMs - last.atMs)
      ? this.#idleCpuSamples + 1
      : 0;
    this.#loads.push(load);
    const lagging = lags.filter(isLagging).map((lag) => lag.nodeId);
    const status = {
      ...source.condition(),
      lagging,
      isOverloaded: this.#highSamples >= OVERLOAD.samples,
      lacksCpu: this.#idleCpuSamples < OVERLOAD.samples,
    };
    const fingerprint = JSON.stringify([metaLeader, status]);
    if (fingerprint === this.#reported.fingerprint && atMs - this.#reported.atMs < REPORT_INTERVAL_MS) return;
    const loads = this.#loads;
    this.#loads = [];
    this.#reported = { atMs, fingerprint };
    const mean = loads.reduce((sum, each) => sum + each, 0) / loads.length;
    if (metaLeader !== undefined) send(metaLeader, { nodeId, load: mean, ...status });
  }
}
