// Copies logs and snapshots from one node into a draft. The next read is in flight while the draft stores a response.
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogPosition, LogRange, LogSlice } from '../../ports/backup.js';
import type { BackupDraft, EntryRun } from '../repository/backup.js';
import type { ReadSession } from './read-session.js';

/** Why a replica does not serve a log. */
export type Refusal = Extract<LogSlice, { kind: 'refused' }>['reason'];

const RANGES_PER_READ = 128;
/** Responses in a row without entries, after which a replica counts as behind. The node waits before each. */
const EMPTY_READS_MAX = 3;
const BATCH_BYTES = 2 * 1024 * 1024;

/**
 * Extends each group's log in the draft up to its position in `through`. Returns the groups that the node refused.
 * After a refusal or an error, the draft has a valid, shorter log.
 */
export const copyLogs = async (
  session: ReadSession,
  nodeId: string,
  draft: BackupDraft,
  through: ReadonlyMap<GroupId, LogPosition>,
): Promise<ReadonlyMap<GroupId, Refusal>> => {
  const ranges = Array.from(through, ([group, end]) => ({
    group,
    afterIndex: draft.position(group)!.index,
    through: end,
  })).filter(isUnread);
  const refused = new Map<GroupId, Refusal>();
  for await (const runs of prefetchNext(readRuns(session, nodeId, ranges, refused))) {
    for (const { group, entries } of runs) await draft.addEntries(group, entries);
  }
  return refused;
};

const isUnread = ({ afterIndex, through }: LogRange): boolean => afterIndex < through.index;

async function* readRuns(
  session: ReadSession,
  nodeId: string,
  ranges: readonly LogRange[],
  refused: Map<GroupId, Refusal>,
): AsyncGenerator<readonly EntryRun[]> {
  for (let unread = ranges, emptyReads = 0; unread.length > 0;) {
    const batch = unread.slice(0, RANGES_PER_READ);
    const slices = await session.readLogs(nodeId, batch);
    const runs: EntryRun[] = [];
    for (const [at, slice] of slices.entries()) {
      const range = batch[at]!;
      if (slice.kind === 'refused') {
        if (slice.reason !== 'behind') refused.set(range.group, slice.reason);
      } else if (slice.entries.length > 0) {
        runs.push({ group: range.group, entries: slice.entries });
        batch[at] = { ...range, afterIndex: slice.entries.at(-1)!.index };
      }
    }
    unread = [...batch, ...unread.slice(batch.length)].filter((range) => isUnread(range) && !refused.has(range.group));
    emptyReads = runs.length > 0 ? 0 : emptyReads + 1;
    if (emptyReads === EMPTY_READS_MAX) {
      for (const { group } of unread) refused.set(group, 'behind');
      return;
    }
    yield runs;
  }
}

/**
 * Stores the snapshot that the session has reserved at `position`, and closes it. The draft must have been restarted
 * there.
 * @throws NodeError `UNAVAILABLE` if the node no longer has the snapshot
 */
export const copySnapshot = async (
  session: ReadSession,
  nodeId: string,
  draft: BackupDraft,
  group: GroupId,
  position: LogPosition,
): Promise<void> => {
  await draft.addSnapshot(group, inBatches(readChunks(session, nodeId, group, position)));
  await session.closeSnapshots(nodeId, [group]);
};

async function* readChunks(
  session: ReadSession,
  nodeId: string,
  group: GroupId,
  position: LogPosition,
): AsyncGenerator<Uint8Array> {
  for (let offset = 0; ;) {
    const chunk = await session.readSnapshot(nodeId, { group, position, offset });
    if (chunk === undefined) {
      throw new NodeError(
        'UNAVAILABLE',
        `Node ${nodeId} has dropped its snapshot of Raft group ${group}, as after a restart or on a full disk.`,
      );
    }
    if (chunk.length === 0) return;
    offset += chunk.length;
    yield chunk;
  }
}

/** Concurrent snapshots share objects. Passing chunks on in batches keeps each snapshot in few, long pieces. */
async function* inBatches(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const batch of prefetchNext(gather(chunks))) yield* batch;
}

async function* gather(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Uint8Array[]> {
  const batch: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    batch.push(chunk);
    bytes += chunk.length;
    if (bytes < BATCH_BYTES) continue;
    yield batch.splice(0);
    bytes = 0;
  }
  yield batch;
}

/** Requests each item before it yields the previous one. */
async function* prefetchNext<T>(items: AsyncIterator<T>): AsyncGenerator<T> {
  for (let next = items.next(); ;) {
    const item = await next;
    if (item.done) return;
    next = items.next();
    // The consumer may be busy when this fails, or may never return for it.
    next.catch(() => undefined);
    yield item.value;
  }
}
