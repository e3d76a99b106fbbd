import { basename } from 'node:path';
import type { LsmError } from '../base/errors.js';
import { tableNumber } from '../base/table-meta.js';
import type { Table } from '../table/table.js';

const MIN_DELAY_MS = 1_000;
const MAX_DELAY_MS = 300_000;

interface Blocked {
  readonly error: LsmError;
  readonly untilMs: number;
  readonly delayMs: number;
}

/**
 * Excludes tables from compaction after a non-retryable failure, with exponential backoff, so that other tables are
 * still compacted. An operator can restore the file without reopening the database. Times are monotonic.
 */
export class TableBackoff {
  readonly #tables = new Map<number, Blocked>();

  /** Blocks the table that the error names, or else all inputs. */
  add(tables: readonly Table[], error: LsmError, nowMs: number): void {
    const named = error.file === undefined ? undefined : tableNumber(basename(error.file));
    const numbers = tables.map(({ meta }) => meta.number);
    for (const number of named !== undefined && numbers.includes(named) ? [named] : numbers) {
      const before = this.#tables.get(number)?.delayMs ?? MIN_DELAY_MS / 2;
      const delayMs = Math.min(before * 2, MAX_DELAY_MS);
      this.#tables.set(number, { error, untilMs: nowMs + delayMs, delayMs });
    }
  }

  /** Removes tables that were compacted or deleted. */
  delete(numbers: Iterable<number>): void {
    for (const number of numbers) this.#tables.delete(number);
  }

  /** Removes tables whose backoff has ended but that no compaction picked. Returns true if there were any. */
  forgetDue(nowMs: number): boolean {
    const due = [...this.#tables].filter(([, { untilMs }]) => untilMs <= nowMs);
    this.delete(due.map(([number]) => number));
    return due.length > 0;
  }

  isBlocked(number: number, nowMs: number): boolean {
    const blocked = this.#tables.get(number);
    return blocked !== undefined && blocked.untilMs > nowMs;
  }

  /** The error of the most recently blocked table, if any. */
  get error(): LsmError | undefined {
    return [...this.#tables.values()].at(-1)?.error;
  }

  /** When the earliest backoff ends. */
  get nextMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { untilMs } of this.#tables.values()) next = Math.min(next, untilMs);
    return next;
  }

  get size(): number {
    return this.#tables.size;
  }
}
