// A node's data directory (docs/formats/data-directory.md): who owns it, and in which format it is.
//
//   DIR/NORIKV          identity, JSON: { format, clusterId, nodeId, shardCount, createdAtMs, phase, members, groups,
//                       start, ignoredAddresses }; missing until the node has accepted a proposal or joined a cluster
//   DIR/LOCK, LOCK.*    held while a node runs (nori-io)
//   DIR/store-0/raft    the replicated log of store 0
//   DIR/store-0/snapshots  copies of shards on their way to or from other nodes
//   DIR/store-0/tables  its tables
//   DIR/store-0/meta    what the cluster has agreed on, as this node has applied it
//
// Looking comes before touching: a directory that is refused is left as it was.
import { type DirectoryLock, type FileSystem, IoError, parentOf, syncParents } from 'nori-io';
import { trimmed } from '../../config/text.js';
import { SHARD_COUNT } from '../../domain/cluster/groups.js';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';
import type { NodeStart } from '../../domain/cluster/incarnation.js';
import { StartupError } from '../../domain/startup-error.js';
import type { Identity, IdentityPhase, IdentityStore } from '../../ports/identity.js';

/** The newest format this version writes and reads. */
export const DATA_FORMAT = 2;
/** Of clusters in which each shard has a group of its own: versions that know no other can read them. */
const DATA_FORMAT_WITHOUT_GROUPS = 1;

const IDENTITY_TEMPORARY = 'NORIKV.tmp';
const LOCK_FILE = 'LOCK';
/** What may stand in a directory that is still blank: left by a first start that was cut short, … */
const BLANK_NAMES = new Set([IDENTITY_TEMPORARY, LOCK_FILE]);
/** … by systems, and by tools whose files begin with a dot. */
const HARMLESS = /^(\..*|lost\+found|thumbs\.db|desktop\.ini|\$recycle\.bin|system volume information|@eadir)$/i;
/** Values lie in the files as they are: whoever may not ask the node shall not read them there. */
const OWNER_ONLY = 0o700;
/** A cluster may have been formed by 1,024 nodes, with names of 63 characters. */
const IDENTITY_BYTES_MAX = 128 * 1024;

/** Who a data directory belongs to. */
export interface DataIdentity extends Identity {
  readonly format: number;
  readonly nodeId: string;
  readonly shardCount: number;
  readonly createdAtMs: number;
  /** The last start of the node; missing until the first one has got so far. */
  readonly start?: NodeStart;
  /** Stored gossip addresses of other members that this node does not contact (core/cluster/relocation.ts). */
  readonly ignoredAddresses?: readonly string[];
}

type IdentityChange = Identity & { readonly phase: IdentityPhase };

/** An opened data directory. */
export interface DataDir extends IdentityStore {
  /** Undefined while the directory is blank. */
  readonly identity: DataIdentity | undefined;
  /** Makes a new identity durable. */
  saveIdentity(change: IdentityChange): Promise<DataIdentity>;
  /** Makes the number of this start durable. On a full disk it has that of the last one. */
  countStart(start: NodeStart): Promise<void>;
  /** Makes {@link DataIdentity.ignoredAddresses} durable, unless the disk is full. */
  ignoreAddresses(addresses: readonly string[]): Promise<void>;
  readonly lock: DirectoryLock;
  /**
   * Resolves when the directory, or a part of it that the node writes to, is no longer in its place. Open files go on taking writes then,
   * and nobody finds these again.
   */
  readonly lost: Promise<StartupError>;
  /** Looks at once whether it is {@link DataDir.lost}. */
  assertThere(): Promise<void>;
  /** Directories of a store, created and durable. */
  store(number: number): Promise<StoreDirs>;
}

/** Directories of a store. */
export interface StoreDirs {
  readonly raft: string;
  readonly tables: string;
  readonly meta: string;
  /** Copies of groups on their way; emptied at each start. */
  readonly snapshots: string;
  /** Space put aside for the moment when the disk is full. */
  readonly ballast: string;
}

/** What {@link openDataDir} needs. */
export interface DataDirOptions {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly nodeId: string;
  readonly nowMs: number;
}

/**
 * Where the data of a directory are: in it, or in one beside it whose name differs by white space or quotes at its ends. These come from
 * settings that were taken as they stood in a file with Windows line ends, and would seem lost once that file is mended.
 */
export const findDataDir = async (fs: FileSystem, dir: string): Promise<string> => {
  const isOurs = async (path: string): Promise<boolean> =>
    (await fs.stat(`${path}/${IDENTITY_FILE}`).catch(() => undefined)) !== undefined;
  if (await isOurs(dir)) return dir;
  const parent = parentOf(dir);
  const own = dir.replace(/\/+$/, '').split('/').at(-1)!;
  for (const name of await fs.readdir(parent).catch(() => [])) {
    const path = `${parent === '/' ? '' : parent}/${name}`;
    if (name !== own && trimmed(name) === own && (await isOurs(path))) return path;
  }
  return dir;
};

/**
 * Opens a node's data directory, or makes one of a directory that is missing or blank.
 * @throws StartupError saying which rule it breaks and what to do
 */
export const openDataDir = async (options: DataDirOptions): Promise<DataDir> => {
  const { fs, dir } = options;
  try {
    await look(options);
    await fs.mkdir(dir, OWNER_ONLY);
    const lock = await fs.lock(`${dir}/${LOCK_FILE}`);
    try {
      let identity = await look(options);
      await syncParents(fs, dir);
      const update = async (change: Pick<DataIdentity, 'start' | 'ignoredAddresses'>): Promise<void> => {
        try {
          identity = await write(options, { ...identity!, ...change });
        } catch (error) {
          if (!(error instanceof IoError && error.code === 'IO_NO_SPACE')) throw explain(dir, error);
        }
      };
      return {
        get identity() {
          return identity;
        },
        saveIdentity: async (change) => {
          try {
            identity = await write(options, { createdAtMs: options.nowMs, ...identity, ...change });
          } catch (error) {
            throw explain(dir, error);
          }
          return identity;
        },
        countStart: (start) => update({ start }),
        ignoreAddresses: (ignoredAddresses) => update({ ignoredAddresses }),
        lock,
        lost: new Promise((resolve) => lock.watch?.lost.then((error) => resolve(lostError(dir, error)))),
        assertThere: async () => {
          const error = await lock.watch?.check();
          if (error !== undefined) throw lostError(dir, error);
        },
        store: async (number) => {
          const dirs = await storeDirs(fs, dir, number);
          await lock.watch?.add(dirs.raft);
          await lock.watch?.add(dirs.tables);
          return dirs;
        },
      };
    } catch (error) {
      await lock.release();
      throw error;
    }
  } catch (error) {
    throw explain(dir, error);
  }
};

/** The identity of the directory if it has one; undefined if it is blank; throws if it is not for this node. */
const look = async (options: DataDirOptions): Promise<DataIdentity | undefined> => {
  const { fs, dir, nodeId } = options;
  const stat = await fs.stat(dir);
  if (stat === undefined) return undefined;
  if (stat.kind !== 'directory') {
    throw new StartupError('DATA_DIR_FOREIGN', `${dir} is not a directory; name another with --data-dir.`);
  }
  const names = await fs.readdir(dir);
  if (!names.includes(IDENTITY_FILE)) {
    const foreign = names.find(
      (name) => !BLANK_NAMES.has(name) && !name.startsWith(`${LOCK_FILE}.`) && !HARMLESS.test(name),
    );
    if (foreign === undefined) return undefined;
    throw new StartupError(
      'DATA_DIR_FOREIGN',
      `${dir} holds files that are not NoriKV's (${foreign}); name an empty directory with --data-dir.`,
    );
  }
  const identity = parse(dir, await readSmall(fs, `${dir}/${IDENTITY_FILE}`));
  if (identity.nodeId !== nodeId) {
    throw new StartupError(
      'DATA_DIR_OTHER_NODE',
      `${dir} belongs to node ${identity.nodeId}, not ${nodeId}; start with --node-id ${identity.nodeId} or name another directory.`,
    );
  }
  return identity;
};

const isTextList = (list: unknown): boolean => Array.isArray(list) && list.every((each) => typeof each === 'string');

const parse = (dir: string, text: string): DataIdentity => {
  let value: Partial<DataIdentity>;
  try {
    value = JSON.parse(text) as Partial<DataIdentity>;
  } catch (cause) {
    throw new StartupError('DATA_CORRUPT', `${dir}/${IDENTITY_FILE} is damaged; restore it from a backup.`, { cause });
  }
  const { format, clusterId, nodeId, shardCount, phase, members, groups, start, ignoredAddresses } = value ?? {};
  if (typeof format === 'number' && format > DATA_FORMAT) {
    throw new StartupError(
      'DATA_DIR_NEWER_FORMAT',
      `${dir} has data format ${format}; this version reads up to ${DATA_FORMAT}. Start the version that wrote it, or a newer one.`,
    );
  }
  const isKnown = format === DATA_FORMAT || format === DATA_FORMAT_WITHOUT_GROUPS;
  if (isKnown && typeof shardCount === 'number' && shardCount !== SHARD_COUNT) {
    throw new StartupError(
      'SHARD_COUNT_MISMATCH',
      `${dir} has data of ${shardCount} shards, this version has ${SHARD_COUNT}; start the version that wrote it, or name another directory with --data-dir.`,
    );
  }
  const valid =
    isKnown &&
    typeof nodeId === 'string' &&
    typeof clusterId === 'string' &&
    /^[0-9a-f]{32}$/.test(clusterId) &&
    shardCount === SHARD_COUNT &&
    (phase === undefined || ['accepted', 'formed', 'joining'].includes(phase)) &&
    [members, ignoredAddresses].every((list) => list === undefined || isTextList(list)) &&
    (groups === undefined) === (format === DATA_FORMAT_WITHOUT_GROUPS) &&
    (groups === undefined || (Number.isInteger(groups) && groups >= 1 && groups <= SHARD_COUNT)) &&
    (start === undefined || (Number.isSafeInteger(start.number) && typeof start.id === 'string'));
  if (!valid) {
    throw new StartupError('DATA_CORRUPT', `${dir}/${IDENTITY_FILE} is damaged; restore it from a backup.`);
  }
  return value as DataIdentity;
};

const write = async (
  { fs, dir, nodeId }: DataDirOptions,
  change: Identity & Pick<DataIdentity, 'createdAtMs' | 'start' | 'ignoredAddresses'>,
): Promise<DataIdentity> => {
  const { clusterId, createdAtMs, phase, members, groups, start, ignoredAddresses = [] } = change;
  const identity: DataIdentity = {
    format: groups === undefined ? DATA_FORMAT_WITHOUT_GROUPS : DATA_FORMAT,
    clusterId,
    nodeId,
    shardCount: SHARD_COUNT,
    createdAtMs,
    ...(phase === undefined ? {} : { phase }),
    ...(members === undefined ? {} : { members }),
    ...(groups === undefined ? {} : { groups }),
    ...(start === undefined ? {} : { start }),
    ...(ignoredAddresses.length === 0 ? {} : { ignoredAddresses }),
  };
  const temporary = `${dir}/${IDENTITY_TEMPORARY}`;
  if ((await fs.stat(temporary)) !== undefined) await fs.unlink(temporary);
  const file = await fs.open(temporary, 'create');
  try {
    await file.write([new TextEncoder().encode(`${JSON.stringify(identity)}\n`)], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
  await fs.rename(temporary, `${dir}/${IDENTITY_FILE}`);
  await fs.syncDir(dir);
  return identity;
};

const storeDirs = async (fs: FileSystem, dir: string, number: number) => {
  const store = `${dir}/store-${number}`;
  const dirs = {
    raft: `${store}/raft`,
    tables: `${store}/tables`,
    meta: `${store}/meta`,
    snapshots: `${store}/snapshots`,
    ballast: `${store}/ballast`,
  };
  const oldLog = `${store}/log`;
  if ((await fs.readdir(oldLog).catch(() => [])).length > 0) {
    throw new StartupError(
      'DATA_CORRUPT',
      `${oldLog} holds writes of a development version that did not replicate, which this version cannot read: start the version that wrote them, or name another directory with --data-dir.`,
    );
  }
  await fs.mkdir(dirs.raft);
  await fs.mkdir(dirs.tables);
  await fs.syncDir(store);
  await fs.syncDir(dir);
  return dirs;
};

const readSmall = async (fs: FileSystem, path: string): Promise<string> => {
  const file = await fs.open(path, 'read');
  try {
    const bytes = new Uint8Array(Math.min(file.sizeSync(), IDENTITY_BYTES_MAX));
    const length = await file.read(bytes, 0);
    return new TextDecoder().decode(bytes.subarray(0, length));
  } finally {
    await file.close();
  }
};

const lostError = (dir: string, cause: IoError): StartupError => {
  const what = `The data directory ${dir} is gone: ${cause.message}`;
  const advice = 'Put it back in its place before the node starts again: else it starts with an empty one';
  return new StartupError('DATA_DIR_LOST', `${what}. ${advice}.`, { cause });
};

/** Turns errors of the file system into what an operator needs to know. */
const explain = (dir: string, error: unknown): unknown => {
  if (!(error instanceof IoError)) return error;
  if (error.code === 'IO_LOCKED') {
    const message = `${error.message}; stop that one, or name another directory with --data-dir.`;
    return new StartupError('DATA_DIR_LOCKED', message, { cause: error });
  }
  return new StartupError('DATA_DIR_NOT_WRITABLE', `${dir} cannot be used: ${error.message}`, { cause: error });
};
