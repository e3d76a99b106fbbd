// Reads the input of the health checks, the sample history and the load reports from the node's own metrics.
import type { MetricRegistry, MetricSnapshot } from 'nori-observe';
import { type CpuTimes, type HealthCounters, isFailure } from '../../core/health/health-input.js';
import type { Durations, Totals } from '../../core/monitoring/sample-history.js';
import type { LoadCounters, SyncCounters } from '../../ports/load-reports.js';
import type { ReportedLevel } from '../../ports/monitoring.js';
import type { ConnectionHealth } from '../../ports/resource-health.js';
import type { OperationLabel } from './request-metrics.js';

/** @param writes cumulative writes per shard @param lateMs the current event loop lag */
export const readHealthCounters = (
  registry: MetricRegistry,
  writes: Readonly<Float64Array>,
  lateMs: number,
): HealthCounters => {
  const syncs = totalOf(registry, 'wal_fsync_duration_seconds');
  const responses = new Map<string, number>();
  const requests = registry.read('kv_requests_total');
  if (requests?.type === 'counter') {
    for (const series of requests.series) {
      const status = labelOf(series, 'status');
      responses.set(status, (responses.get(status) ?? 0) + series.value);
    }
  }
  return {
    syncs: syncs.count,
    syncSeconds: syncs.sum,
    stalls: sumOf(registry, 'lsm_stalls_total'),
    overloadRefusals: sumOf(registry, 'admission_refused_total'),
    aheadSeconds: sumOf(registry, 'kv_shard_time_ahead_seconds'),
    ...readDiskSpace(registry),
    responses,
    writes: writes.slice(),
    lateMs,
  };
};

export const readDiskSpace = (registry: MetricRegistry): Pick<HealthCounters, 'diskBytes' | 'diskFreeBytes'> => ({
  diskBytes: sumOf(registry, 'disk_used_bytes') + sumOf(registry, 'disk_free_bytes'),
  diskFreeBytes: sumOf(registry, 'disk_free_bytes'),
});

/** Undefined until the node knows its cluster. */
export const readFeatureLevel = (registry: MetricRegistry): ReportedLevel | undefined => {
  const current = sumOf(registry, 'cluster_feature_level');
  if (current === 0) return undefined;
  return {
    current,
    supported: sumOf(registry, 'cluster_feature_level_supported'),
    heldAt: sumOf(registry, 'cluster_feature_level_hold'),
  };
};

/** The field of the samples that counts each operation. Older nodes read the samples too, so these are all fields. */
const COUNTED_AS: Readonly<Record<OperationLabel, 'gets' | 'puts' | 'deletes' | 'scans'>> = {
  get: 'gets',
  put: 'puts',
  delete: 'deletes',
  scan: 'scans',
  txn: 'puts',
};

const countedAs = (series: Labelled): string => COUNTED_AS[labelOf(series, 'operation') as OperationLabel];

export const readLoadCounters = (registry: MetricRegistry): Pick<LoadCounters, 'gets' | 'scans' | 'confirmedReads'> => {
  const requests = (field: string): number =>
    totalOf(registry, 'kv_request_duration_seconds', (series) => countedAs(series) === field).count;
  return { gets: requests('gets'), scans: requests('scans'), confirmedReads: sumOf(registry, 'raft_reads_total') };
};

export const readSyncCounters = (registry: MetricRegistry): SyncCounters => {
  const { count, sum } = totalOf(registry, 'wal_fsync_duration_seconds');
  return { count, durationMs: sum * 1000, bytes: sumOf(registry, 'wal_bytes_total') };
};

/** The TCP connections that gossip has refused at its limits. */
export const readGossipRefusals = (registry: MetricRegistry): number =>
  sumOf(registry, 'swim_dropped_total', (series) => labelOf(series, 'result') === 'overload');

type Labelled = { readonly labels: readonly (readonly [string, string])[] };

/** Returns the empty string if the label is absent. */
const labelOf = ({ labels }: Labelled, name: string): string => labels.find(([label]) => label === name)?.[1] ?? '';

/** Sums the `wanted` series of a counter or gauge. Returns 0 for an unknown metric. */
const sumOf = (registry: MetricRegistry, name: string, wanted: (series: Labelled) => boolean = () => true): number => {
  const metric = registry.read(name);
  if (metric === undefined || metric.type === 'histogram') return 0;
  return metric.series.reduce((sum, series) => (wanted(series) ? sum + series.value : sum), 0);
};

/** Grows with each request that this node serves, also for another node, and with each write that it applies. */
export const readWorkDone = (registry: MetricRegistry): number =>
  sumOf(registry, 'kv_requests_total') +
  sumOf(registry, 'raft_reads_total') +
  sumOf(registry, 'lsm_written_bytes_total');

/** Sums the `wanted` series of a histogram. */
const totalOf = (
  registry: MetricRegistry,
  name: string,
  wanted: (series: Labelled) => boolean = () => true,
): { readonly count: number; readonly sum: number } => {
  const metric = registry.read(name);
  const total = { count: 0, sum: 0 };
  if (metric?.type !== 'histogram') return total;
  for (const { count, sum } of metric.series.filter(wanted)) {
    total.count += count;
    total.sum += sum;
  }
  return total;
};

type HistogramSnapshot = MetricSnapshot & { readonly type: 'histogram' };

const NO_DURATIONS: Durations = { bounds: [], counts: [] };

/** A sample of the process's resource usage. */
export interface ProcessSample {
  /** Event loop lag: how late the sampling timer fired. */
  readonly lateMs: number;
  readonly cpuSeconds: number;
  readonly memoryBytes: number;
  /** Of V8's old generation. */
  readonly heapUsedBytes?: number;
  readonly cpu?: CpuTimes;
  readonly connections?: ConnectionHealth;
}

const durationsOf = ({ bounds, series }: HistogramSnapshot, fields: readonly string[]): Durations => {
  const counts = new Array<number>(bounds.length + 1).fill(0);
  for (const each of series) {
    if (!fields.includes(countedAs(each))) continue;
    for (let bucket = 0; bucket < counts.length; bucket++) counts[bucket]! += each.bucketCounts[bucket]!;
  }
  return { bounds, counts };
};

/** @param measures taken at the same time @param atMs the node's current time */
export const readTotals = (
  registry: MetricRegistry,
  measures: HealthCounters,
  process: ProcessSample,
  atMs: number,
): Totals => {
  const value = (name: string): number => sumOf(registry, name);
  const completed = (field: string): number =>
    sumOf(registry, 'kv_requests_total', (series) => countedAs(series) === field);
  const replicas = (role: string): number =>
    sumOf(registry, 'raft_groups', (series) => labelOf(series, 'role') === role);
  const lookups = (result: string): number =>
    sumOf(registry, 'norikv_block_cache_lookups_total', (series) => labelOf(series, 'result') === result);
  const requestDurations = registry.read('kv_request_duration_seconds');
  const durations = (...fields: string[]): Durations =>
    requestDurations?.type === 'histogram' ? durationsOf(requestDurations, fields) : NO_DURATIONS;
  return {
    atMs,
    cpuSeconds: process.cpuSeconds,
    gets: durations('gets'),
    puts: durations('puts', 'deletes'),
    scans: durations('scans'),
    completed: {
      gets: completed('gets'),
      puts: completed('puts'),
      deletes: completed('deletes'),
      scans: completed('scans'),
    },
    failures: [...measures.responses].reduce((sum, [status, count]) => (isFailure(status) ? sum + count : sum), 0),
    syncs: measures.syncs,
    syncSeconds: measures.syncSeconds,
    stallSeconds: totalOf(registry, 'lsm_stall_duration_seconds').sum,
    writtenBytes: value('lsm_written_bytes_total'),
    mergedBytes: value('lsm_compaction_written_bytes_total'),
    tableReads: value('sstable_reads_total'),
    cacheHits: lookups('hit'),
    cacheMisses: lookups('miss'),
    levels: {
      memoryBytes: process.memoryBytes,
      memoryBudgetBytes: value('norikv_memory_budget_bytes'),
      lateMs: measures.lateMs,
      diskBytes: measures.diskBytes,
      diskFreeBytes: measures.diskFreeBytes,
      sealedMemtables: value('lsm_sealed_memtables'),
      pendingWrites: value('kv_pending_writes'),
      unappliedBytes: value('raft_unapplied_bytes'),
      behindMs: value('raft_staleness_max_seconds') * 1000,
      leads: replicas('leader'),
      follows: replicas('follower'),
      connections: value('rpc_connections'),
    },
  };
};
