import { asClause } from './punctuation.js';

/** Codes of {@link StartupError}. */
export type StartupErrorCode =
  | 'DATA_DIR_LOCKED'
  | 'DATA_DIR_NOT_WRITABLE'
  | 'DATA_DIR_FOREIGN'
  | 'DATA_DIR_NEWER_FORMAT'
  | 'DATA_DIR_OTHER_NODE'
  /** `openStore` was given the directory of a node that has peers. */
  | 'DATA_DIR_IN_CLUSTER'
  /** The directory was deleted, moved or replaced while the node ran. */
  | 'DATA_DIR_LOST'
  | 'DATA_CORRUPT'
  /** The directory needs an encryption key that the node was not given. */
  | 'KEY_MISSING'
  /** The node has no encryption key, and the members of the cluster that it would join all encrypt. */
  | 'KEY_REQUIRED'
  /** The program of `encryption-key-command` has failed, or printed no keys. */
  | 'KEY_COMMAND_FAILED'
  /** The directory and the nodes in `--join` belong to different clusters. */
  | 'CLUSTER_MISMATCH'
  | 'SHARD_COUNT_MISMATCH'
  | 'PROTOCOL_MISMATCH'
  /** Another running node has this id. */
  | 'NODE_ID_IN_USE'
  /** A member with this id has a different log, and this node cannot replace it. */
  | 'NODE_ID_KNOWN'
  /** Peers know later data of this node: the directory is an outdated copy, or an empty node has replaced it. */
  | 'DATA_OUTDATED'
  /** The node was removed from the cluster. */
  | 'NODE_REMOVED'
  /** The nodes in `--join` cannot bootstrap a cluster. */
  | 'BOOTSTRAP_REFUSED'
  | 'ADDRESS_IN_USE'
  | 'ADDRESS_UNUSABLE';

/** Why a node refuses to start, or must exit: a stable code, and one line for the operator. No data was changed. */
export class StartupError extends Error {
  override readonly name = 'StartupError';

  constructor(
    readonly code: StartupErrorCode,
    message: string,
    options: { readonly cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
  }
}

/** The `DATA_OUTDATED` error. @param evidence a clause that says how it was detected */
export const dataOutdated = (evidence: string): StartupError =>
  new StartupError(
    'DATA_OUTDATED',
    `${evidence}: the data directory is an older copy, or the disk has lost writes. ` +
      'Start the node with its current directory, ' +
      'or with an empty one to copy the data from the other nodes. ' +
      'Offline copies must be put back on all nodes at once.',
  );

export const namesTooLong = (cause?: unknown): StartupError =>
  new StartupError(
    'ADDRESS_UNUSABLE',
    'The names in --rpc-addr, --peer-addr, --http-addr and --zone are too long for gossip metadata, ' +
      'which is limited to 512 bytes in total. Use shorter ones.',
    { cause },
  );

/** The `DATA_CORRUPT` error for a file that the node cannot start without. @param what a clause that names the file */
export const dataCorrupt = (what: string, cause?: unknown): StartupError =>
  new StartupError(
    'DATA_CORRUPT',
    `${what}. In a cluster, move the data directory away and start the node again with the same --node-id: ` +
      'it copies the data from the other nodes. For a single node, restore a backup with `norikv restore`.',
    { cause },
  );

/**
 * Converts an error from opening the log or the tables into a {@link StartupError}. It omits a library's `remedy`:
 * putting back a copy of a file would make a replica forget what it has acknowledged. An error that says nothing
 * about the directory is returned as it is.
 */
export const asStartupError = (dataDir: string, error: unknown): unknown => {
  const code = (error as { readonly code?: unknown }).code;
  if (!(error instanceof Error) || error instanceof StartupError || typeof code !== 'string') return error;
  const { diagnosis = error.message } = error as { readonly diagnosis?: string };
  if (code.endsWith('KEY_MISSING')) return new StartupError('KEY_MISSING', error.message, { cause: error });
  // nori-raft reports a foreign file among its segments as an unsupported format too.
  const isForeign = (error.cause as { readonly code?: unknown } | undefined)?.code === 'WAL_NOT_A_LOG';
  if (code.includes('UNSUPPORTED_') && !isForeign) {
    return new StartupError('DATA_DIR_NEWER_FORMAT', diagnosis, { cause: error });
  }
  if (isForeign || /CORRUPT|MISSING|NOT_A_/.test(code)) return dataCorrupt(asClause(diagnosis), error);
  if (code === 'RAFT_WRONG_NODE') return new StartupError('DATA_DIR_OTHER_NODE', diagnosis, { cause: error });
  if (!isIoFailure(error)) return error;
  return new StartupError('DATA_DIR_NOT_WRITABLE', `${dataDir} cannot be used: ${diagnosis}`, { cause: error });
};

/** Whether the error or one of its causes comes from the file system. */
const isIoFailure = (error: unknown): boolean => {
  if (!(error instanceof Error)) return false;
  const { code } = error as { readonly code?: unknown };
  return /^IO_|_IO_FAILED$|_NO_SPACE$/.test(String(code)) || isIoFailure(error.cause);
};
