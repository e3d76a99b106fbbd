import type { Clock } from 'nori-io';
import { payloadPosition, type Wal } from 'nori-wal';
import { RaftError } from '../errors.js';
import type { Step } from './group-memory.js';
import { asRaftError, noSpace } from './storage-error.js';

/** Limits the latency of a batch. A single record may be larger. */
const BATCH_BYTES_MAX = 8 * 1024 * 1024;

interface Pending {
  readonly parts: readonly Uint8Array[];
  readonly bytes: number;
  readonly headBytes: number;
  readonly steps: readonly Step[];
  readonly startedMs: number;
  readonly promise: Promise<void>;
  resolve(): void;
  reject(error: RaftError): void;
}

/**
 * Appends records to nori-wal, one atomic batch at a time. Records queued meanwhile form the next batch.
 *
 * A batch starts only after the previous one has finished, because later records depend on earlier ones. If a record
 * finds no space, those after it must not be stored even if they would fit. So when a batch fails, it and all queued
 * records are undone in reverse order, and memory matches the disk again.
 */
export class AppendQueue {
  readonly #wal: Wal;
  readonly #clock: Clock;
  readonly #durability: 'sync' | 'batch' | 'os';
  /** In flight. */
  #batch: Pending[] = [];
  /** Queued for later batches. */
  #waiting: Pending[] = [];
  #failure: RaftError | undefined;

  constructor(wal: Wal, clock: Clock, durability: 'sync' | 'batch' | 'os') {
    this.#wal = wal;
    this.#clock = clock;
    this.#durability = durability;
  }

  /** The permanent failure, if any. */
  get failure(): RaftError | undefined {
    return this.#failure;
  }

  /** When the oldest record in flight was queued, on the monotonic clock. */
  get oldestStartedMs(): number | undefined {
    return this.#batch[0]?.startedMs;
  }

  /**
   * Queues a record of `bytes`, of which `headBytes` precede the entry data. Its steps have already been applied in
   * memory. Resolves when the record is durable and the steps are settled.
   */
  push(parts: readonly Uint8Array[], bytes: number, headBytes: number, steps: readonly Step[]): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({
      parts,
      bytes,
      headBytes,
      steps,
      startedMs: this.#clock.monotonic(),
      promise,
      resolve,
      reject,
    });
    if (this.#batch.length === 0) this.#start();
    return promise;
  }

  /** Settles like the last queued record, or at once if there is none. */
  last(): Promise<void> {
    return (this.#waiting.at(-1) ?? this.#batch.at(-1))?.promise ?? Promise.resolve();
  }

  #start(): void {
    const batch = this.#takeBatch();
    this.#batch = batch;
    const options = { durability: this.#durability };
    const first = batch[0]!;
    if (batch.length === 1) {
      this.#wal.append(first.parts, options).then(
        (position) => this.#succeeded(batch, [position]),
        (error: unknown) => this.#failed(error),
      );
      return;
    }
    const records = batch.map(({ parts }) => parts);
    this.#wal.appendBatch(records, options).then(
      (positions) => this.#succeeded(batch, positions),
      (error: unknown) => this.#failed(error),
    );
  }

  #takeBatch(): Pending[] {
    const waiting = this.#waiting;
    let bytes = waiting[0]!.bytes;
    let count = 1;
    while (count < waiting.length && bytes + waiting[count]!.bytes <= BATCH_BYTES_MAX) bytes += waiting[count++]!.bytes;
    if (count === waiting.length) {
      this.#waiting = [];
      return waiting;
    }
    return waiting.splice(0, count);
  }

  #succeeded(batch: readonly Pending[], positions: readonly number[]): void {
    this.#batch = [];
    for (let i = 0; i < batch.length; i++) {
      const { steps, bytes, headBytes } = batch[i]!;
      const position = positions[i]!;
      const bodiesAt = payloadPosition(position, bytes) + headBytes;
      for (let j = 0; j < steps.length; j++) steps[j]!.settle(position, bodiesAt);
    }
    // Start the next write before running callbacks.
    if (this.#waiting.length > 0) this.#start();
    for (let i = 0; i < batch.length; i++) batch[i]!.resolve();
  }

  #failed(cause: unknown): void {
    const failed = this.#batch.concat(this.#waiting);
    this.#batch = [];
    this.#waiting = [];
    for (let i = failed.length - 1; i >= 0; i--) {
      const { steps } = failed[i]!;
      for (let j = steps.length - 1; j >= 0; j--) steps[j]!.undo();
    }
    if (!noSpace(cause)) this.#failure = finalError(cause);
    for (const { reject } of failed) reject(noSpace(cause) ?? finalError(cause));
  }
}

/** The error for any failure other than lack of space, after which the stored state is unknown. */
export function finalError(cause: unknown): RaftError {
  const { diagnosis, remedy } = asRaftError(cause);
  return new RaftError(
    'RAFT_STORAGE_FAILED',
    { diagnosis: `The Raft log accepts no more writes, because its state on disk is unknown. ${diagnosis}`, remedy },
    0,
    cause,
  );
}
