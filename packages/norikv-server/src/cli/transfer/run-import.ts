import { type Clock, systemClock } from 'nori-io';
import type { ImportRow } from '../../backup/transfer/import-row.js';
import { InputError } from '../../backup/transfer/input-error.js';
import { readRows } from '../../backup/transfer/read-rows.js';
import { type PutTarget, RowWriter } from '../../backup/transfer/row-writer.js';
import { displayKey } from '../../domain/display-text.js';
import { ProgressLine } from '../backup/progress.js';
import { readClusterTime } from '../cluster-time.js';
import { CommandFailure, describeFailure } from '../failure.js';
import { writeError, writeResult } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { ImportInput } from './import-input.js';
import { withOutcome } from './outcome.js';

/** Transient errors end an import when no write has succeeded for so many times `--timeout-ms`. */
const RETRY_FOR_TIMEOUTS = 6;

const KEY_BYTES_SHOWN = 100;
const BAD_ROWS_SHOWN = 20;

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
  readonly #prefix: string;
  readonly #prefixBytes: Buffer;
  readonly #clock: () => Promise<Clock>;

  /** @param clock is asked only if a row with the prefix has an expiry */
  constructor(prefix: string, clock: () => Promise<Clock>) {
    this.#clock = clock;
    this.#prefix = prefix;
    this.#prefixBytes = Buffer.from(prefix);
  }

  async select(rows: readonly ImportRow[]): Promise<ImportRow[]> {
    const { counts } = this;
    const inside = rows.filter(({ key }) => this.#hasPrefix(key));
    const nowMs = inside.some(({ expiresAtMs }) => expiresAtMs !== 0) ? (await this.#clock()).now() : 0;
    const live = inside.filter(({ expiresAtMs }) => expiresAtMs === 0 || expiresAtMs > nowMs);
    counts.rows += rows.length;
    counts.outsidePrefix += rows.length - inside.length;
    counts.expired += inside.length - live.length;
    return live;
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
 * 2. Validate every row. A dry run ends here, and does not connect.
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
  #clusterClock: Promise<Clock> | undefined;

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

  /** The clock by which rows have expired. */
  readonly #clock = async (): Promise<Clock> => {
    if (this.#options.isDryRun) return systemClock;
    this.#clusterClock ??= readClusterTime(this.#session).then(({ clock, expiryRefusal }) =>
      expiryRefusal === undefined ? clock : Promise.reject(expiryRefusal),
    );
    return this.#clusterClock;
  };

  /** Returns what an import without `ifAbsent` would do now. */
  async #validate(input: ImportInput): Promise<ImportCounts> {
    const { prefix, isDryRun, isPartial, tempDir } = this.#options;
    const filter = new RowFilter(prefix, this.#clock);
    let written = 0;
    this.#progress.update(() => `Validated ${filter.counts.rows} rows`);
    /** Printed once another error follows. The last one ends the command. */
    let latest: InputError | undefined;
    const printLatest = (): void => {
      this.#progress.end();
      if (latest !== undefined) writeError(describeFailure(this.#failure(latest)).line);
    };
    let badRows = 0;
    const onBadRow = (error: InputError, key: Buffer | undefined): void => {
      if (++badRows > BAD_ROWS_SHOWN) return;
      printLatest();
      if (key?.length) error.message += ` (key ${displayKey(key.subarray(0, KEY_BYTES_SHOWN))})`;
      latest = error;
    };
    const countUnshown = (): void => {
      if (badRows <= BAD_ROWS_SHOWN) return;
      printLatest();
      latest = new InputError(`${badRows} rows are invalid, of which the first ${BAD_ROWS_SHOWN} are shown`);
    };
    try {
      for await (const rows of readRows(input.firstPass(isDryRun ? undefined : tempDir), { isPartial, onBadRow }))
        written += (await filter.select(rows)).length;
    } catch (error) {
      countUnshown();
      printLatest();
      throw error;
    }
    countUnshown();
    if (latest !== undefined) throw latest;
    return { ...filter.counts, written, existing: 0 };
  }

  async #write(input: ImportInput, planned: ImportCounts, target: PutTarget): Promise<ImportCounts> {
    const { prefix, ifAbsent, isPartial } = this.#options;
    const retryForMs = RETRY_FOR_TIMEOUTS * this.#session.timeoutMs;
    const writer = new RowWriter({ target, clock: systemClock, ifAbsent, retryForMs, signal: abortOnStopSignal() });
    const filter = new RowFilter(prefix, this.#clock);
    const written = (): string => `${writer.counts.written} of ${planned.written} rows`;
    this.#written = written;
    this.#progress.update(() => {
      const { existing } = writer.counts;
      const retry = writer.lastFailure === undefined ? '' : `; retrying after ${writer.lastFailure.code}`;
      return `Wrote ${written()}${existing > 0 ? `, skipped ${existing} existing` : ''}${retry}`;
    });
    for await (const rows of readRows(input.secondPass(), { isPartial })) await writer.write(await filter.select(rows));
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
