// Extends an archive by the nodes' logs since its latest backup, without writing to the destination.
import { crc32c } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { timestampOf } from '../../domain/kv/timed-position.js';
import { BackupError } from '../backup-error.js';
import type { ArchivedGroup, Backup, BackupDraft, BackupReader, EntryRun } from '../repository/backup.js';
import { encodeEntries, LogDecoder } from '../repository/log-stream.js';
import type { ReadSessionOptions } from '../take/read-session.js';
import { BackupRun } from '../take/take-backup.js';
import type { Archive } from './archive.js';
import type { ScratchSpace } from './scratch-space.js';

type OnEntries = (group: GroupId, entries: EntryRun['entries']) => void;

export class LogGapError extends BackupError {
  constructor() {
    super('ARCHIVE_GAP', "The nodes' logs do not continue the latest backup.");
  }
}

/**
 * Reads the entries that follow a backup, and returns the backup extended by them. The caller must be an admin.
 * @throws LogGapError, or what {@link BackupRun.copy} throws
 */
export const readLogsAfter = async (
  latest: Backup,
  options: ReadSessionOptions,
  onEntries: OnEntries,
): Promise<Backup> => {
  const groups = new Map(latest.groups);
  const writer = { latest, changesKey: false, begin: () => draftOf(groups, onEntries), check: async () => true };
  const run = new BackupRun({ ...options, writer, clusterId: latest.clusterId, isLogOnly: true });
  const { timeMs, featureLevel } = await run.copy().finally(() => run.close());
  return { ...latest, timeMs, featureLevel, groups };
};

/** Takes an incremental backup into a temporary file. @throws what {@link readLogsAfter} throws */
export const withLogTail = async (
  archive: Archive,
  scratch: ScratchSpace,
  options: ReadSessionOptions,
): Promise<Archive> => {
  const base = await archive.read(archive.backups.at(-1)!.id);
  const { backup: latest } = base;
  const tail = await scratch.newSort();
  const extended = await readLogsAfter(latest, options, (group, entries) =>
    tail.add(Buffer.from(String(group)), encodeEntries(entries)),
  );
  const reader: BackupReader = {
    backup: { ...extended, id: `${latest.id} with the nodes' logs` },
    snapshot: (group) => base.snapshot(group),
    async *entries(wanted): AsyncGenerator<EntryRun, void> {
      yield* base.entries(wanted);
      const logs = new Map(
        wanted.map((group) => [String(group), { group, decoder: new LogDecoder(latest.groups.get(group)!.position) }]),
      );
      for (const { text, data } of tail.sorted()) {
        const log = logs.get(text);
        if (log !== undefined) yield { group: log.group, entries: log.decoder.push(data) };
      }
    },
  };
  return {
    backups: [...archive.backups, reader.backup],
    read: async (id) => (id === reader.backup.id ? reader : archive.read(id)),
  };
};

const refuse = (): never => {
  throw new LogGapError();
};

/** A draft that takes only entries. */
const draftOf = (groups: Map<GroupId, ArchivedGroup>, onEntries: OnEntries): BackupDraft => ({
  position: (group) => groups.get(group)?.position,
  end: (group) => groups.get(group),
  setTime(group, timeMs) {
    const end = groups.get(group)!;
    groups.set(group, { ...end, timeMs: end.timeMs ?? timeMs });
  },
  async addEntries(group, entries) {
    const end = groups.get(group)!;
    onEntries(group, entries);
    const { term, index, data } = entries.at(-1)!;
    let { timeMs } = end;
    if (timeMs !== undefined) for (const entry of entries) timeMs = Math.max(timeMs, timestampOf(entry.data));
    const logBytes = entries.reduce((sum, entry) => sum + entry.data.length, end.logBytes);
    groups.set(group, { ...end, position: { term, index }, checksum: crc32c(data), timeMs, logBytes });
  },
  restart: refuse,
  omit: refuse,
  addSnapshot: refuse,
  commit: refuse,
});
