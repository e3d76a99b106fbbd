// The meta group's record of the split of the only data group. core/split/split-coordinator.ts has the overview.
//
//   stopped --begin--> copying --commit--> done
//      ^                | |  ^
//      +----------------+ +--+ abort: the next attempt
//   cancel, or the last abort
//
// Seals are not recorded here: the phase is `copying` until the commit. A commit and an abort of one attempt may race.
// The first in the log changes `attempt`, so the second is refused. A change of the group's replicas also begins a new
// attempt (`MetaState.apply`), so a commit always concerns the replicas that were sealed.
import type { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { asGroupId, type GroupId } from './groups.js';
import { MEMBERS_MAX } from './hosts.js';
import { readBoundary, type SplitBoundary, writeBoundary } from './split-boundary.js';

/** The data group of a cluster that has only one. */
export const ONLY_GROUP: GroupId = asGroupId(1);

/** More groups than a cluster can have members would not help. */
export const SPLIT_GROUPS_MAX: number = MEMBERS_MAX;

/** Each failed attempt pauses the cluster for seconds, so a split gives up after this many. */
export const ATTEMPTS_MAX = 8;

/** The indexes of this array are stored, so only append. */
const PHASES = ['copying', 'stopped', 'done'] as const;

export interface SplitState {
  /** `stopped`: no split has begun, or the last was cancelled or has given up. One may begin. */
  readonly phase: (typeof PHASES)[number];
  /** The number of new groups. */
  readonly groupCount: number;
  /**
   * The revision of this record: the index of the meta group's entry that last changed it. While copying, it identifies
   * the current attempt.
   */
  readonly attempt: number;
  /** A cancel resets it, so a stopped split with failed attempts has given up. */
  readonly failedAttempts: number;
  /** Why the last attempt ended. Empty if none has. */
  readonly reason: string;
  /** An operator has cancelled a split, now or earlier, so the cluster never begins one by itself. */
  readonly wasCancelled: boolean;
  /** Once it is done: a node's replicas of the new groups have the ID of its old one, plus this. */
  readonly replicaIdOffset: number;
  /** Once it is done: where watches continue. Without it, none does. */
  readonly boundary?: SplitBoundary;
}

export const NO_SPLIT: SplitState = {
  phase: 'stopped',
  groupCount: 0,
  attempt: 0,
  failedAttempts: 0,
  reason: '',
  wasCancelled: false,
  replicaIdOffset: 0,
};

/**
 * Each command but the cancel names the revision that its proposer saw, so that a delayed duplicate changes nothing. A
 * delayed cancel can stop a later split, which is safe.
 */
export type SplitCommand =
  /** Starts the copy. `attempt` is that of the stopped split before, or 0. */
  | { readonly type: 'begin-split'; readonly attempt: number; readonly groupCount: number }
  /** Ends an attempt, which unseals the replicas. Unless that is final, the next attempt uses the same copies. */
  | { readonly type: 'abort-split'; readonly attempt: number; readonly reason: string; readonly isFinal: boolean }
  /** The commit point. Every replica must have reported the same position in this attempt. */
  | { readonly type: 'commit-split'; readonly attempt: number; readonly boundary?: SplitBoundary | undefined }
  /** An operator stops the split, whatever its attempt, and turns the automatic one off. */
  | { readonly type: 'cancel-split' };

/** The record after a command at `index`, or the reason to refuse it. Returns `split` itself if nothing changes. */
export const splitAfter = (split: SplitState, command: SplitCommand, index: number): SplitState | string => {
  if (split.phase === 'done') return `The cluster has been split into ${split.groupCount} Raft groups.`;
  if (command.type === 'cancel-split') {
    if (split.phase === 'stopped' && split.wasCancelled && split.failedAttempts === 0) return split;
    return {
      ...split,
      phase: 'stopped',
      attempt: index,
      failedAttempts: 0,
      reason: 'It was cancelled.',
      wasCancelled: true,
    };
  }
  if (command.type === 'begin-split') return begin(split, command, index);
  if (split.phase !== 'copying' || split.attempt !== command.attempt) return 'That attempt to split has ended.';
  if (command.type === 'commit-split') return { ...split, phase: 'done', attempt: index, reason: '' };
  const failedAttempts = split.failedAttempts + 1;
  const phase = command.isFinal || failedAttempts >= ATTEMPTS_MAX ? 'stopped' : 'copying';
  return { ...split, phase, attempt: index, failedAttempts, reason: command.reason };
};

const begin = (
  split: SplitState,
  { attempt, groupCount }: SplitCommand & { readonly type: 'begin-split' },
  index: number,
): SplitState | string => {
  if (groupCount < 2 || groupCount > SPLIT_GROUPS_MAX) return `A split makes 2 to ${SPLIT_GROUPS_MAX} Raft groups.`;
  if (split.phase === 'copying') {
    return split.groupCount === groupCount ? split : `A split into ${split.groupCount} Raft groups is in progress.`;
  }
  if (split.attempt !== attempt) return 'Another split has begun or ended meanwhile.';
  return { ...NO_SPLIT, phase: 'copying', groupCount, attempt: index, wasCancelled: split.wasCancelled };
};

export const writeSplit = (split: SplitState, to: ByteWriter): void => {
  to.u8(PHASES.indexOf(split.phase));
  for (const number of [split.groupCount, split.attempt, split.failedAttempts, split.replicaIdOffset])
    to.varint(number);
  to.u8(Number(split.wasCancelled));
  writeText(split.reason, to);
  writeBoundary(split.boundary, to);
};

/** @throws RangeError if the bytes are malformed */
export const readSplit = (from: ByteReader): SplitState => {
  const phase = PHASES[from.u8()];
  if (phase === undefined) throw new RangeError('a split has an unknown phase');
  return {
    phase,
    groupCount: from.varint(),
    attempt: from.varint(),
    failedAttempts: from.varint(),
    replicaIdOffset: from.varint(),
    wasCancelled: from.u8() === 1,
    reason: readText(from),
    ...readBoundary(from),
  };
};
