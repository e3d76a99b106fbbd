import type { Clock } from 'nori-io';
import { type Counter, type Gauge, type Histogram, InstanceMeter, type Meter } from 'nori-observe';

const MS_PER_SECOND = 1000;

/** Metrics and events of one log. Instruments are bound once. Events are built only if the meter wants them. */
export class WalMetrics {
  readonly #meter: InstanceMeter;
  readonly #clock: Clock;
  readonly #slowSyncMs: number;
  readonly #records: Counter;
  readonly #bytes: Counter;
  readonly #payloadBytes: Counter;
  readonly #preallocatedBytes: Counter;
  readonly #recycled: Counter;
  readonly #syncSeconds: Histogram;
  readonly #segments: Gauge;

  constructor(shared: Meter, clock: Clock, slowSyncMs: number) {
    const meter = new InstanceMeter(shared);
    this.#meter = meter;
    this.#clock = clock;
    this.#slowSyncMs = slowSyncMs;
    this.#records = meter.counter('wal_records_total', undefined, { help: 'Records written to the WAL.' });
    this.#bytes = meter.counter('wal_bytes_total', undefined, { help: 'Bytes written to the WAL, including framing.' });
    this.#payloadBytes = meter.counter('wal_payload_bytes_total', undefined, {
      help: 'Payload bytes written to the WAL, before compression.',
    });
    this.#preallocatedBytes = meter.counter('wal_preallocated_bytes_total', undefined, {
      help: 'Bytes preallocated in WAL segments.',
    });
    this.#recycled = meter.counter('wal_segments_recycled_total', undefined, {
      help: 'WAL segments created by reusing the file of a removed segment.',
    });
    this.#syncSeconds = meter.histogram('wal_fsync_duration_seconds', undefined, {
      help: 'WAL fsync latency. Includes the write when write and sync are one system call.',
    });
    this.#segments = meter.gauge('wal_segments', undefined, { help: 'Number of WAL segment files.' });
  }

  recovered(segments: number, records: number, bytesCut: number): void {
    this.#segments.set(segments);
    if (this.#meter.wantsEvents) {
      this.#meter.event({ type: 'wal.recovered', atMs: this.#clock.now(), segments, records, bytesCut });
    }
  }

  wrote(records: number, bytes: number, payloadBytes: number): void {
    this.#records.inc(records);
    this.#bytes.inc(bytes);
    this.#payloadBytes.inc(payloadBytes);
  }

  preallocated(bytes: number): void {
    this.#preallocatedBytes.inc(bytes);
  }

  synced(durationMs: number): void {
    this.#syncSeconds.observe(durationMs / MS_PER_SECOND);
    if (durationMs > this.#slowSyncMs && this.#meter.wantsEvents) {
      this.#meter.event({ type: 'wal.slow_sync', atMs: this.#clock.now(), durationMs });
    }
  }

  rotated(segment: number, segments: number, recycled: boolean): void {
    this.#segments.set(segments);
    if (recycled) this.#recycled.inc(1);
    if (this.#meter.wantsEvents) this.#meter.event({ type: 'wal.segment_rotated', atMs: this.#clock.now(), segment });
  }

  removed(count: number, segments: number): void {
    this.#segments.set(segments);
    if (count > 0 && this.#meter.wantsEvents) {
      this.#meter.event({ type: 'wal.segments_removed', atMs: this.#clock.now(), count });
    }
  }

  /** Reports a tail truncation that dropped `bytes` and left `segments` segments. */
  cut(position: number, bytes: number, segments: number): void {
    this.#segments.set(segments);
    if (this.#meter.wantsEvents) {
      this.#meter.event({ type: 'wal.cut', atMs: this.#clock.now(), position, bytes });
    }
  }

  closed(): void {
    this.#meter.close();
  }

  poisoned(message: string): void {
    if (this.#meter.wantsEvents) this.#meter.event({ type: 'wal.poisoned', atMs: this.#clock.now(), message });
  }
}
