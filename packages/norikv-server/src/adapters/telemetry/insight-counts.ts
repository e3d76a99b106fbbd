// What the metrics of a node say of how it does.
import type { MetricRegistry, MetricSnapshot } from 'nori-observe';
import type { Counts, Durations } from '../../core/monitoring/counts.js';
import { isFailure, type Measures } from '../../core/monitoring/facts.js';
import { labelOf, sumOf, totalOf } from './metric-values.js';

type HistogramSnapshot = MetricSnapshot & { readonly type: 'histogram' };

const NO_DURATIONS: Durations = { bounds: [], counts: [] };

/** A sample of the process's resource usage. */
export interface ProcessLook {
  /** Event loop lag: how late the sampling timer fired. */
  readonly lateMs: number;
  readonly cpuSeconds: number;
  readonly memoryBytes: number;
}

const durationsOf = ({ bounds, series }: HistogramSnapshot, operations: readonly string[]): Durations => {
  const counts = new Array<number>(bounds.length + 1).fill(0);
  for (const each of series) {
    if (!operations.includes(labelOf(each, 'operation'))) continue;
    for (let bucket = 0; bucket < counts.length; bucket++) counts[bucket]! += each.bucketCounts[bucket]!;
  }
  return { bounds, counts };
};

/** @param measures taken at the same time @param atMs the node's current time */
export const countsOf = (registry: MetricRegistry, measures: Measures, process: ProcessLook, atMs: number): Counts => {
  const value = (name: string): number => sumOf(registry, name);
  const answered = (operation: string): number =>
    sumOf(registry, 'kv_requests_total', (series) => labelOf(series, 'operation') === operation);
  const replicas = (role: string): number =>
    sumOf(registry, 'raft_groups', (series) => labelOf(series, 'role') === role);
  const requestDurations = registry.read('kv_request_duration_seconds');
  const durations = (...operations: string[]): Durations =>
    requestDurations?.type === 'histogram' ? durationsOf(requestDurations, operations) : NO_DURATIONS;
  return {
    atMs,
    cpuSeconds: process.cpuSeconds,
    gets: durations('get'),
    puts: durations('put', 'delete'),
    scans: durations('scan'),
    answered: {
      gets: answered('get'),
      puts: answered('put'),
      deletes: answered('delete'),
      scans: answered('scan'),
    },
    failures: [...measures.answers].reduce((sum, [status, count]) => (isFailure(status) ? sum + count : sum), 0),
    syncs: measures.syncs,
    syncSeconds: measures.syncSeconds,
    stallSeconds: totalOf(registry, 'lsm_stall_duration_seconds').sum,
    writtenBytes: value('lsm_written_bytes_total'),
    mergedBytes: value('lsm_compaction_written_bytes_total'),
    tableReads: value('sstable_reads_total'),
    levels: {
      memoryBytes: process.memoryBytes,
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
