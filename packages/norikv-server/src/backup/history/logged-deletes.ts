// Finds applications' deletes in a log entry without applying it. A watch lacks those of absent keys.
import { decodeEntry } from '../../core/state-machine/decoded-entry.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { EntryRun } from '../repository/backup.js';
import type { ReportedChange } from './request-writes.js';
import { isUndo, markOf } from './undo-mark.js';

export interface LoggedDelete extends ReportedChange {
  /** Whether the request has no condition that could reject it. */
  readonly isCertain: boolean;
}

export function* deletesIn(
  group: GroupId,
  entry: EntryRun['entries'][number],
  prefix: Uint8Array,
): Generator<LoggedDelete, void> {
  if (entry.data.length === 0) return;
  const version = { term: entry.term, index: entry.index };
  for (const command of decodeEntry({ group, ...version }, entry.data).commands) {
    if (isUndo(markOf(command))) continue;
    const { operations, txn } = command;
    const isCertain = txn === undefined && operations.every(({ ifAbsent, ifVersion }) => !ifAbsent && !ifVersion);
    for (const { kind, key } of txn?.writes ?? operations) {
      if (kind === 'delete' && Buffer.compare(key.subarray(0, prefix.length), prefix) === 0)
        yield { kind, key: Uint8Array.from(key), version, isCertain };
    }
  }
}
