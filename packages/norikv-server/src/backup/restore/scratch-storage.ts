// A node's storage as a restore uses it: without a log, with little memory, and with unpaced background work.
import type { Clock, FileSystem } from 'nori-io';
import { inlineExecutor, type TaskExecutor } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import type { TableCompression } from '../../adapters/storage/table-compression.js';
import type { GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';

const MEMTABLE_BYTES = 8 * 1024 * 1024;
const BLOCK_CACHE_BYTES = 4 * 1024 * 1024;

/** The injected dependencies of a restore. */
export interface RestoreEnvironment {
  readonly fs: FileSystem;
  readonly clock: Clock;
  /** Default: this thread, which has no requests to serve. Worker threads would add a heap each. */
  readonly executor?: TaskExecutor | undefined;
  /** Of the tables that are written. Default: `none`. The tables of a backup stay compressed in any case. */
  readonly compression?: TableCompression | undefined;
  /** An abort rejects with the signal's reason, after the files are removed. */
  readonly signal?: AbortSignal | undefined;
}

export interface StorageDirs {
  readonly tables: string;
  /** For tables that are not ingested yet. On the same file system, so that ingesting only links them. */
  readonly incoming: string;
}

/**
 * Opens a storage whose flushes store no applied states: an interrupted restore is repeated, never resumed.
 * @param machines their times decide which keys have expired
 */
export const openScratchStorage = (
  { fs, clock, executor, compression }: RestoreEnvironment,
  dirs: StorageDirs,
  machines: ReadonlyMap<GroupId, GroupStateMachine>,
): Promise<LsmStorage> => {
  const groupTimeMs = (group: GroupId): number => machines.get(group)?.timeMs ?? 0;
  return LsmStorage.open(
    {
      dir: dirs.tables,
      snapshotsDir: dirs.incoming,
      fs,
      clock,
      meter: noopMeter,
      memtableBytes: MEMTABLE_BYTES,
      blockCacheBytes: BLOCK_CACHE_BYTES,
      compression,
      paceBackground: false,
      diskReads: 'sync',
      executor: executor ?? inlineExecutor(fs, { clock }),
    },
    {
      groupTimeMs,
      durableGroupTimesMs: () => Float64Array.from({ length: GROUP_COUNT_MAX }, (_, at) => groupTimeMs(asGroupId(at))),
      collectAppliedStates: () => [],
      onDurable: () => {},
    },
  );
};

/** Ingests tables, and removes their temporary names. */
export const moveTablesInto = async (storage: LsmStorage, fs: FileSystem, paths: readonly string[]): Promise<void> => {
  if (paths.length > 0) await storage.ingest(paths);
  for (const path of paths) await fs.unlink(path);
};
