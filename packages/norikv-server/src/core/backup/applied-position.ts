// Where a snapshot of a local replica would be, for the backups and repairs that copy it.
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { LogPosition } from '../../ports/backup.js';
import type { GroupControl } from '../../ports/group-control.js';
import type { Store } from '../store/store.js';

export type AppliedPosition = LogPosition & { readonly config: GroupConfig };

interface Replicas {
  readonly store: Store;
  readonly log: { control(group: GroupId): GroupControl | undefined };
}

/** Undefined: no replica is running, or it waits for a snapshot because it is new or emptied. */
export const appliedPosition = ({ store, log }: Replicas, group: GroupId): AppliedPosition | undefined => {
  const control = log.control(group);
  if (control === undefined || store.storage.snapshots.emptied.has(group)) return undefined;
  // An initial replica that has applied nothing is empty at the entry that starts every group's log.
  const { term, index, config = control.config } = store.position(group) ?? { term: 1, index: 1 };
  return config.voters.length === 0 ? undefined : { term, index, config };
};
