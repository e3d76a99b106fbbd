import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import type { GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupReader } from '../repository/backup.js';
import { archivedBytes, checkFeatureLevel, inBatches } from '../restore/archived-groups.js';
import { GroupReplay, type ReplayObserver } from '../restore/group-replay.js';
import { PreparedTxns } from '../restore/prepared-txns.js';
import { REPLAY_BYTES } from '../restore/read-keys.js';
import { type Archive, indexAt, type Period, type Phase, phaseOf, type Segment } from './archive.js';
import { NO_CONTEXT } from './key-event.js';
import type { ScratchSpace } from './scratch-space.js';
import type { GroupPass, WriteRecorder } from './write-recorder.js';

/** The entries of a group between a backup and the new snapshot of the next one. No backup has them. */
export interface Gap {
  readonly afterId: string;
  readonly beforeId: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly phase: Phase;
  /** The group after the gap, and the number of groups then. */
  readonly group: GroupId;
  readonly groupCount: number;
  /** The replay that follows it. */
  readonly replay: number;
}

export interface ArchiveReplayOptions {
  readonly archive: Archive;
  readonly period: Period;
  /** The archive's first backup, if that precedes the period. */
  readonly start: Backup | undefined;
  readonly recorder: WriteRecorder;
  readonly scratch: ScratchSpace;
  readonly onRead: (doneBytes: number, totalBytes: number) => void;
}

/** Where the previous replay of a group has ended. */
interface GroupEnd extends Pick<GroupStateMachine, 'term' | 'index' | 'timeMs'> {
  readonly segment: Segment;
  readonly hasParts: boolean;
}

interface Pass extends GroupPass {
  readonly previous: GroupEnd | undefined;
}

/**
 * Replays the segments of an archive in order, so that the recorder gets each entry once.
 *
 * A new snapshot can be older than the end of the previous segment, if its replica lagged. The logs then overlap. It is
 * usually newer, which leaves a gap. The recorder then gets the keys of that snapshot, which show the gap's net effect.
 */
export class ArchiveReplay {
  readonly gaps: Gap[] = [];
  /** Without a backup before the period: the time after which the archive has the writes of all groups. */
  beginsMs = 0;
  readonly #options: ArchiveReplayOptions;
  /** By the number of groups, and the group. */
  readonly #ends = new Map<string, GroupEnd>();
  #replayCount = 0;
  #doneBytes = 0;
  #totalBytes = 0;

  constructor(options: ArchiveReplayOptions) {
    this.#options = options;
  }

  /** A further call may add other groups. @throws BackupError */
  async run(segments: readonly Segment[], isWanted: (layout: Backup, group: GroupId) => boolean): Promise<void> {
    const wanted = segments
      .map((segment) => ({ ...segment, groups: segment.groups.filter((group) => isWanted(segment.backup, group)) }))
      .filter(({ groups }) => groups.length > 0);
    for (const { backup, groups } of wanted) this.#totalBytes += archivedBytes(backup, groups);
    for (const segment of wanted) {
      const { backup, groups } = segment;
      checkFeatureLevel(backup);
      const reader = await this.#options.archive.read(backup.id);
      for (const batch of inBatches(backup, groups, REPLAY_BYTES)) await this.#replay(segment, reader, batch);
    }
  }

  async #replay(segment: Segment, reader: BackupReader, groups: readonly GroupId[]): Promise<void> {
    const { recorder, scratch } = this.#options;
    const { backup } = segment;
    this.#replayCount++;
    const passes = new Map(groups.map((group) => [group, this.#passOf(backup, group)]));
    const observer: ReplayObserver = {
      onPosition: (machine, storage) => {
        const pass = passes.get(machine.group)!;
        return machine.index === pass.afterIndex ? this.#begin(pass, machine, storage) : scratch.backpressure();
      },
      onEntry: (machine, commands) => recorder.addEntry(passes.get(machine.group)!, machine, commands),
    };
    const onRead = (bytes: number): void => {
      this.#doneBytes += bytes;
      this.#options.onRead(this.#doneBytes, this.#totalBytes);
    };
    const options = { ...scratch.environment, reader, txns: new PreparedTxns(backup), observer, onRead };
    for (const machine of await GroupReplay.pass(options, `${scratch.dir}/replay`, groups)) {
      const { group, term, index, timeMs, txns } = machine;
      this.#ends.set(`${backup.groupCount} ${group}`, { term, index, timeMs, segment, hasParts: txns.parts.size > 0 });
      if (segment.nextId !== undefined) continue;
      for (const part of txns.parts.values()) recorder.addPart(passes.get(group)!, machine, part, 'prepared');
    }
  }

  #passOf(backup: Backup, group: GroupId): Pass {
    const { start } = this.#options;
    const { snapshotPosition, position } = backup.groups.get(group)!;
    // After a split, every group continues the only one.
    const previous = this.#ends.get(`${backup.groupCount} ${group}`) ?? this.#ends.get(`1 ${groupIdAt(0)}`);
    if (previous !== undefined && previous.index > position.index) throw rolledBack(previous.segment);
    const knownIndex = previous?.index ?? (start === undefined ? 0 : indexAt(start, backup, group));
    return { backup, replay: this.#replayCount, afterIndex: Math.max(snapshotPosition.index, knownIndex), previous };
  }

  /** The group is just before the first entry that this replay records. */
  async #begin(pass: Pass, machine: GroupStateMachine, storage: LsmStorage): Promise<void> {
    const { recorder, start, period } = this.#options;
    const { previous, backup, replay } = pass;
    const { group, term, index, timeMs: toMs } = machine;
    if (previous === undefined) {
      if (start === undefined) this.beginsMs = Math.max(this.beginsMs, toMs);
      for (const record of machine.txns.records.values()) recorder.decisions.addCommit(record, NO_CONTEXT);
      return recorder.addState(pass, machine, storage);
    }
    const { backup: before, nextId } = previous.segment;
    if (index === previous.index && term === previous.term && toMs === previous.timeMs) return;
    if (index === previous.index || term < previous.term || toMs < previous.timeMs) throw rolledBack(previous.segment);
    // A write after the cut would have advanced the time. But a split ends prepared parts outside the log.
    if (toMs === previous.timeMs && toMs < before.timeMs && !previous.hasParts) return;
    const fromMs = Math.min(before.timeMs, toMs);
    const first = phaseOf(period, backup, group, index, fromMs);
    const phase = first === phaseOf(period, backup, group, index, toMs) ? first : 'across';
    const { groupCount } = backup;
    this.gaps.push({ afterId: before.id, beforeId: nextId!, fromMs, toMs, phase, group, groupCount, replay });
    return recorder.addState(pass, machine, storage);
  }
}

export const rolledBack = ({ backup, nextId }: Segment): BackupError =>
  new BackupError(
    'ARCHIVE_GAP',
    `Backup ${nextId} does not continue ${backup.id}, as after a rollback to copied data directories. ` +
      `Choose a period from --since ${nextId} on.`,
  );
