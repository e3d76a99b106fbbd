// The backups of one cluster as a log: a period in it, and the replays that cover that period.
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Backup, BackupReader, BackupSummary } from '../repository/backup.js';
import { allGroups } from '../restore/archived-groups.js';

/** Consecutive backups of one cluster, at least one, and no recovery. */
export interface Archive {
  readonly backups: readonly BackupSummary[];
  read(id: string): Promise<BackupReader>;
}

/** The cut of a backup, or a millisecond that belongs to the period. */
export type Bound = Backup | number;

export interface Period {
  readonly since: Bound;
  readonly until: Bound;
}

/** Where something lies relative to the period. Only a gap can lie `across` one of its ends. */
export const PHASES = ['before', 'within', 'after', 'across'] as const;
export type Phase = (typeof PHASES)[number];

export const timeOf = (bound: Bound): number => (typeof bound === 'number' ? bound : bound.timeMs);

/** The last index of a group of `layout` that a cut includes. Only a split changes the number of groups. */
export const indexAt = (cut: Backup, layout: Backup, group: GroupId): number => {
  if (cut.groupCount === layout.groupCount) return cut.groups.get(group)!.position.index;
  return cut.groupCount < layout.groupCount ? 0 : Number.POSITIVE_INFINITY;
};

export const phaseOf = (
  { since, until }: Period,
  layout: Backup,
  group: GroupId,
  index: number,
  timeMs: number,
): Phase => {
  if (typeof since === 'number' ? timeMs < since : index <= indexAt(since, layout, group)) return 'before';
  return (typeof until === 'number' ? timeMs > until : index > indexAt(until, layout, group)) ? 'after' : 'within';
};

/** The groups for which a backup is the last that builds on their snapshot, and so has the longest log after it. */
export interface Segment {
  readonly backup: Backup;
  readonly groups: readonly GroupId[];
  /** The backup that has their next snapshots. */
  readonly nextId: string | undefined;
}

const withNewSnapshots = (earlier: Backup, later: Backup): GroupId[] =>
  allGroups(earlier.groupCount).filter((group) => {
    if (earlier.groupCount !== later.groupCount) return true;
    const a = earlier.groups.get(group)!;
    const b = later.groups.get(group)!;
    const { term, index } = a.snapshotPosition;
    return (
      term !== b.snapshotPosition.term || index !== b.snapshotPosition.index || a.position.index > b.position.index
    );
  });

/** Oldest first. It bisects, because a week of continuous backups has 60,000 manifests. */
export const findSegments = async ({ backups, read }: Archive): Promise<Segment[]> => {
  const segments: Segment[] = [];
  const load = async (at: number): Promise<Backup> => (await read(backups[at]!.id)).backup;
  const bisect = async (from: number, first: Backup, to: number, last: Backup): Promise<void> => {
    const groups = withNewSnapshots(first, last);
    if (groups.length === 0) return;
    if (to === from + 1) {
      segments.push({ backup: first, groups, nextId: last.id });
      return;
    }
    const at = (from + to) >> 1;
    const middle = await load(at);
    await bisect(from, first, at, middle);
    await bisect(at, middle, to, last);
  };
  const latest = await load(backups.length - 1);
  await bisect(0, await load(0), backups.length - 1, latest);
  return [...segments, { backup: latest, groups: allGroups(latest.groupCount), nextId: undefined }];
};
