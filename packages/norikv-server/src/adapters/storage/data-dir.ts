// Opens a node's data directory and maintains its identity file (layout: docs/formats/data-directory.md). All checks
// precede the first write, so a directory that is refused is left unchanged.

import { basename } from 'node:path';
import { baseFileSystem, type DirectoryLock, type FileSystem, IoError, parentOf, syncParents } from 'nori-io';
import { trimmed } from '../../config/text.js';
import { SHARD_COUNT } from '../../domain/cluster/groups.js';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';
import type { NodeStart } from '../../domain/cluster/incarnation.js';
import { dataCorrupt, StartupError } from '../../domain/startup-error.js';
import type { Identity, IdentityPhase, IdentityStore } from '../../ports/identity.js';
import { replaceFile } from './atomic-file.js';
import { releaseForStart } from './ballast.js';
import { KEY_ID, rekeySmallFiles, requireKeyIds, storeBytesByKey, withCurrentKey } from './data-keys.js';
import { storedWorkers, workerDir } from './worker-dirs.js';

/** The newest format this version writes and reads. A directory has it while it needs an encryption key. */
export const DATA_FORMAT = 3;
const DATA_FORMAT_WITHOUT_KEYS = 2;
/** The format for one group per shard, which releases without shared groups can read. */
const DATA_FORMAT_WITHOUT_GROUPS = 1;

/** Left behind if {@link replaceFile} is interrupted. */
const IDENTITY_TEMPORARY = `${IDENTITY_FILE}.tmp`;
/** The identity file while a restore writes the store. The restore renames it last. */
export const RESTORE_MARKER = `${IDENTITY_FILE}.restoring`;
export const LOCK_FILE = 'LOCK';
/** Outside the store, so that it needs no encryption key: an older release would not move it to a new one. */
export const SUCCESSORS_FILE = 'SUCCESSORS';
export const STORE_DIR = 'store-0';
/** Files that an interrupted first start may leave in a blank directory. */
const BLANK_NAMES = new Set([IDENTITY_TEMPORARY, LOCK_FILE]);
/** Files of operating systems and tools, which a blank directory may also contain. */
const HARMLESS = /^(\..*|lost\+found|thumbs\.db|desktop\.ini|\$recycle\.bin|system volume information|@eadir)$/i;
export const isForeignFile = (name: string): boolean => HARMLESS.test(name);
/** Values may be stored unencrypted, so other local users must not be able to read the files. */
export const OWNER_ONLY = 0o700;
/** Allows for 1,024 initial members with ids of 63 characters. */
const IDENTITY_BYTES_MAX = 128 * 1024;

/** The contents of the identity file. */
export interface DataIdentity extends Identity {
  readonly format: number;
  readonly nodeId: string;
  readonly shardCount: number;
  readonly createdAtMs: number;
  /** The node's latest start. Absent until the first start records it. */
  readonly start?: NodeStart;
  /** Stored gossip addresses of other members that this node does not contact (core/cluster/relocation.ts). */
  readonly ignoredAddresses?: readonly string[];
  /** The latest start derived its gossip address from `peer-advertise` (adapters/membership/gossip-address.ts). */
  readonly gossipsAtPeerHost?: boolean;
  /** An ID is durable here before the first file under its key, and leaves after the last. Absent if there are none. */
  readonly encryptionKeyIds?: readonly string[];
  /** The replica applies nothing until this attempt to split has ended (docs/rules.md, 23). */
  readonly sealedAttempt?: number | undefined;
  /** Absent until the cluster has had a user. */
  readonly usersChange?: UsersChange;
}

/** The latest revision of the users that the node has seen, and the cluster time at which it did. */
export interface UsersChange {
  readonly revision: number;
  readonly timeMs: number;
}

type IdentityChange = Identity & { readonly phase: IdentityPhase };

/** An opened data directory. */
export interface DataDir extends IdentityStore {
  /** Undefined while the directory is blank. */
  readonly identity: DataIdentity | undefined;
  /** Makes a new identity durable. */
  saveIdentity(change: IdentityChange): Promise<DataIdentity>;
  /** Makes this start durable. On a full disk the node keeps the previous start instead. */
  recordStart(start: NodeStart, gossipsAtPeerHost?: boolean): Promise<void>;
  /** Makes {@link DataIdentity.ignoredAddresses} durable, unless the disk is full. */
  ignoreAddresses(addresses: readonly string[]): Promise<void>;
  /** Makes {@link DataIdentity.encryptionKeyIds} durable, unless the disk is full. */
  keepKeys(ids: readonly string[]): Promise<void>;
  /** Makes {@link DataIdentity.usersChange} durable, unless the disk is full. */
  recordUsersChange(change: UsersChange): Promise<void>;
  /** Makes {@link DataIdentity.sealedAttempt} durable. @throws StartupError */
  saveSeal(attempt: number | undefined): Promise<void>;
  /** Durably records that the files have the layout of a split. @throws StartupError */
  saveSplit(groups: number): Promise<void>;
  readonly lock: DirectoryLock;
  /**
   * Resolves when the directory, or a subdirectory that the node writes to, is deleted or moved. Open files would keep
   * accepting writes that no restart could find.
   */
  readonly lost: Promise<StartupError>;
  /** Checks now whether the directory is {@link DataDir.lost}, and throws if so. */
  assertNotLost(): Promise<void>;
  /** Durably creates the directories of the node's store. */
  store(): Promise<StoreDirs>;
}

export interface StoreDirs {
  readonly raft: string;
  readonly tables: string;
  readonly meta: string;
  /** Snapshots that are being sent or received. Emptied at each start. */
  readonly snapshots: string;
  /** The file that reserves space for a full disk. */
  readonly ballast: string;
  /** The file that exists while the node is fenced for a recovery. */
  readonly fence: string;
  /** The file with the time of the last backup. */
  readonly lastBackup: string;
  /** The file with the verdicts of `norikv check`. */
  readonly lastCheck: string;
  /** The file that names the corrupt tables, while there are any. */
  readonly damagedTables: string;
  /** The file with the groups' times at some log positions. */
  readonly timeAnchors: string;
}

export interface DataDirOptions {
  /** With the node's encryption keys, if it has any. */
  readonly fs: FileSystem;
  readonly dir: string;
  readonly nodeId: string;
  readonly nowMs: number;
}

/**
 * Returns `dir`, or a sibling that holds the data and whose name differs only by leading or trailing white space or
 * quotes. Such a name comes from a setting that was taken verbatim from a file with Windows line endings. Its data
 * would seem lost once that file is fixed.
 */
export const findDataDir = async (fs: FileSystem, dir: string): Promise<string> => {
  const hasIdentity = async (path: string): Promise<boolean> =>
    (await fs.stat(`${path}/${IDENTITY_FILE}`).catch(() => undefined)) !== undefined;
  if (await hasIdentity(dir)) return dir;
  const parent = parentOf(dir);
  const own = basename(dir);
  for (const name of await fs.readdir(parent).catch(() => [])) {
    const path = `${parent === '/' ? '' : parent}/${name}`;
    if (name !== own && trimmed(name) === own && (await hasIdentity(path))) return path;
  }
  return dir;
};

const ballastOf = (dir: string): string => `${dir}/${STORE_DIR}/ballast`;

/** Repeats a step of the start for as long as the ballast can give a full disk more room. */
const withRoom = async <T>(fs: FileSystem, dir: string, step: () => Promise<T>): Promise<T> => {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      const isFull = error instanceof IoError && error.code === 'IO_NO_SPACE';
      if (!isFull || !(await releaseForStart(baseFileSystem(fs), ballastOf(dir)).catch(() => false))) throw error;
    }
  }
};

/** Opens and locks a node's data directory, and creates it if it is missing. @throws StartupError */
export const openDataDir = async (options: DataDirOptions): Promise<DataDir> => {
  const { fs, dir } = options;
  try {
    await inspectDataDir(options);
    // Files that were put back by hand may need a key that the identity file does not list.
    if (fs.encryption) {
      // An unreadable file is left to its reader, because a table can be repaired.
      const bytes = await storeBytesByKey(fs, `${dir}/${STORE_DIR}`).catch(() => ({}));
      requireKeyIds(fs, dir, Object.keys(bytes));
    }
    await fs.mkdir(dir, OWNER_ONLY);
    const lock = await withRoom(fs, dir, () => fs.lock(`${dir}/${LOCK_FILE}`));
    try {
      let identity = await inspectDataDir(options);
      await syncParents(fs, dir);
      if (fs.encryption && identity !== undefined) {
        identity = await withRoom(fs, dir, () => adoptCurrentKey(options, identity!));
      }
      // A seal, a change of the users and the survey of the keys may change the file at the same time.
      let lastChange: Promise<unknown> = Promise.resolve();
      const replace = (change: Partial<IdentityFields>): Promise<void> => {
        const changed = lastChange.then(async () => {
          identity = await write(options, { createdAtMs: options.nowMs, ...(identity as Identity), ...change });
        });
        lastChange = changed.catch(() => {});
        return changed;
      };
      const fail = (error: unknown): never => {
        throw asStartupError(dir, error);
      };
      const update = async (change: Partial<IdentityFields>): Promise<void> => {
        try {
          await replace(change);
        } catch (error) {
          if (!(error instanceof IoError && error.code === 'IO_NO_SPACE')) throw asStartupError(dir, error);
        }
      };
      return {
        get identity() {
          return identity;
        },
        saveIdentity: async (change) => {
          await replace(change).catch(fail);
          return identity!;
        },
        discardProposal: async () => {
          if (identity?.phase !== 'accepted') throw new Error('Only an accepted proposal can be discarded.');
          try {
            await fs.unlink(`${dir}/${IDENTITY_FILE}`);
            await fs.syncDir(dir);
          } catch (error) {
            throw asStartupError(dir, error);
          }
          identity = undefined;
        },
        recordStart: (start, gossipsAtPeerHost = false) => update({ start, gossipsAtPeerHost }),
        ignoreAddresses: (ignoredAddresses) => update({ ignoredAddresses }),
        keepKeys: (encryptionKeyIds) => update({ encryptionKeyIds }),
        recordUsersChange: (usersChange) => update({ usersChange }),
        saveSeal: (sealedAttempt) => replace({ sealedAttempt }).catch(fail),
        saveSplit: (groups) => replace({ groups, sealedAttempt: undefined }).catch(fail),
        lock,
        lost: new Promise((resolve) => lock.watch?.lost.then((error) => resolve(lostError(dir, error)))),
        assertNotLost: async () => {
          const error = await lock.watch?.check();
          if (error !== undefined) throw lostError(dir, error);
        },
        store: async () => {
          const dirs = await storeDirs(fs, dir);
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
    throw asStartupError(dir, error);
  }
};

/** Lists the key of new files durably, and only then moves the small files to it. */
const adoptCurrentKey = async (options: DataDirOptions, found: DataIdentity): Promise<DataIdentity> => {
  const { fs, dir } = options;
  const { encryptionKeyIds: listed = [] } = found;
  const identity = withCurrentKey(fs, listed) === listed ? found : await write(options, found);
  // A process that was killed may have renamed the identity file without syncing it.
  await fs.syncDir(dir);
  const { meta, fence, lastBackup, lastCheck, damagedTables, timeAnchors } = storePaths(dir);
  await rekeySmallFiles(fs, [meta, fence, lastBackup, lastCheck, damagedTables, timeAnchors]);
  return identity;
};

/** The keys that the directories of a node's further workers need, whether those run or not. */
export const workerKeyIds = async (fs: FileSystem, dir: string): Promise<string[]> => {
  const ids = new Set<string>();
  for (const worker of await storedWorkers(fs, dir)) {
    // A worker reports the damage of its own directory.
    const identity = await readIdentity(fs, workerDir(dir, worker)).catch(() => undefined);
    for (const id of identity?.encryptionKeyIds ?? []) ids.add(id);
  }
  return [...ids];
};

/** The identity in a directory of any node. Undefined if it has none. @throws StartupError */
export const readIdentity = async (fs: FileSystem, dir: string): Promise<DataIdentity | undefined> => {
  const path = `${dir}/${IDENTITY_FILE}`;
  try {
    if ((await fs.stat(dir))?.kind !== 'directory' || (await fs.stat(path)) === undefined) return undefined;
    return parse(dir, await readSmall(fs, path));
  } catch (error) {
    throw asStartupError(dir, error);
  }
};

/** Whether a directory with this entry can still be blank. */
export const isAllowedWhenBlank = (name: string): boolean =>
  BLANK_NAMES.has(name) || name.startsWith(`${LOCK_FILE}.`) || HARMLESS.test(name);

/** The directory's identity, or undefined if it is blank. Throws if this node must not use it. */
export const inspectDataDir = async (options: Omit<DataDirOptions, 'nowMs'>): Promise<DataIdentity | undefined> => {
  const { fs, dir, nodeId } = options;
  const stat = await fs.stat(dir);
  if (stat === undefined) return undefined;
  if (stat.kind !== 'directory') {
    throw new StartupError('DATA_DIR_FOREIGN', `${dir} is not a directory. Choose another --data-dir.`);
  }
  const names = await fs.readdir(dir);
  if (!names.includes(IDENTITY_FILE)) {
    if (names.includes(RESTORE_MARKER)) {
      throw new StartupError(
        'DATA_DIR_FOREIGN',
        `${dir} is incomplete, because a restore into it was interrupted or is still running. ` +
          'Run norikv restore again and let it finish, or use another --data-dir.',
      );
    }
    const foreign = names.find((name) => !isAllowedWhenBlank(name));
    if (foreign === undefined) return undefined;
    throw new StartupError(
      'DATA_DIR_FOREIGN',
      `${dir} contains files that are not NoriKV's (${foreign}). Set --data-dir to an empty directory.`,
    );
  }
  const identity = parse(dir, await readSmall(fs, `${dir}/${IDENTITY_FILE}`));
  if (identity.nodeId !== nodeId) {
    throw new StartupError(
      'DATA_DIR_OTHER_NODE',
      `${dir} belongs to node ${identity.nodeId}, not ${nodeId}. ` +
        `Start with --node-id ${identity.nodeId}, or use another --data-dir.`,
    );
  }
  const ofWorkers = names.some((name) => name.startsWith('worker-')) ? await workerKeyIds(fs, dir) : [];
  requireKeyIds(fs, dir, [...new Set([...(identity.encryptionKeyIds ?? []), ...ofWorkers])]);
  return identity;
};

const isTextList = (list: unknown): boolean => Array.isArray(list) && list.every((each) => typeof each === 'string');

const parse = (dir: string, text: string): DataIdentity => {
  let value: Partial<DataIdentity>;
  try {
    value = JSON.parse(text) as Partial<DataIdentity>;
  } catch (cause) {
    throw dataCorrupt(`${dir}/${IDENTITY_FILE} is damaged`, cause);
  }
  const { format, clusterId, nodeId, shardCount, phase, members, groups, start, ignoredAddresses } = value ?? {};
  if (typeof format === 'number' && format > DATA_FORMAT) {
    throw new StartupError(
      'DATA_DIR_NEWER_FORMAT',
      `${dir} has data format ${format}; this version reads up to ${DATA_FORMAT}. ` +
        'Start the version that wrote it, or a newer one.',
    );
  }
  const { memberNumber = 1, encryptionKeyIds = [], sealedAttempt = 0, usersChange } = value ?? {};
  const isKnown =
    format === DATA_FORMAT || format === DATA_FORMAT_WITHOUT_KEYS || format === DATA_FORMAT_WITHOUT_GROUPS;
  if (isKnown && typeof shardCount === 'number' && shardCount !== SHARD_COUNT) {
    throw new StartupError(
      'SHARD_COUNT_MISMATCH',
      `${dir} has ${shardCount} shards, but this version uses ${SHARD_COUNT}. ` +
        'Start the version that wrote it, or use another --data-dir.',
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
    isTextList(encryptionKeyIds) &&
    encryptionKeyIds.every((id) => KEY_ID.test(id)) &&
    format === formatOf(groups, encryptionKeyIds) &&
    (groups === undefined || (Number.isInteger(groups) && groups >= 1 && groups <= SHARD_COUNT)) &&
    Number.isSafeInteger(memberNumber) &&
    memberNumber > 0 &&
    Number.isSafeInteger(sealedAttempt) &&
    (usersChange === undefined || [usersChange?.revision, usersChange?.timeMs].every(Number.isFinite)) &&
    (start === undefined || (Number.isSafeInteger(start.number) && typeof start.id === 'string'));
  if (!valid) {
    throw dataCorrupt(`${dir}/${IDENTITY_FILE} is damaged`);
  }
  return value as DataIdentity;
};

const formatOf = (groups: number | undefined, keyIds: readonly string[]): number => {
  if (keyIds.length > 0) return DATA_FORMAT;
  return groups === undefined ? DATA_FORMAT_WITHOUT_GROUPS : DATA_FORMAT_WITHOUT_KEYS;
};

type IdentityFields = Identity &
  Pick<
    DataIdentity,
    | 'createdAtMs'
    | 'start'
    | 'ignoredAddresses'
    | 'gossipsAtPeerHost'
    | 'encryptionKeyIds'
    | 'sealedAttempt'
    | 'usersChange'
  >;

const write = async ({ fs, dir, nodeId }: DataDirOptions, fields: IdentityFields): Promise<DataIdentity> => {
  const identity = identityOf(nodeId, { ...fields, encryptionKeyIds: withCurrentKey(fs, fields.encryptionKeyIds) });
  await replaceFile(baseFileSystem(fs), `${dir}/${IDENTITY_FILE}`, [encodeIdentity(identity)]);
  return identity;
};

export const identityOf = (nodeId: string, fields: IdentityFields): DataIdentity => {
  const { clusterId, createdAtMs, phase, members, groups, memberNumber, start, ignoredAddresses = [] } = fields;
  const { encryptionKeyIds = [] } = fields;
  return {
    format: formatOf(groups, encryptionKeyIds),
    clusterId,
    nodeId,
    shardCount: SHARD_COUNT,
    createdAtMs,
    ...(phase === undefined ? {} : { phase }),
    ...(members === undefined ? {} : { members }),
    ...(groups === undefined ? {} : { groups }),
    ...(fields.hasDefaultGroup === true && groups === 1 && { hasDefaultGroup: true }),
    ...(memberNumber === undefined ? {} : { memberNumber }),
    ...(start === undefined ? {} : { start }),
    ...(ignoredAddresses.length === 0 ? {} : { ignoredAddresses }),
    ...(fields.gossipsAtPeerHost === true && { gossipsAtPeerHost: true }),
    ...(encryptionKeyIds.length > 0 && { encryptionKeyIds }),
    ...(fields.sealedAttempt !== undefined && { sealedAttempt: fields.sealedAttempt }),
    ...(fields.usersChange !== undefined && { usersChange: fields.usersChange }),
  };
};

export const encodeIdentity = (identity: DataIdentity): Uint8Array =>
  new TextEncoder().encode(`${JSON.stringify(identity)}\n`);

const storePaths = (dir: string): StoreDirs => {
  const store = `${dir}/${STORE_DIR}`;
  return {
    raft: `${store}/raft`,
    tables: `${store}/tables`,
    meta: `${store}/meta`,
    snapshots: `${store}/snapshots`,
    ballast: ballastOf(dir),
    fence: `${store}/fence`,
    lastBackup: `${store}/last-backup`,
    lastCheck: `${store}/last-check`,
    damagedTables: `${store}/damaged-tables`,
    timeAnchors: `${store}/time-anchors`,
  };
};

/** Durably creates the directories of a store. */
export const storeDirs = async (fs: FileSystem, dir: string): Promise<StoreDirs> => {
  const store = `${dir}/${STORE_DIR}`;
  const dirs = storePaths(dir);
  const oldLog = `${store}/log`;
  if ((await fs.readdir(oldLog).catch(() => [])).length > 0) {
    throw new StartupError(
      'DATA_CORRUPT',
      `${oldLog} holds the log of a development version without replication, which this version cannot read. ` +
        'Start the version that wrote it, or use another --data-dir.',
    );
  }
  // An existing data directory, such as a mount point, may be readable by everyone.
  await fs.mkdir(store, OWNER_ONLY);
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
  const advice = 'Restore it before restarting the node, or the node will start with an empty directory';
  return new StartupError('DATA_DIR_LOST', `${what}. ${advice}.`, { cause });
};

/** Converts a file system error into a {@link StartupError}. */
const asStartupError = (dir: string, error: unknown): unknown => {
  if (!(error instanceof IoError)) return error;
  if (error.code === 'IO_UNSUPPORTED')
    return new StartupError('DATA_DIR_NEWER_FORMAT', error.message, { cause: error });
  if (error.code === 'IO_LOCKED') {
    const message = `${error.message}. Stop that process, or use another --data-dir.`;
    return new StartupError('DATA_DIR_LOCKED', message, { cause: error });
  }
  return new StartupError('DATA_DIR_NOT_WRITABLE', `${dir} cannot be used: ${error.message}`, { cause: error });
};
