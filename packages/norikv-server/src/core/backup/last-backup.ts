import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { isInFuture } from '../../ports/backup-status.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';
import { BestEffortFile } from '../store/best-effort-file.js';

export interface LastBackupDependencies {
  readonly file: MetaFile;
  /** When the node's data directory was created. */
  readonly createdAtMs: number;
  readonly clock: Pick<Clock, 'monotonic'>;
  /** The cluster's time. */
  readonly nowMs: () => number;
  readonly meter: Meter;
  readonly logger: Logger;
}

/** The content of the file `last-backup`. */
export const encodeLastBackup = (timeMs: number): Uint8Array => {
  const bytes = new ByteWriter(8);
  bytes.varint(Math.floor(timeMs));
  return bytes.view();
};

/**
 * The time of the cluster's latest backup, and its metrics, which are absent before the first backup.
 *
 * The time comes from a restore, from the backup command ({@link LastBackup.record}), or from a peer
 * ({@link LastBackup.merge}). The latest time wins, but a time in the future loses to every other and has no age. Late
 * and repeated messages are therefore harmless, and a backup with the true time replaces a wrong time in either
 * direction.
 *
 * The time survives restarts in a file, which is only for monitoring: a failure to read or write it is logged and has
 * no other effect.
 */
export class LastBackup {
  readonly #deps: LastBackupDependencies;
  readonly #file: BestEffortFile;
  #timeMs: number | undefined;
  /** The monotonic time at which this process learned `#timeMs`. The backup is no younger, whatever its date. */
  #learnedMs: number;
  #gauges: { readonly timestamp: Gauge; readonly age: Gauge } | undefined;
  #isClosed = false;

  constructor(deps: LastBackupDependencies) {
    this.#deps = deps;
    this.#file = new BestEffortFile(deps.file, deps.logger);
    this.#learnedMs = deps.clock.monotonic();
  }

  get timeMs(): number | undefined {
    return this.#timeMs;
  }

  /** Before the first backup, the age of the data directory. Undefined while the backup's time is in the future. */
  get ageMs(): number | undefined {
    const { clock, createdAtMs } = this.#deps;
    const nowMs = this.#deps.nowMs();
    if (this.#timeMs !== undefined && isInFuture(this.#timeMs, nowMs)) return undefined;
    return Math.floor(Math.max(nowMs - (this.#timeMs ?? createdAtMs), clock.monotonic() - this.#learnedMs));
  }

  /** Never rejects. */
  async load(): Promise<void> {
    await this.#file.load((bytes) => {
      if (bytes !== undefined) this.#timeMs = new ByteReader(bytes).varint();
    }, 'Could not read the time of the last backup. The next backup replaces the file');
    this.sample();
  }

  /** Records a backup that has just completed, so a time in the future counts as now. Never rejects. */
  record(reportedMs: number): Promise<void> {
    const nowMs = Math.floor(this.#deps.nowMs());
    const timeMs = Math.min(Math.floor(reportedMs), nowMs);
    const ownMs = this.#timeMs;
    if (ownMs === undefined || ownMs < timeMs || ownMs > nowMs) this.#set(timeMs);
    return this.#file.saved;
  }

  /** Takes over a peer's time if it wins against this node's. */
  merge(peerMs: number): void {
    const nowMs = this.#deps.nowMs();
    const ownMs = this.#timeMs;
    if (ownMs === undefined || (peerMs <= nowMs && (ownMs < peerMs || isInFuture(ownMs, nowMs)))) this.#set(peerMs);
  }

  #set(timeMs: number): void {
    if (this.#isClosed) return;
    this.#timeMs = timeMs;
    this.#learnedMs = this.#deps.clock.monotonic();
    this.sample();
    void this.#file.write((file) => file.save(encodeLastBackup(timeMs)), 'Could not save the time of the last backup');
  }

  /** Updates the metrics. A time in the future is exported as 1970, so that any alert on an old backup fires. */
  sample(): void {
    if (this.#timeMs === undefined) return;
    const gauge = (name: string, help: string): Gauge => this.#deps.meter.gauge(name, {}, { help });
    this.#gauges ??= {
      timestamp: gauge('norikv_last_backup_timestamp_seconds', 'Unix time of the cut of the last completed backup.'),
      age: gauge('norikv_last_backup_age_seconds', 'Time since the cut of the last completed backup.'),
    };
    const { ageMs } = this;
    this.#gauges.timestamp.set(ageMs === undefined ? 0 : this.#timeMs / 1000);
    this.#gauges.age.set((ageMs ?? this.#deps.nowMs()) / 1000);
  }

  /** Waits for the save in flight. A peer's late response starts no other. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#file.saved;
  }
}
