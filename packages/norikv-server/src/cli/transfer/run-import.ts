import { systemClock } from 'nori-io';
import type { ImportRow } from '../../backup/transfer/import-row.js';
import { InputError } from '../../backup/transfer/input-error.js';
import { readRows } from '../../backup/transfer/read-rows.js';
import { type PutTarget, RowWriter } from '../../backup/transfer/row-writer.js';
import { displayKey } from '../../domain/display-text.js';
import { ProgressLine } from '../backup/progress.js';
import { refuseWrongClock } from '../clock-check.js';
import { CommandFailure, describeFailure } from '../failure.js';
import { writeError, writeResult } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { ImportInput } from './import-input.js';
import { withOutcome } from './outcome.js';

/** Transient errors end an import when no write has succeeded for so many times `--timeout-ms`. */
const RETRY_FOR_TIMEOUTS = 6;

const KEY_BYTES_SHOWN = 100;

export interface ImportOptions {
  /** `-` for stdin. */
  readonly path: string;
  readonly prefix: string;
  readonly ifAbsent: boolean;
  readonly isDryRun: boolean;
  readonly isPartial: boolean;
  readonly tempDir: string;
}

/** After a complete import, the other counts add up to `rows`. */
interface ImportCounts {
  readonly rows: number;
  readonly written: number;
  readonly existing: number;
  readonly expired: number;
  readonly outsidePrefix: number;
}

/** Selects the rows to write in one pass, and counts the others. */
class RowFilter {
  readonly counts = { rows: 0, expired: 0, outsidePrefix: 0 };
  /** Whether a row with the prefix has an expiry. */
  hasExpiry = false;
  readonly #prefix: string;
  readonly #prefixBytes: Buffer;

  constructor(prefix: string) {
    this.#prefix = prefix;
    this.#prefixBytes = Buffer.from(prefix);
  }

  select(rows: readonly ImportRow[]): ImportRow[] {
    const { counts } = this;
    const nowMs = systemClock.now();
    counts.rows += rows.length;
    return rows.filter(({ key, expiresAtMs }) => {
      const hasPrefix = this.#hasPrefix(key);
      this.hasExpiry ||= hasPrefix && expiresAtMs !== 0;
      if (!hasPrefix) counts.outsidePrefix++;
      else if (expiresAtMs !== 0 && expiresAtMs <= nowMs) counts.expired++;
      else return true;
      return false;
    });
  }

  #hasPrefix(key: string | Buffer): boolean {
    if (typeof key === 'string') return key.startsWith(this.#prefix);
    return this.#prefixBytes.equals(key.subarray(0, this.#prefixBytes.length));
  }
}

/** Before this call a signal simply ends the process, which has nothing to report or clean up yet. */
const abortOnStopSignal = (): AbortSignal => {
  const stop = new AbortController();
  void new StopSignal().received.then((name) => stop.abort(new CommandFailure('CANCELLED', `Stopped by ${name}.`)));
  return stop.signal;
};

/**
 * One run of `norikv import`.
 *
 * 1. Open the input and connect, so that a wrong path or endpoint is reported before a long validation.
 * 2. Validate every row, and the clock if a row has an expiry. A dry run ends here, and does not connect.
 * 3. Read the input again and write the rows ({@link RowWriter}).
 *
 * Every failure says whether anything was written.
 */
class Import {
  readonly #options: ImportOptions;
  readonly #session: SessionOptions;
  readonly #progress = new ProgressLine();
  /** Set when the writes begin. */
  #written: (() => string) | undefined;

  constructor(options: ImportOptions, session: SessionOptions) {
    this.#options = options;
    this.#session = session;
  }

  async run(): Promise<ImportCounts> {
    let input: ImportInput | undefined;
    try {
      const opened = await ImportInput.open(this.#options.path);
      input = opened;
      if (this.#options.isDryRun) return await this.#validate(opened);
      return await withClient(this.#session, async (db) => this.#write(opened, await this.#validate(opened), db));
    } catch (error) {
      throw this.#failure(error);
    } finally {
      this.#progress.end();
      await input?.close();
    }
  }

  /** Returns what an import without `ifAbsent` would do now. */
  async #validate(input: ImportInput): Promise<ImportCounts> {
    const { prefix, isDryRun, isPartial, tempDir } = this.#options;
    const filter = new RowFilter(prefix);
    let written = 0;
    this.#progress.update(() => `Validated ${filter.counts.rows} rows`);
    /** Printed once another error follows. The last one ends the command. */
    let latest: InputError | undefined;
    const printLatest = (): void => {
      this.#progress.end();
      if (latest !== undefined) writeError(describeFailure(this.#failure(latest)).line);
    };
    const onBadRow = (error: InputError, key: Buffer | undefined): void => {
      printLatest();
      if (key?.length) error.message += ` (key ${displayKey(key.subarray(0, KEY_BYTES_SHOWN))})`;
      latest = error;
    };
    try {
      for await (const rows of readRows(input.firstPass(isDryRun ? undefined : tempDir), systemClock.now(), {
        isPartial,
        onBadRow,
      }))
        written += filter.select(rows).length;
    } catch (error) {
      printLatest();
      throw error;
    }
    if (latest !== undefined) throw latest;
    if (filter.hasExpiry && !isDryRun) await refuseWrongClock(this.#session);
    return { ...filter.counts, written, existing: 0 };
  }

  async #write(input: ImportInput, planned: ImportCounts, target: PutTarget): Promise<ImportCounts> {
    const { prefix, ifAbsent, isPartial } = this.#options;
    const retryForMs = RETRY_FOR_TIMEOUTS * this.#session.timeoutMs;
    const writer = new RowWriter({ target, clock: systemClock, ifAbsent, retryForMs, signal: abortOnStopSignal() });
    const filter = new RowFilter(prefix);
    const written = (): string => `${writer.counts.written} of ${planned.written} rows`;
    this.#written = written;
    this.#progress.update(() => {
      const { existing } = writer.counts;
      const retry = writer.lastFailure === undefined ? '' : `; retrying after ${writer.lastFailure.code}`;
      return `Wrote ${written()}${existing > 0 ? `, skipped ${existing} existing` : ''}${retry}`;
    });
    for await (const rows of readRows(input.secondPass(), systemClock.now(), { isPartial }))
      await writer.write(filter.select(rows));
    await writer.finish();
    if (filter.counts.rows !== planned.rows) throw new InputError('the file changed during the import');
    return { ...filter.counts, ...writer.counts };
  }

  #failure(error: unknown): unknown {
    const { path } = this.#options;
    const source = error instanceof InputError ? `${path === '-' ? 'stdin' : path}: ` : '';
    const outcome =
      this.#written === undefined
        ? 'Nothing was written.'
        : `At least ${this.#written()} were written. It is safe to repeat the import.`;
    return withOutcome(error, outcome, source);
  }
}

export const runImport = async (options: ImportOptions, session: SessionOptions): Promise<void> => {
  const { rows, written, existing, expired, outsidePrefix } = await new Import(options, session).run();
  const { isDryRun } = options;
  const skipped = Object.entries({ existing, expired, 'outside the prefix': outsidePrefix })
    .filter(([, count]) => count > 0)
    .map(([why, count]) => `${count} ${why}`);
  const json = { rows, written, existing, expired, outsidePrefix, dryRun: isDryRun };
  await writeResult(session.output, {
    json,
    table: {
      ROWS: String(rows),
      [isDryRun ? 'TO WRITE' : 'WRITTEN']: String(written),
      EXISTING: String(existing),
      EXPIRED: String(expired),
      'OUTSIDE PREFIX': String(outsidePrefix),
    },
    plain:
      `${isDryRun ? 'The input is valid. Would import' : 'Imported'} ${written} of ${rows} ` +
      `${rows === 1 ? 'row' : 'rows'}${skipped.length > 0 ? ` (skipped: ${skipped.join(', ')})` : ''}.`,
  });
};
