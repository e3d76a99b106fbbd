import { type Counter, type Gauge, type Histogram, InstanceMeter, type Meter } from 'nori-observe';
import { LEVELS } from '../base/limits.js';
import type { TaskResult } from '../base/task.js';
import type { Version } from '../manifest/version.js';
import type { Pin } from '../read/pins.js';
import { ScanIndexMetrics } from './scan-index-metrics.js';

interface FinishedCompaction {
  readonly kind: 'merge' | 'move' | 'drop';
  readonly level: number;
  readonly outputLevel: number;
  readonly upper: readonly unknown[];
}

/** The metrics of one database, and the counters behind `stats()`. */
export class LsmMetrics {
  readonly meter: InstanceMeter;
  readonly memtableBytes: Gauge;
  readonly sealedMemtables: Gauge;
  readonly damagedTables: Gauge;
  readonly writtenBytes: Counter;
  readonly flushSeconds: Histogram;
  readonly flushedBytes: Counter;
  readonly flushFailures: Counter;
  readonly compactionReadBytes: Counter;
  readonly compactionWrittenBytes: Counter;
  readonly compactionFailures: Counter;
  readonly expiryFailures: Counter;
  readonly stalls: Counter;
  readonly stallSeconds: Histogram;
  readonly delaySeconds: Counter;
  readonly keyFiles: ScanIndexMetrics;
  readonly #l0Runs: Gauge;
  readonly #tables: Gauge[];
  readonly #levelBytes: Gauge[];
  readonly #savedBytes: Gauge;
  readonly #compactionSeconds = new Map<string, Histogram>();
  readonly counts = {
    writtenBytes: 0,
    flushes: 0,
    flushedBytes: 0,
    compactions: 0,
    compactionReadBytes: 0,
    compactionWrittenBytes: 0,
    movedTables: 0,
    droppedTables: 0,
    stalls: 0,
    stalledMs: 0,
    delayedMs: 0,
  };

  constructor(shared: Meter) {
    const meter = new InstanceMeter(shared, ['lsm_l0_runs', 'lsm_async_reads_active']);
    this.meter = meter;
    this.keyFiles = new ScanIndexMetrics(meter);
    this.memtableBytes = meter.gauge('lsm_memtable_size_bytes', {}, { help: 'Bytes used in the active memtable.' });
    this.sealedMemtables = meter.gauge('lsm_sealed_memtables', {}, { help: 'Sealed memtables waiting to be flushed.' });
    this.damagedTables = meter.gauge(
      'lsm_damaged_sstables',
      {},
      { help: 'SSTables with known corruption that compaction has not removed yet.' },
    );
    this.writtenBytes = meter.counter('lsm_written_bytes_total', {}, { help: 'Bytes of keys and values written.' });
    this.flushSeconds = meter.histogram(
      'lsm_flush_duration_seconds',
      {},
      { help: 'Time from sealing a memtable to installing its SSTable.' },
    );
    this.flushedBytes = meter.counter('lsm_flushed_bytes_total', {}, { help: 'Bytes of SSTables written by flushes.' });
    this.flushFailures = meter.counter(
      'lsm_flush_failures_total',
      {},
      { help: 'Failed flush attempts. Flushes are retried.' },
    );
    this.compactionReadBytes = meter.counter(
      'lsm_compaction_read_bytes_total',
      {},
      { help: 'Bytes read by compactions.' },
    );
    this.compactionWrittenBytes = meter.counter(
      'lsm_compaction_written_bytes_total',
      {},
      { help: 'Bytes written by compactions.' },
    );
    this.compactionFailures = meter.counter(
      'lsm_compaction_failures_total',
      {},
      { help: 'Failed compaction attempts. Compactions are retried.' },
    );
    this.expiryFailures = meter.counter(
      'lsm_expiry_failures_total',
      {},
      { help: 'Exceptions thrown by the expiry.durableNowMs callback.' },
    );
    this.stalls = meter.counter('lsm_stalls_total', {}, { help: 'Write stalls.' });
    this.stallSeconds = meter.histogram('lsm_stall_duration_seconds', {}, { help: 'Duration of write stalls.' });
    this.delaySeconds = meter.counter(
      'lsm_write_delay_seconds_total',
      {},
      { help: 'Time for which writes were paused to avoid a stall.' },
    );
    this.#l0Runs = meter.gauge('lsm_l0_runs', {}, { help: 'Sorted runs in L0. Too many slow and then stall writes.' });
    this.#tables = perLevel((level) => meter.gauge('lsm_sstables', { level }, { help: 'SSTables per level.' }));
    this.#levelBytes = perLevel((level) =>
      meter.gauge('lsm_level_size_bytes', { level }, { help: 'Bytes of SSTables per level.' }),
    );
    this.#savedBytes = meter.gauge(
      'lsm_compression_saved_bytes',
      {},
      { help: 'Bytes that compression saves in the SSTables.' },
    );
  }

  compactionSeconds(level: number, result: 'ok' | 'failed'): Histogram {
    const key = `${level} ${result}`;
    let histogram = this.#compactionSeconds.get(key);
    if (histogram === undefined) {
      const help = 'Duration of compactions, by input level.';
      histogram = this.meter.histogram('lsm_compaction_duration_seconds', { level: String(level), result }, { help });
      this.#compactionSeconds.set(key, histogram);
    }
    return histogram;
  }

  /** Reports a snapshot or cursor that was garbage-collected without being closed. */
  leaked({ kind, seq }: Pick<Pin, 'kind' | 'seq'>, openMs: number, atMs: number): void {
    const { meter } = this;
    meter
      .counter(
        'lsm_leaked_total',
        { kind },
        { help: 'Snapshots and cursors that were garbage-collected without being closed.' },
      )
      .inc();
    if (meter.wantsEvents) meter.event({ type: 'lsm.snapshot_leaked', atMs, held: kind, sequence: seq, openMs });
  }

  /** Reports that the database was closed with open snapshots. */
  closedWithSnapshots(snapshots: number, atMs: number): void {
    if (this.meter.wantsEvents) this.meter.event({ type: 'lsm.closed_with_snapshots', atMs, snapshots });
  }

  /** Records a finished compaction. */
  compacted(pick: FinishedCompaction, { bytesRead, bytesWritten }: TaskResult, durationMs: number, atMs: number): void {
    const { counts, meter } = this;
    counts.compactions++;
    counts.compactionReadBytes += bytesRead;
    counts.compactionWrittenBytes += bytesWritten;
    if (pick.kind === 'move') counts.movedTables += pick.upper.length;
    if (pick.kind === 'drop') counts.droppedTables += pick.upper.length;
    this.compactionReadBytes.inc(bytesRead);
    this.compactionWrittenBytes.inc(bytesWritten);
    this.compactionSeconds(pick.level, 'ok').observe(durationMs / 1000);
    if (!meter.wantsEvents) return;
    const fromLevel = pick.level;
    const toLevel = pick.outputLevel;
    meter.event({
      type: 'lsm.compacted',
      atMs,
      fromLevel,
      toLevel,
      bytesIn: bytesRead,
      bytesOut: bytesWritten,
      durationMs,
    });
  }

  /** Updates the level gauges. */
  recordVersion(version: Version): void {
    this.keyFiles.record(version);
    this.#l0Runs.set(version.l0Runs.length);
    this.#savedBytes.set(version.savedBytes);
    for (let level = 0; level < LEVELS; level++) {
      this.#tables[level]!.set(version.tablesIn(level).length);
      this.#levelBytes[level]!.set(version.fileBytesIn(level));
    }
  }
}

const perLevel = (make: (level: string) => Gauge): Gauge[] =>
  Array.from({ length: LEVELS }, (_, level) => make(String(level)));
