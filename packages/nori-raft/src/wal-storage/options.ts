// Options of WalStorage, their defaults and their validation.

import { type Clock, type EncryptionKeys, type FileSystem, selectFileSystem, systemClock } from 'nori-io';
import { type Meter, noopMeter } from 'nori-observe';
import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import type { NodeId } from '../multi/ports.js';

const NAMES = (
  'dir nodeId clusterId random fs encryptionKeys clock meter segmentBytesMax durability pinnedBytesMax ' +
  'keptBytesMax historyBytes lock onProgress'
).split(' ');

const MIB = 1024 * 1024;

/** Options of `WalStorage.open`. */
export interface WalStorageOptions {
  /** A directory used only for this log. Created if missing. */
  readonly dir: string;
  /** The node that owns the log. Opening another node's log fails. */
  readonly nodeId: NodeId;
  /** The cluster ID, once known. A log without one adopts it; opening another cluster's log fails. */
  readonly clusterId?: string;
  /** Source of randomness in [0, 1), for the incarnation of a new log. */
  readonly random: () => number;
  /** Default: the real file system. */
  readonly fs?: FileSystem;
  /**
   * Encrypts the files. The first key encrypts and all decrypt, and files of other keys are rewritten. With
   * `'plaintext'` first, they are decrypted. Default: no encryption.
   */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /** Receives nori-wal's metrics and events. Default: none. */
  readonly meter?: Meter;
  /** Size at which a new segment starts. Default 128 MiB, at least 4 KiB. */
  readonly segmentBytesMax?: number;
  /**
   * - `sync` (default): a write starts at once, and resolves after fdatasync.
   * - `batch`: like `sync`, but an idle log waits for the end of the event loop iteration, so that more writes share
   *   one fdatasync. In both modes, writes that arrive during one are batched into the next.
   * - `os`: a write resolves once the operating system has it, without fdatasync. A power loss can then lose
   *   acknowledged entries and votes, which voids Raft's guarantees. Use it only for data that may be lost.
   */
  readonly durability?: 'sync' | 'batch' | 'os';
  /**
   * How many bytes of log a rarely written group may pin before its entries are rewritten at the end of the log.
   * Default: two segments.
   */
  readonly pinnedBytesMax?: number;
  /**
   * How long the log may grow, in bytes, for replicas that lag or are down, for pins and for the history. Beyond this,
   * or beyond a quarter of the disk space available to the log, entries that only they need are dropped, oldest first.
   * Only the disk space limits the entries of reserved pins, and those that a replica needs after its snapshot.
   * Default 4 GiB.
   */
  readonly keptBytesMax?: number;
  /**
   * The entries in this many of the log's newest bytes stay readable after they are compacted, also across restarts.
   * The history is shorter if its entries average less than 512 bytes, and `keptBytesMax` comes first. Default 0.
   */
  readonly historyBytes?: number;
  /** Whether to lock the directory with a `LOCK` file. Default true; pass false if the caller holds its own lock. */
  readonly lock?: boolean;
  /** Called at least once per MiB while the log is opened. If it throws, the open fails and has changed nothing. */
  readonly onProgress?: ((readBytes: number) => void) | undefined;
}

/** Options with every default filled in. */
export type ResolvedWalOptions = Readonly<Required<Omit<WalStorageOptions, 'encryptionKeys' | 'onProgress'>>>;

/** @throws RaftError `RAFT_INVALID_OPTION` */
export function resolveWalOptions(options: WalStorageOptions): ResolvedWalOptions {
  checkOptions('WalStorage.open', options, NAMES);
  const segmentBytesMax = options.segmentBytesMax ?? 128 * MIB;
  const resolved: ResolvedWalOptions = {
    dir: options.dir,
    nodeId: options.nodeId,
    clusterId: options.clusterId ?? '',
    random: options.random,
    fs: fileSystemOf(options),
    clock: options.clock ?? systemClock,
    meter: options.meter ?? noopMeter,
    segmentBytesMax,
    durability: options.durability ?? 'sync',
    pinnedBytesMax: options.pinnedBytesMax ?? 2 * segmentBytesMax,
    keptBytesMax: options.keptBytesMax ?? 4096 * MIB,
    historyBytes: options.historyBytes ?? 0,
    lock: options.lock ?? true,
  };
  const { nodeId, clusterId, random, durability, pinnedBytesMax, keptBytesMax, historyBytes } = resolved;
  if (typeof resolved.dir !== 'string' || resolved.dir === '') refuse('dir must be the path of a directory');
  if (typeof nodeId !== 'string' || nodeId === '') refuse('nodeId must be a non-empty string');
  if (typeof clusterId !== 'string') refuse('clusterId must be a string');
  if (typeof random !== 'function') refuse('random must be a function that returns a number in [0, 1)');
  if (!['sync', 'batch', 'os'].includes(durability)) refuse('durability must be "sync", "batch" or "os"');
  if (!(pinnedBytesMax >= 0)) refuse(`pinnedBytesMax must be at least 0, not ${pinnedBytesMax}`);
  if (!(keptBytesMax >= 0)) refuse(`keptBytesMax must be at least 0, not ${keptBytesMax}`);
  if (!(historyBytes >= 0)) refuse(`historyBytes must be at least 0, not ${historyBytes}`);
  return Object.freeze(resolved);
}

function fileSystemOf(options: WalStorageOptions): FileSystem {
  try {
    return selectFileSystem(options);
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function refuse(what: string): never {
  throw new RaftError('RAFT_INVALID_OPTION', `Cannot open the Raft log: ${what}.`);
}
