// Finds in a log entry, without applying it, the keys that applications may have deleted while they were absent. A
// watch lacks those deletes.
import { decodeEntry } from '../../core/state-machine/decoded-entry.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { absoluteExpiryOf } from '../../domain/kv/txn.js';
import type { EntryRun } from '../repository/backup.js';
import { isUndo, markOf } from './undo-mark.js';

export function* deletesIn(
  group: GroupId,
  { term, index, data }: EntryRun['entries'][number],
  prefix: Uint8Array,
): Generator<Uint8Array, void> {
  if (data.length === 0) return;
  for (const command of decodeEntry({ group, term, index }, data).commands) {
    if (isUndo(markOf(command))) continue;
    for (const write of command.txn?.writes ?? command.operations.filter(({ ifVersion }) => !ifVersion)) {
      const { key } = write;
      // A put whose absolute expiry has passed is a delete.
      const mayDelete = write.kind === 'delete' || absoluteExpiryOf(write) !== undefined;
      if (mayDelete && Buffer.compare(key.subarray(0, prefix.length), prefix) === 0) yield key;
    }
  }
}
