/** Stable codes of {@link RaftError}. */
export type RaftErrorCode =
  /** This replica is not the leader. `leader` names the leader, if known. */
  | 'RAFT_NOT_LEADER'
  /** The proposal was not appended. Retry later. */
  | 'RAFT_PROPOSAL_DROPPED'
  /** A leadership transfer is in progress. Retry at the new leader. */
  | 'RAFT_TRANSFER_IN_PROGRESS'
  /** An earlier configuration change, or this leader's first entry, may not be applied yet. */
  | 'RAFT_CONF_CHANGE_PENDING'
  /** The configuration change is invalid, for example because it removes all voters. */
  | 'RAFT_CONF_CHANGE_INVALID'
  /** An entry exceeds `entryBytesMax`. */
  | 'RAFT_ENTRY_TOO_LARGE'
  /** An option is missing or out of range. */
  | 'RAFT_INVALID_OPTION'
  /** The stored state is inconsistent. */
  | 'RAFT_CORRUPT_STATE'
  /** A frame from a peer is malformed or exceeds the limits. */
  | 'RAFT_BAD_FRAME'
  /** A transport cannot listen on its address. */
  | 'RAFT_LISTEN_FAILED'
  /** The node is overloaded or its disk is stalled. The request was not applied. Retry later. */
  | 'RAFT_BUSY'
  /** Another leader's entry replaced the proposal, which will never be applied. Propose it again. */
  | 'RAFT_PROPOSAL_LOST'
  /** The proposal was appended, but waiting for it ended. It may have been applied, or may be applied later. */
  | 'RAFT_OUTCOME_UNKNOWN'
  /** A proposal timed out before it was appended, or a read timed out. */
  | 'RAFT_TIMEOUT'
  /** This group failed on this node; see `cause`. Other groups are unaffected. */
  | 'RAFT_GROUP_FAILED'
  /** The replica is paused or halted. The request was not applied. Retry at another replica, or later. */
  | 'RAFT_APPLY_SUSPENDED'
  /** The log lacks entries that this replica has acknowledged. */
  | 'RAFT_ENTRIES_LOST'
  /** The replica has lost its log, or its member list was edited. The message says what to do. */
  | 'RAFT_REPLICA_REFUSED'
  /** The caller violated an API contract. */
  | 'RAFT_MISUSE'
  /**
   * The disk is full, or no file can be opened. Neither this write nor those queued after it were stored. Later writes
   * may succeed.
   */
  | 'RAFT_NO_SPACE'
  /** A write or sync of the log failed permanently. The state on disk is unknown until the log is reopened. */
  | 'RAFT_STORAGE_FAILED'
  /** A running process, possibly this one, has the log open. */
  | 'RAFT_STORAGE_LOCKED'
  /** The log is encrypted with a key that was not given. The message names its ID. */
  | 'RAFT_KEY_MISSING'
  /** The log was written by a newer version, or is not a nori-raft log. */
  | 'RAFT_UNSUPPORTED_FORMAT'
  /** The log belongs to another node or another cluster. */
  | 'RAFT_WRONG_NODE'
  /** This node has no replica of the group. */
  | 'RAFT_UNKNOWN_GROUP'
  /** This node already has a replica of the group. */
  | 'RAFT_GROUP_EXISTS'
  /** A replica with this ID or a higher one was removed from this node. */
  | 'RAFT_REPLICA_REMOVED'
  /** A command would not survive its encoding. It was not proposed. */
  | 'RAFT_INVALID_COMMAND'
  /** The state machine of a `RaftNode` rejected the command by throwing `CommandRejected`. */
  | 'RAFT_COMMAND_REJECTED'
  /** A majority of the members contradicts this `RaftNode`, which serves no reads or results. Use another member. */
  | 'RAFT_OUTVOTED'
  /** Used after `close`. */
  | 'RAFT_CLOSED';

/** What went wrong and what to do, as whole sentences. The message is one followed by the other. */
export type ErrorText = Pick<RaftError, 'diagnosis' | 'remedy'>;

/** A correct program meets these once per request, and capturing a stack costs more than a proposal. */
const EXPECTED: ReadonlySet<RaftErrorCode> = new Set([
  'RAFT_NOT_LEADER',
  'RAFT_PROPOSAL_DROPPED',
  'RAFT_TRANSFER_IN_PROGRESS',
  'RAFT_CONF_CHANGE_PENDING',
  'RAFT_BUSY',
  'RAFT_PROPOSAL_LOST',
  'RAFT_OUTCOME_UNKNOWN',
  'RAFT_TIMEOUT',
  'RAFT_APPLY_SUSPENDED',
  'RAFT_NO_SPACE',
  'RAFT_OUTVOTED',
]);

/**
 * The error class of this package. Match on `code`, not on the message. The errors of overload and failover, such as
 * `RAFT_BUSY` and `RAFT_NOT_LEADER`, have no stack trace.
 */
export class RaftError extends Error {
  override readonly name = 'RaftError';
  readonly code: RaftErrorCode;
  /** For `RAFT_NOT_LEADER`, the leader's replica ID or 0; for `RAFT_TRANSFER_IN_PROGRESS`, the target's. */
  readonly leader: number;
  /** The message without `remedy`. */
  declare readonly diagnosis: string;
  /** What the message advises for corrupt state or a refused replica. Undefined for other errors. */
  declare readonly remedy: string | undefined;

  constructor(code: RaftErrorCode, text: string | ErrorText, leader = 0, cause?: unknown) {
    const { diagnosis, remedy } = typeof text === 'object' ? text : { diagnosis: text, remedy: undefined };
    const { stackTraceLimit } = Error;
    // An assignment would throw under `--frozen-intrinsics`.
    if (EXPECTED.has(code)) Reflect.set(Error, 'stackTraceLimit', 0);
    super(remedy === undefined ? diagnosis : `${diagnosis} ${remedy}`, cause === undefined ? undefined : { cause });
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    // Not enumerable, like `message`, so that loggers do not repeat the text.
    Object.defineProperties(this, { diagnosis: { value: diagnosis }, remedy: { value: remedy } });
    this.code = code;
    this.leader = leader;
  }
}

/** A `RAFT_CORRUPT_STATE` error. */
export function corruptState(diagnosis: string, remedy?: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_CORRUPT_STATE', { diagnosis, remedy }, 0, cause);
}

/** The usual remedy for corrupt state. */
export const REPLACE_REPLICA = 'Replace this replica with a new one.';
