// Opens a node's store with its settings, and closes it.
import { tableCompressionOf } from '../adapters/storage/table-compression.js';
import { isSmallBudget } from '../config/memory-budget.js';
import { asStartupError } from '../domain/startup-error.js';
import type { ClusterRuntime } from './cluster.js';
import type { NodeDependencies, NodeWithFiles } from './node-context.js';
import { hasShortReplay, type OpenedStore, openStore } from './store.js';
import type { Served } from './subsystems.js';

/** Each node shrinks its memtables by a random share up to this, so that nodes do not flush and compact in step. */
const MEMTABLE_SPREAD = 0.25;

/**
 * The time from the start of a shutdown to the end of its flush. Containers are killed after 10 s, and closing files
 * and exiting take a second or two on a busy machine.
 */
const STOP_MS = 7_000;
/** The least time that is left for the flush after the drain. */
const FLUSH_MS = 2_000;
const MIB = 1024 * 1024;

/** Compressed tables grow as they are rewritten. That comes as a surprise to someone who has only turned on encryption. */
const warnOfGrowth = async ({ fs, logger }: NodeWithFiles, dir: string, growthBytes: number): Promise<void> => {
  if (growthBytes === 0) return;
  const freeBytes = await fs.freeBytes(dir).catch(() => Number.POSITIVE_INFINITY);
  const growthMiB = Math.ceil(growthBytes / MIB);
  const freeMiB = Math.floor(freeBytes / MIB);
  logger[growthBytes > freeBytes / 2 ? 'warn' : 'info'](
    { growthMiB, freeMiB },
    `Compression is off, so the compressed tables grow by ${growthMiB} MiB as they are rewritten. ` +
      `The disk has ${freeMiB} MiB free. To keep them compressed, set compression to lz4`,
  );
};

/** Logs what the replay found. @throws StartupError */
export const openNodeStore = async (
  node: NodeWithFiles,
  cluster: ClusterRuntime,
  given: NodeDependencies,
): Promise<Served<OpenedStore>> => {
  const { config, dataDir, clock, logger, health } = node;
  const { nodeId, memtableBytes, blockCacheBytes, logSegmentBytes, ballastBytes, fsync, pinnedAllowanceBytes } = config;
  const { startsOften = false } = node.host;
  health.watchMemoryBudget();
  const dirs = await dataDir.store();
  node.subsystems.add({ close: { monitors: () => health.replay.close() } });
  health.replay.start(given.onProgress);
  const settings = {
    nodeId,
    clusterId: cluster.clusterId,
    raftDir: dirs.raft,
    tablesDir: dirs.tables,
    snapshotsDir: dirs.snapshots,
    memtableBytes: Math.floor((memtableBytes * (1 - MEMTABLE_SPREAD * node.random())) / 4096) * 4096,
    blockCacheBytes,
    tableMemoryBytes: pinnedAllowanceBytes === undefined ? undefined : blockCacheBytes + pinnedAllowanceBytes,
    pageCacheBytes: config.pageCacheBytes,
    compression: tableCompressionOf(config.compression, node.fs),
    logSegmentBytes,
    historyBytes: config.historyBytes,
    snapshotBytesPerSecond: config.snapshotBytesPerSecond,
    snapshotRateShare: () => node.rateShares.use('snapshot'),
    anchorsPath: dirs.timeAnchors,
    ballastPath: dirs.ballast,
    ballastBytes,
    fsync,
    pacingFloorPercent: config.pacingFloorPercent,
    hasGroupPerShard: dataDir.identity?.groups === undefined,
    hasOneGroup: dataDir.identity?.groups === 1,
    isSealed: dataDir.identity?.sealedAttempt !== undefined,
  };
  const environment = {
    ...node,
    executor: given.executor,
    startsOften,
    signal: given.signal,
    replayMonitor: health.replay,
    tableReads: {
      readThreads: !isSmallBudget(config.memoryBudgetBytes ?? Number.POSITIVE_INFINITY),
      ...node.host.tableLimits,
      ...given.tableReads,
    },
  };
  const opened = await openStore(settings, environment, cluster.storeDependencies()).catch((error: unknown) => {
    given.signal?.throwIfAborted();
    throw asStartupError(config.dataDir, error);
  });
  node.parts.opened = opened;
  const { store, log, history } = opened;
  const { groups, entriesReplayed, cut } = opened.report;
  if (cut !== undefined) {
    logger.warn(
      { ...cut },
      'The log ended in a torn record, as after a power loss. ' +
        `Truncated ${cut.bytes} bytes from ${cut.file} at offset ${cut.offset}. No acknowledged write was lost`,
    );
  }
  const { compression } = settings;
  logger.info({ groups, entriesReplayed, shards: health.activeShards(), compression }, 'Opened the store');
  if (compression === 'none') await warnOfGrowth(node, dirs.tables, store.storage.stats().savedBytes ?? 0);
  cluster.fence.attach({
    refuseWrites: (error) => store.refuseWrites(error),
    whenAppended: () => history.whenAppended(Array.from(log.localReplicas(), ({ group }) => group)),
  });
  const transferLeaderships = async (): Promise<void> => {
    const transfers = await log.transferLeaderships();
    if (transfers.handedOver > 0) logger.info({ ...transfers }, 'Transferred leadership to other nodes');
  };
  const flushAndClose = async (sinceMs: number): Promise<void> => {
    const untilMs = sinceMs + Math.max(STOP_MS, config.drainTimeoutMs + FLUSH_MS);
    const flush = !(startsOften && hasShortReplay(store));
    const err = await store.close({ flush, timeoutMs: Math.max(0, untilMs - clock.monotonic()) });
    if (err !== undefined) logger.warn({ err }, 'Memtables were not flushed. The next start replays the log');
  };
  return {
    part: opened,
    close: {
      leaderships: ({ isGraceful }) => (isGraceful ? transferLeaderships() : undefined),
      store: ({ isGraceful, sinceMs }) => (isGraceful ? flushAndClose(sinceMs) : store.close({ flush: false })),
    },
  };
};
