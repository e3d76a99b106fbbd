import type { DirectoryLock } from 'nori-io';
import { BlockCache } from 'nori-sstable';
import { Wal } from 'nori-wal';
import { codeOf, LsmError, missingTableError, toLsmError } from '../base/errors.js';
import { LOG_RECORD_BYTES_MAX } from '../base/limits.js';
import type { LsmOptions } from '../base/options.js';
import type { TaskExecutor } from '../base/task.js';
import { LsmMetrics } from '../context/metrics.js';
import { type ResolvedOptions, resolveOptions } from '../context/options.js';
import { Database } from '../db/database.js';
import { Engine } from '../db/engine.js';
import { inspectDirectory, LOG_DIR, manifestName } from '../manifest/directory.js';
import type { Manifest } from '../manifest/manifest.js';
import { VersionSet } from '../manifest/version-set.js';
import { NO_LOCK, openDirectory, removeOrphans } from './open-directory.js';
import { openReadOnlyView } from './read-only.js';
import { checkLogContinuity, checkManifestNotStale, LogReplay } from './replay.js';

/**
 * Opens a database and recovers it from a crash. See `Lsm.open`.
 *
 * 1. Validate the directory, take the lock and read the manifest (open-directory.ts).
 * 2. Open every table that the manifest lists (`VersionSet.open`). Large ones may defer their index and filter.
 * 3. Replay the WAL records above `flushedSeq` into memtables (replay.ts).
 * 4. Check that the WAL continues where the tables end, and that the manifest is not stale.
 * 5. Delete orphan tables, scan indexes and key directories. The other scan indexes are opened in the background.
 * 6. Enable flushes and compactions, and wait for small ones that the previous run left undone (db/catch-up.ts).
 *
 * Invariants:
 * - No table is written or deleted before step 4 has passed. If the manifest has lost records, an unlisted table may
 *   hold the only copy of its data, and `repair` needs it.
 * - The recovered state is a prefix of the writes, made of whole batches.
 * - New sequence numbers start above all that the manifest or the WAL records.
 *
 * A read-only open takes a different route: see read-only.ts.
 */
export const openDatabase = async (options: LsmOptions, workerExecutor: () => TaskExecutor): Promise<Database> => {
  const resolved = resolveOptions(options, workerExecutor);
  try {
    if (resolved.readOnly) return await openReadOnly(resolved, options.wal);
    const { manifest, lock } = await openDirectory(resolved);
    resolved.executor.acquire();
    try {
      return await recover(resolved, manifest, lock);
    } catch (error) {
      resolved.executor.release();
      await manifest.close();
      await lock.release();
      throw error;
    }
  } catch (thrown) {
    const error = toLsmError(thrown, `Cannot open ${resolved.dir}`);
    throw (await isReadable(error, resolved)) ? withAdvice(error) : error;
  }
};

/**
 * True if opening failed only for lack of write permission: the database is another user's, or on a read-only mount.
 */
const isReadable = async (error: LsmError, { fs, dir, readOnly }: ResolvedOptions): Promise<boolean> => {
  if (readOnly || codeOf(error.cause) !== 'IO_PERMISSION') return false;
  const seen = await inspectDirectory(fs, dir).catch(() => undefined);
  return seen?.kind === 'database';
};

const withAdvice = ({ code, message, file, offset, cause }: LsmError): LsmError =>
  new LsmError(code, `${message}. To read the database, open it with readOnly: true.`, {
    file,
    offset,
    cause,
  });

const openReadOnly = async (options: ResolvedOptions, wal: boolean | undefined): Promise<Database> => {
  const { engine, versions } = await openReadOnlyView(options, wal);
  options.executor.acquire();
  return new Database({ options, engine, versions, wal: undefined, lock: NO_LOCK });
};

const recover = async (options: ResolvedOptions, manifest: Manifest, lock: DirectoryLock): Promise<Database> => {
  const { fs, dir, clock, meter, blockCacheBytes, walSegmentBytesMax, openFiles } = options;
  const cache = new BlockCache({ bytesMax: blockCacheBytes, totalBytesMax: options.tableMemoryBytes });
  const onCorruptTable = (error: LsmError): void => {
    if (meter.wantsEvents) meter.event({ type: 'lsm.background_error', atMs: clock.now(), message: error.diagnosis });
  };
  let wal: Wal | undefined;
  let versions: VersionSet | undefined;
  let engine: Engine | undefined;
  try {
    versions = await VersionSet.open(manifest, {
      fs: openFiles.bounded(fs, missingTableError),
      dir,
      cache,
      meter,
      onCorruptTable,
      tolerateDamage: options.tolerateDamage,
      defersTables: options.defersTables,
    });
    engine = new Engine({ options, versions, cache, metrics: new LsmMetrics(meter) });
    if (options.wal) {
      const replay = new LogReplay(manifest.state, engine, clock);
      wal = await Wal.open({
        dir: `${dir}/${LOG_DIR}`,
        fs: openFiles.withEviction(fs),
        clock,
        meter,
        lock: false,
        segmentBytesMax: walSegmentBytesMax,
        recordBytesMax: LOG_RECORD_BYTES_MAX,
        onRecords: (records) => replay.take(records),
        onRecordsFrom: manifest.state.logPosition ?? 0,
      });
      await lock.watch?.add(`${dir}/${LOG_DIR}`);
      // Check before deleting orphans. If the manifest and the WAL do not match, an unlisted table may hold the gap.
      checkLogContinuity(wal.recovery, manifest.state, replay);
      checkManifestNotStale(replay, manifest.state, `${dir}/${manifestName(manifest.number)}`);
    }
    engine.replayed();
    const derived = await removeOrphans(options, manifest);
    if (fs.encryption && !versions.hasOldKeys) await manifest.restoreFormat();
    versions.keyFiles.add(derived.keyFiles);
    engine.keyDirectories.add(derived.keyDirectories);
    engine.keyFiles.begin();
    // Flushes start only now, so that a rejected WAL leaves the tables as they were.
    engine.flusher.begin(wal);
    engine.writeController.update();
    const database = new Database({ options, engine, versions, wal, lock });
    await database.startMaintenance();
    return database;
  } catch (error) {
    await engine?.stop();
    await wal?.close().catch(() => {});
    await versions?.close();
    throw error;
  }
};
