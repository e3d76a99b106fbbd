// Decides which groups get a new snapshot although their logs could continue, and explains snapshots to the operator.
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ArchivedGroup, Backup } from '../repository/backup.js';
import { PIECE_COST_BYTES } from '../repository/merge-plan.js';

/**
 * - `first`, `requested`, `recovery`: there is no previous backup; `--full`; the previous backup is not a cut.
 * - `key`: the previous backup has another encryption key, or none.
 * - `split`: the previous backup has the one group that the cluster has split since.
 * - `diverged`: the cluster's logs do not continue the previous backup.
 * - `compacted`: no replica's log reaches back to the previous backup.
 * - `log-size`, `log-pieces`: the archived log would make a restore slow.
 */
export type SnapshotReason =
  'first' | 'requested' | 'recovery' | 'key' | 'split' | 'diverged' | 'compacted' | 'log-size' | 'log-pieces';

/** This much log, over all groups, replays within seconds and never justifies a snapshot. */
const LOG_BYTES_MIN = 256 * 1024 * 1024;
/** Merges keep a log of small writes far below this. */
const PIECES_MIN = 4096;
/** Bounds the list of pieces, which commands keep in memory. It exceeds a week of cuts at the default interval. */
const PIECES_MAX = 65_536;

/**
 * The groups that get a snapshot whatever the replicas retain. `bytesMax` defers the least urgent of the snapshots that
 * only shorten a log, but never all of them.
 */
export const planSnapshots = (
  previous: Backup | undefined,
  groups: readonly GroupId[],
  {
    isFull,
    changesKey,
    bytesMax,
  }: { readonly isFull: boolean; readonly changesKey?: boolean; readonly bytesMax: number },
): Map<GroupId, SnapshotReason> => {
  if (changesKey) return new Map(groups.map((group) => [group, 'key']));
  if (previous === undefined || isFull || previous.kind === 'recovery') {
    const reason = previous === undefined ? 'first' : isFull ? 'requested' : 'recovery';
    return new Map(groups.map((group) => [group, reason]));
  }
  if (previous.groupCount !== groups.length) {
    return new Map(groups.map((group) => [group, previous.groupCount === 1 ? 'split' : 'diverged']));
  }
  const due = Array.from(previous.groups, ([group, archived]) => ({ group, ...excessOf(archived, groups.length) }))
    .filter(({ ratio }) => ratio > 1)
    .sort((a, b) => b.ratio - a.ratio);
  const planned = new Map<GroupId, SnapshotReason>();
  let bytes = 0;
  for (const { group, reason } of due) {
    bytes += previous.groups.get(group)!.snapshotBytes;
    if (bytes > bytesMax && planned.size > 0) break;
    planned.set(group, reason);
  }
  return planned;
};

/** More log than this after a backup would make the next one take snapshots. */
export const usefulLogBytes = ({ groups }: Backup): number => {
  let snapshotBytes = 0;
  let logBytes = 0;
  for (const group of groups.values()) {
    snapshotBytes += group.snapshotBytes;
    logBytes += group.logBytes;
  }
  return Math.max(snapshotBytes, LOG_BYTES_MIN) - logBytes;
};

/** The limit that an archived log is closest to. Above a ratio of 1, it has exceeded it. */
const excessOf = (
  { snapshotBytes, logBytes, logPieces }: ArchivedGroup,
  groupCount: number,
): { readonly reason: SnapshotReason; readonly ratio: number } => {
  const size = logBytes / Math.max(snapshotBytes, LOG_BYTES_MIN / groupCount);
  const pieces = logPieces / Math.min(PIECES_MAX, Math.max(PIECES_MIN, snapshotBytes / PIECE_COST_BYTES));
  return size >= pieces ? { reason: 'log-size', ratio: size } : { reason: 'log-pieces', ratio: pieces };
};

const SLOW_RESTORE = 'their archived logs had grown long enough to slow a restore';

const EXPLANATIONS: Readonly<Record<SnapshotReason, string>> = {
  first: 'the repository has no whole backup to continue',
  requested: '--full was given',
  recovery: 'the previous backup is a recovery, which no log continues',
  key: 'the encryption key has changed',
  split: 'the cluster has been split since the previous backup',
  diverged: "the cluster's history differs from the previous backup, as after a rollback to copied data directories",
  compacted:
    'the nodes no longer retain the log since the previous backup; ' +
    'to stay incremental, raise history-mb, back up more often, or use --follow',
  'log-size': SLOW_RESTORE,
  'log-pieces': SLOW_RESTORE,
};

/** One sentence per cause, of which a backup has at most two. */
export const explainSnapshots = (snapshots: ReadonlyMap<GroupId, SnapshotReason>, groupCount: number): string[] => {
  const counts = new Map<string, number>();
  for (const reason of snapshots.values())
    counts.set(EXPLANATIONS[reason], (counts.get(EXPLANATIONS[reason]) ?? 0) + 1);
  return Array.from(counts, ([explanation, count]) => {
    const groups = count === groupCount ? 'all' : `${count} of ${groupCount}`;
    return `Took snapshots of ${groups} Raft groups: ${explanation}.`;
  });
};
