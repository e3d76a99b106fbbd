// Reads the input of the health checks and of the sample history from the node's own metrics.
import type { MetricRegistry } from 'nori-observe';
import type { Measures } from '../../core/monitoring/facts.js';
import { labelOf, sumOf, totalOf } from './metric-values.js';

/** @param writes cumulative writes per shard @param lateMs the current event loop lag */
export const measuresOf = (registry: MetricRegistry, writes: Readonly<Float64Array>, lateMs: number): Measures => {
  const syncs = totalOf(registry, 'wal_fsync_duration_seconds');
  const answers = new Map<string, number>();
  const requests = registry.read('kv_requests_total');
  if (requests?.type === 'counter') {
    for (const series of requests.series) {
      const status = labelOf(series, 'status');
      answers.set(status, (answers.get(status) ?? 0) + series.value);
    }
  }
  return {
    syncs: syncs.count,
    syncSeconds: syncs.sum,
    stalls: sumOf(registry, 'lsm_stalls_total'),
    aheadSeconds: sumOf(registry, 'kv_shard_time_ahead_seconds'),
    diskBytes: sumOf(registry, 'disk_used_bytes') + sumOf(registry, 'disk_free_bytes'),
    diskFreeBytes: sumOf(registry, 'disk_free_bytes'),
    answers,
    writes: writes.slice(),
    lateMs,
  };
};
