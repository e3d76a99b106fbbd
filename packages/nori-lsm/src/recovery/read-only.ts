// Opens a read-only view: the state of the database at one moment during the call. It takes no lock, changes nothing
// and works while another process writes.
//
// Each attempt reads CURRENT and the manifest, opens the tables, replays the WAL and checks that they fit together. If
// a file has disappeared or the parts do not fit, it retries a limited number of times.
//
// The manifest is read at time A and the WAL at a later time B. The tables of A plus the WAL of B equal the state at B:
//
// - Tables are immutable, their numbers are never reused, and they are durable before the manifest lists them.
//   Compaction does not change their logical contents. A table that is deleted before it is opened fails the attempt.
//   One that is open stays readable. Beyond `maxOpenFiles` some have no descriptor, and reads fail if the writer
//   deletes those.
// - `flushedSeq` separates the WAL records that the tables of A already contain.
// - Everything else is in the WAL of B, unless a flush after A truncated it. The WAL then starts after the
//   `logPosition` of A, which `checkLogContinuity` detects.
// - Ingested tables bypass the WAL. So does a write with durability `none` whose append failed after it became visible;
//   it is flushed before anything else is logged. Both leave a gap in the WAL's sequence numbers, as failed writes do.
//   The manifest is therefore read again after B. If it does not reach the gap, the gap is from failed writes. If it
//   does, the view may lack data, and the attempt is retried.
// - A keyspace created after A uses no sequence number, but the WAL of B may hold writes to it. The second read of the
//   manifest detects this too.
// - CURRENT is replaced by a rename, after its manifest is durable. A half-written edit is a torn tail, and A is then
//   the moment before it. An edit that appears torn in mid-file because of concurrent appends, or a manifest that is
//   deleted between the two reads, fails the attempt.
// - `readLog` of nori-wal returns the WAL as of one moment.
//
// An error caused by the writer differs on the next attempt. The same error twice in a row is real corruption.

import { BlockCache } from 'nori-sstable';
import { readLog } from 'nori-wal';
import { codeOf, LsmError, type LsmErrorCode, toLsmError } from '../base/errors.js';
import { LOG_RECORD_BYTES_MAX } from '../base/limits.js';
import { LsmMetrics } from '../context/metrics.js';
import type { ResolvedOptions } from '../context/options.js';
import { Engine } from '../db/engine.js';
import { inspectDirectory, LOG_DIR, manifestName } from '../manifest/directory.js';
import { requireDatabaseKeys } from '../manifest/directory-keys.js';
import { Manifest } from '../manifest/manifest.js';
import { VersionSet } from '../manifest/version-set.js';
import { PreopenedTables } from './preopened-tables.js';
import { checkLogContinuity, checkManifestNotStale, LogReplay } from './replay.js';

const ATTEMPTS_MAX = 10;

/** Errors that a concurrent writer can cause temporarily. */
const RETRYABLE: readonly LsmErrorCode[] = [
  'LSM_CHANGED',
  'LSM_CORRUPT_MANIFEST',
  'LSM_CORRUPT_LOG',
  'LSM_MISSING_TABLE',
  'LSM_NOT_A_DATABASE',
];

/** A point-in-time view of a database. */
export interface View {
  readonly versions: VersionSet;
  readonly engine: Engine;
}

/**
 * Runs attempts until one yields a consistent view.
 * @param wal the WAL mode that the caller expects; undefined accepts either
 * @throws LsmError `LSM_NOT_FOUND`, `LSM_CHANGED`, or another error of `Lsm.open`
 */
export const openReadOnlyView = async (options: ResolvedOptions, wal: boolean | undefined): Promise<View> => {
  const opening = new ViewOpener(options, wal);
  let before = '';
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        return await opening.attempt();
      } catch (thrown) {
        const error = asRetryable(thrown, options.dir);
        if (error === undefined) throw thrown;
        const what = `${error.code} ${error.message}`;
        if (error.code !== 'LSM_CHANGED' && what === before) throw error;
        if (attempt === ATTEMPTS_MAX) throw changing(options.dir, error);
        before = what;
        await new Promise<void>((resolve) => options.clock.nextTurn(resolve));
      }
    }
  } finally {
    await opening.end();
  }
};

/** Returns the error if a concurrent writer may have caused it. */
const asRetryable = (thrown: unknown, dir: string): LsmError | undefined => {
  const error = toLsmError(thrown, `Cannot open ${dir}`);
  const isGone = codeOf(thrown) === 'IO_NOT_FOUND' || codeOf(error.cause) === 'IO_NOT_FOUND';
  return isGone || RETRYABLE.includes(error.code) ? error : undefined;
};

/** The error for a table that the writer deleted after its descriptor was evicted. */
const removedSince = (file: string, cause: unknown): LsmError => {
  const what =
    `The writer deleted ${file} after this read-only view was opened. Reopen the ` +
    'view. A larger maxOpenFiles keeps more tables readable.';
  return new LsmError('LSM_CHANGED', what, { file, cause });
};

const changing = (dir: string, cause: LsmError): LsmError =>
  new LsmError('LSM_CHANGED', `The writer changed ${dir} during each of ${ATTEMPTS_MAX} attempts to open it. Retry.`, {
    cause,
  });

/** Keeps the manifest and the open table files between attempts. */
class ViewOpener {
  readonly #options: ResolvedOptions;
  readonly #wal: boolean | undefined;
  readonly #preopened: PreopenedTables;
  #manifest: Manifest | undefined;

  constructor(options: ResolvedOptions, wal: boolean | undefined) {
    this.#options = options;
    this.#wal = wal;
    this.#preopened = new PreopenedTables(options.openFiles.bounded(options.fs, removedSince), options.dir);
  }

  async attempt(): Promise<View> {
    const { dir, clock, meter, blockCacheBytes } = this.#options;
    const manifest = await this.#readManifest();
    const { ownLog, levels } = manifest.state;
    if (this.#wal !== undefined && this.#wal !== ownLog) {
      const what = `${dir} was created with wal: ${ownLog}; open it with wal: ${ownLog}.`;
      throw new LsmError('LSM_INVALID_OPTIONS', what);
    }
    await this.#preopened.open(levels.flatMap((tables) => [...tables.keys()]));
    const cache = new BlockCache({ bytesMax: blockCacheBytes, totalBytesMax: this.#options.tableMemoryBytes });
    const onCorruptTable = (error: LsmError): void => {
      if (meter.wantsEvents) meter.event({ type: 'lsm.background_error', atMs: clock.now(), message: error.message });
    };
    const { fs } = this.#preopened;
    const { defersTables } = this.#options;
    const versions = await VersionSet.open(manifest, {
      fs,
      dir,
      cache,
      meter,
      onCorruptTable,
      readOnly: true,
      defersTables,
    });
    const engine = new Engine({ options: this.#options, versions, cache, metrics: new LsmMetrics(meter) });
    try {
      if (ownLog) await this.#replayLog(manifest, engine);
      engine.replayed();
      return { versions, engine };
    } catch (error) {
      await engine.stop();
      await versions.close();
      throw error;
    }
  }

  /** Closes the files that the view did not take. */
  end(): Promise<void> {
    return this.#preopened.close();
  }

  async #readManifest(): Promise<Manifest> {
    const { fs, dir } = this.#options;
    const known = this.#manifest;
    this.#manifest = undefined;
    this.#manifest = await Manifest.read(fs, dir, await this.#currentManifest(), known);
    return this.#manifest;
  }

  async #currentManifest(): Promise<number> {
    const { fs, dir } = this.#options;
    const state = await inspectDirectory(fs, dir);
    // With keys, opening a file reports a missing one.
    if (state.kind === 'database' && state.isEncrypted && !fs.encryption) await requireDatabaseKeys(fs, dir);
    if (state.kind === 'database') return state.manifest;
    throw new LsmError('LSM_NOT_FOUND', `A database does not exist in ${dir}, and readOnly does not create one.`);
  }

  /** Replays the unflushed WAL records into memtables. */
  async #replayLog({ state }: Manifest, engine: Engine): Promise<void> {
    const { fs, dir, clock } = this.#options;
    const replay = new LogReplay(state, engine, clock);
    const log = await readLog({
      dir: `${dir}/${LOG_DIR}`,
      fs,
      recordBytesMax: LOG_RECORD_BYTES_MAX,
      from: state.logPosition ?? 0,
      onRecords: (records) => replay.take(records),
    });
    checkLogContinuity(log, state, replay);
    const newer = await Manifest.read(fs, dir, await this.#currentManifest());
    const isKnown = newer.state.lastKeyspace === state.lastKeyspace;
    if (isKnown) checkManifestNotStale(replay, state, `${dir}/${manifestName(newer.number)}`);
    const { firstMissing = Number.POSITIVE_INFINITY } = replay;
    if (isKnown && Math.max(newer.state.flushedSeq, newer.state.usedSeq) < firstMissing) return;
    throw new LsmError('LSM_CHANGED', `The writer flushed ${dir} while it was being opened. Retry.`);
  }
}
