import type { Gauge, Meter } from 'nori-observe';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';

export interface LastBackupDependencies {
  readonly file: MetaFile;
  /** The cluster's time. */
  readonly nowMs: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

/**
 * The time of the cluster's latest backup, as far as this node has been told, and its metrics. These are absent before
 * the first backup. The time survives restarts in a file, which is only for monitoring: a failure to read or write it
 * is logged and has no other effect.
 */
export class LastBackup {
  readonly #deps: LastBackupDependencies;
  #timeMs: number | undefined;
  #gauges: { readonly timestamp: Gauge; readonly age: Gauge } | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(deps: LastBackupDependencies) {
    this.#deps = deps;
  }

  get timeMs(): number | undefined {
    return this.#timeMs;
  }

  /** Never rejects. */
  async load(): Promise<void> {
    try {
      const bytes = await this.#deps.file.load();
      if (bytes !== undefined) this.#timeMs = new ByteReader(bytes).varint();
    } catch {
      this.#deps.logger.warn({}, 'Could not read the time of the last backup. The next backup replaces the file');
    }
    this.sample();
  }

  /** Keeps the latest time. A time in the future would silence alerts, so it counts as now. Never rejects. */
  record(reportedMs: number): Promise<void> {
    const nowMs = Math.floor(this.#deps.nowMs());
    const timeMs = Math.min(Math.floor(reportedMs), nowMs);
    if (this.#timeMs !== undefined && this.#timeMs >= timeMs && this.#timeMs <= nowMs) return this.#saving;
    this.#timeMs = timeMs;
    this.sample();
    const bytes = new ByteWriter(8);
    bytes.varint(timeMs);
    this.#saving = this.#saving
      .then(() => this.#deps.file.save(bytes.view()))
      .catch((err: unknown) => this.#deps.logger.warn({ err }, 'Could not save the time of the last backup'));
    return this.#saving;
  }

  /** Updates the metrics. */
  sample(): void {
    if (this.#timeMs === undefined) return;
    const gauge = (name: string, help: string): Gauge => this.#deps.meter.gauge(name, {}, { help });
    this.#gauges ??= {
      timestamp: gauge('norikv_last_backup_timestamp_seconds', 'Unix time of the cut of the last completed backup.'),
      age: gauge('norikv_last_backup_age_seconds', 'Time since the cut of the last completed backup.'),
    };
    this.#gauges.timestamp.set(this.#timeMs / 1000);
    this.#gauges.age.set(Math.max(0, this.#deps.nowMs() - this.#timeMs) / 1000);
  }

  /** Waits for the save in flight. */
  close(): Promise<void> {
    return this.#saving;
  }
}
