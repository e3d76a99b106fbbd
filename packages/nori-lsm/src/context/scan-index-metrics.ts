import type { Counter, Gauge, Meter } from 'nori-observe';
import type { KeyFileStats } from '../base/stats.js';
import type { Version } from '../manifest/version.js';

/** The metrics of scan indexes and key directories, and `stats().keyFiles`. */
export class ScanIndexMetrics {
  readonly directoryBytes: Gauge;
  readonly #files: Gauge;
  readonly #bytes: Gauge;
  readonly #built: Counter;
  readonly #failed: Counter;
  readonly #discarded: Counter;
  readonly #counts = { built: 0, failedBuilds: 0, discarded: 0 };

  constructor(meter: Meter) {
    this.#files = meter.gauge('lsm_key_files', {}, { help: 'SSTables with a scan index in use.' });
    this.#bytes = meter.gauge('lsm_key_file_size_bytes', {}, { help: 'Disk space of the scan indexes in use.' });
    this.directoryBytes = meter.gauge(
      'lsm_key_directory_size_bytes',
      {},
      { help: 'Memory of the key directories that speed up scans in L0.' },
    );
    const help = 'Scan index builds for existing SSTables: ok or failed.';
    this.#built = meter.counter('lsm_key_file_builds_total', { result: 'ok' }, { help });
    this.#failed = meter.counter('lsm_key_file_builds_total', { result: 'failed' }, { help });
    this.#discarded = meter.counter(
      'lsm_key_files_discarded_total',
      {},
      { help: 'Scan indexes discarded as corrupt, stale or unreadable. No data is lost.' },
    );
  }

  built(): void {
    this.#counts.built++;
    this.#built.inc();
  }

  buildFailed(): void {
    this.#counts.failedBuilds++;
    this.#failed.inc();
  }

  discarded(): void {
    this.#counts.discarded++;
    this.#discarded.inc();
  }

  /** Updates the gauges. */
  record(version: Version): void {
    const { tables, bytes } = this.stats(version);
    this.#files.set(tables);
    this.#bytes.set(bytes);
  }

  stats(version: Version): Omit<KeyFileStats, 'cachedBytes'> {
    const stats = { tables: 0, bytes: 0, pinnedBytes: 0, ...this.#counts };
    for (const tables of version.levels) {
      for (const { keyFile } of tables) {
        if (keyFile === undefined) continue;
        stats.tables++;
        stats.bytes += keyFile.fileBytes;
        stats.pinnedBytes += keyFile.pinnedBytes;
      }
    }
    return stats;
  }
}
