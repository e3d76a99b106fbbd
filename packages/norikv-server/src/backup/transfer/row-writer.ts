import type { Clock } from 'nori-io';
import { sleep } from '../../core/time/waiting.js';
import type { ImportRow } from './import-row.js';

/** The window: enough rows to fill a cluster's proposal batches, and a bound on memory for large values. */
const ROWS_MAX = 4096;
const BYTES_MAX = 8 * 1024 * 1024;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 2000;

const TRANSIENT: ReadonlySet<unknown> = new Set([
  'UNAVAILABLE',
  'QUORUM_UNAVAILABLE',
  'NOT_LEADER',
  'RESOURCE_EXHAUSTED',
  'DEADLINE_EXCEEDED',
  'COMMIT_TIMEOUT',
  'OUTCOME_UNKNOWN',
  'STALE_SEQUENCE',
]);

/** The part of the SDK's client that an import uses. */
export interface PutTarget {
  put(
    key: string | Uint8Array,
    value: string | Uint8Array,
    options: { readonly expiresAtMs: number | undefined; readonly ifAbsent: boolean },
  ): Promise<unknown>;
}

export interface RowWriterOptions {
  readonly target: PutTarget;
  readonly clock: Clock;
  readonly ifAbsent: boolean;
  /** How long to retry while no write succeeds. */
  readonly retryForMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** The cluster has refused a row, or has been unavailable for too long. `cause` is the SDK's error. */
export class RowWriteError extends Error {
  override readonly name = 'RowWriteError';
  readonly code: unknown;

  constructor(line: number, cause: unknown) {
    super(`The row in line ${line} failed: ${(cause as Error).message}`, { cause });
    this.code = (cause as { code?: unknown }).code;
  }
}

/** A put of one key. */
interface Write {
  readonly keyId: string;
  readonly row: ImportRow;
  /** The rows that it stands for, including duplicates that need no put of their own. */
  rowCount: number;
  /** The put of the same key that must follow it. */
  next: Write | undefined;
}

const sizeOf = ({ key, value }: ImportRow): number => key.length + value.length;

/** No text key begins with a lone surrogate. */
const keyIdOf = ({ key }: ImportRow): string => (typeof key === 'string' ? key : `\ud800${key.toString('latin1')}`);

/**
 * Writes rows concurrently, with the result that writing them one by one would have.
 *
 * 1. Send each row at once, up to a window of rows and bytes.
 * 2. Hold back a row whose key has an unfinished put. A later row of that key replaces it. With `ifAbsent` the first
 *    row wins, so later ones are only counted.
 * 3. After a transient error, send nothing until every put in flight has settled. Then pause, and resend those that
 *    failed.
 *
 * Invariants:
 *
 * - A key has at most one put in flight, and its puts are sent in the order of the rows.
 * - A put that timed out cannot overwrite a later row. Its retry is sent when the client has nothing in flight, and
 *   therefore carries a floor above its sequence. The Raft group rejects that sequence from then on.
 */
export class RowWriter {
  /** Rows that were written, and rows that `ifAbsent` has skipped. */
  readonly counts = { written: 0, existing: 0 };
  readonly #options: RowWriterOptions;
  /** The oldest unfinished write of each key. */
  readonly #writes = new Map<string, Write>();
  /** Writes to send after the pause. */
  readonly #deferred: Write[] = [];
  #inFlight = 0;
  #bytes = 0;
  #lastFailure: RowWriteError | undefined;
  #isRefused = false;
  /** Set by the first retry, and cleared by a success. */
  #stall: { readonly sinceMs: number; pauseMs: number } | undefined;
  #wake: (() => void) | undefined;

  constructor(options: RowWriterOptions) {
    this.#options = options;
  }

  /**
   * Resolves when all rows are in the window.
   * @throws RowWriteError, or the signal's reason. Nothing is in flight then.
   */
  async write(rows: readonly ImportRow[]): Promise<void> {
    for (const row of rows) {
      while (this.#mustDrain || this.#writes.size >= ROWS_MAX || this.#bytes >= BYTES_MAX) await this.#advance();
      this.#add(row);
    }
  }

  /** Resolves when all rows are written. @throws like {@link write} */
  async finish(): Promise<void> {
    while (this.#writes.size > 0) await this.#advance();
  }

  /** The error that the writer is retrying. */
  get lastFailure(): RowWriteError | undefined {
    return this.#stall && this.#lastFailure;
  }

  get #mustDrain(): boolean {
    return this.#deferred.length > 0 || this.#options.signal?.aborted === true;
  }

  #add(row: ImportRow): void {
    const keyId = keyIdOf(row);
    const first = this.#writes.get(keyId);
    if (first !== undefined && this.#options.ifAbsent) {
      first.rowCount++;
      return;
    }
    const replaced = first?.next;
    const write: Write = { keyId, row, rowCount: 1 + (replaced?.rowCount ?? 0), next: undefined };
    this.#bytes += sizeOf(row) - (replaced === undefined ? 0 : sizeOf(replaced.row));
    if (first === undefined) this.#start(write);
    else first.next = write;
  }

  #start(write: Write): void {
    this.#writes.set(write.keyId, write);
    if (this.#mustDrain) {
      this.#deferred.push(write);
      return;
    }
    const { target, ifAbsent } = this.#options;
    const { key, value, expiresAtMs } = write.row;
    this.#inFlight++;
    target.put(key, value, { expiresAtMs: expiresAtMs || undefined, ifAbsent }).then(
      () => this.#succeeded(write, ifAbsent ? 1 : write.rowCount),
      (error: unknown) => this.#failed(write, error),
    );
  }

  #succeeded(write: Write, writtenRows: number): void {
    this.counts.written += writtenRows;
    this.counts.existing += write.rowCount - writtenRows;
    this.#bytes -= sizeOf(write.row);
    this.#stall = undefined;
    if (write.next === undefined) this.#writes.delete(write.keyId);
    else this.#start(write.next);
    this.#settled();
  }

  #failed(write: Write, error: unknown): void {
    const { code } = error as { code?: unknown };
    if (code === 'ALREADY_EXISTS') {
      this.#succeeded(write, 0);
      return;
    }
    const isRefusal = !TRANSIENT.has(code);
    if (!this.#isRefused && (isRefusal || this.#deferred.length === 0)) {
      this.#lastFailure = new RowWriteError(write.row.line, error);
      this.#isRefused = isRefusal;
    }
    this.#deferred.push(write);
    this.#settled();
  }

  #settled(): void {
    this.#inFlight--;
    this.#wake?.();
    this.#wake = undefined;
  }

  /** Waits for a put to settle. If none is in flight, retries the deferred ones. */
  async #advance(): Promise<void> {
    if (this.#inFlight > 0) {
      return new Promise((resolve) => {
        this.#wake = resolve;
      });
    }
    const { clock, retryForMs, signal } = this.#options;
    signal?.throwIfAborted();
    this.#stall ??= { sinceMs: clock.monotonic(), pauseMs: PAUSE_MIN_MS };
    const stall = this.#stall;
    if (this.#isRefused || clock.monotonic() - stall.sinceMs >= retryForMs) throw this.#lastFailure;
    await sleep(clock, stall.pauseMs);
    stall.pauseMs = Math.min(2 * stall.pauseMs, PAUSE_MAX_MS);
    for (const write of this.#deferred.splice(0)) this.#start(write);
  }
}
