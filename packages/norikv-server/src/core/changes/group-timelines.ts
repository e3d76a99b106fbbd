import type { GroupId } from '../../domain/cluster/groups.js';
import { ANY_TIME, exactly, type TimeRange, timestampOf } from '../../domain/kv/timed-position.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogEntry } from '../../ports/backup.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';
import { decodeAnchors, encodeAnchors, type TimeAnchor } from './time-anchors.js';

/** Per group. Each term with writes takes two. */
const ANCHORS_MAX = 64;
/** A search passes at most so many of Raft's own entries in a row. */
const EMPTY_ENTRIES_MAX = 1024;
/** Only a lower bound: a restored group can start with a later time. */
const LOG_START: TimeAnchor = { term: 1, index: 1, timeMs: 0 };

export interface GroupTimelinesDependencies {
  readonly groups: { settledMachine(group: GroupId): GroupStateMachine | undefined };
  readonly logHistory: () => LogHistory;
  readonly anchorFile: MetaFile;
  readonly logger: Logger;
}

/**
 * Finds a group's time at a position of the local replica's log.
 *
 * A term and an index normally identify an entry for ever. That fails if an operator rolls all data directories back:
 * the cluster then uses the same positions again, for other writes. For example, a watch stops at term 5, index 200.
 * After a rollback, the group reaches that position again an hour later. Resuming there would silently continue another
 * history. So watches and backups also store the group's time at their position, and compare it with the one found here
 * (domain/kv/timed-position.ts).
 *
 * The applied state has the time at its own position, and entries have timestamps. That leaves two gaps: the entry may
 * be truncated, and a new leader's timestamps may be behind the group's time. *Time anchors* close both. They hold the
 * time before and after the first timestamped entry of each term, and of each loaded or installed state. A rollback
 * starts a new term, so a time anchor separates the two histories even after the log is truncated.
 *
 * Invariants:
 *
 *  - The group's time never decreases, and neither do the timestamps of one term.
 *  - A result always contains the true time. A missing anchor only widens it, so no write waits for the file, and an
 *    older release may run without updating it.
 */
export class GroupTimelines {
  readonly #deps: GroupTimelinesDependencies;
  /** Ascending, and never beyond the applied position. */
  #anchors = new Map<GroupId, TimeAnchor[]>();
  /** The term that each group's present state has been anchored in. */
  readonly #anchoredTerms = new Map<GroupId, number>();
  #isDirty = false;
  #saving: Promise<void> | undefined;

  constructor(deps: GroupTimelinesDependencies) {
    this.#deps = deps;
  }

  /** Call it between loading the applied states and replaying the log, which recreates the later anchors. */
  async load(): Promise<void> {
    const { anchorFile, groups, logger } = this.#deps;
    try {
      const bytes = await anchorFile.load();
      if (bytes !== undefined) this.#anchors = decodeAnchors(bytes);
    } catch {
      this.#isDirty = true;
      logger.warn({}, 'Replacing the unreadable file time-anchors. No keys are affected. Check the disk');
    }
    for (const group of this.#anchors.keys()) this.#keepUpTo(group, groups.settledMachine(group)?.index ?? 0);
  }

  /** @param beforeMs the group's time before the entry that the state machine has just applied */
  onEntryApplied({ group, term, index, timeMs }: GroupStateMachine, beforeMs: number): void {
    if (this.#anchoredTerms.get(group) === term) return;
    this.#anchoredTerms.set(group, term);
    const anchors = this.#keepUpTo(group, index - 2);
    // A term starts with one of Raft's own entries, so the previous entry has this term too.
    anchors.push({ term, index: index - 1, timeMs: beforeMs }, { term, index, timeMs });
    // The oldest ones describe the start of the log, for which there is no other source.
    if (anchors.length > ANCHORS_MAX) anchors.splice(ANCHORS_MAX / 2, 2);
    this.#isDirty = true;
  }

  /** A snapshot has replaced the group's state. */
  onStateReplaced({ group, index }: GroupStateMachine): void {
    this.#anchoredTerms.delete(group);
    this.#keepUpTo(group, index);
  }

  #keepUpTo(group: GroupId, index: number): TimeAnchor[] {
    const kept = (this.#anchors.get(group) ?? []).filter((anchor) => anchor.index <= index);
    this.#anchors.set(group, kept);
    return kept;
  }

  /**
   * The group's time at an index. It usually reads one entry, and none for the applied position.
   * @param index beyond the applied position, the entries up to it must be known to be committed
   */
  async timeAt(group: GroupId, index: number): Promise<TimeRange> {
    const machine = this.#deps.groups.settledMachine(group);
    if (machine === undefined) return ANY_TIME;
    const applied = { term: machine.term, index: machine.index, timeMs: machine.timeMs };
    const anchors = [...(this.#anchors.get(group) ?? []), applied];
    const before = anchors.findLast((anchor) => anchor.index <= index) ?? LOG_START;
    const after = anchors.find((anchor) => anchor.index >= index);
    const maxMs = after?.timeMs ?? ANY_TIME.maxMs;
    if (before.timeMs === maxMs) return exactly(maxMs);

    const previous = await this.#findTimestamped(group, index, before.index, -1);
    if (previous === 'none' && before !== LOG_START) return exactly(before.timeMs);
    const minMs = Math.max(before.timeMs, typeof previous === 'string' ? 0 : timestampOf(previous.data));
    if (typeof previous !== 'string' && previous.term === before.term) return exactly(minMs);
    if (after === undefined) return { minMs, maxMs };

    const next = await this.#findTimestamped(group, index + 1, after.index + 1, 1);
    if (next === 'none') return exactly(maxMs);
    if (next === 'unknown' || next.term !== before.term) return { minMs, maxMs };
    return { minMs, maxMs: Math.max(minMs, timestampOf(next.data)) };
  }

  /** The first entry that is not one of Raft's own, from `start` up to but excluding `end`. */
  async #findTimestamped(
    group: GroupId,
    start: number,
    end: number,
    step: 1 | -1,
  ): Promise<LogEntry | 'none' | 'unknown'> {
    const log = this.#deps.logHistory();
    for (let index = start; index !== end; index += step) {
      const entries = await log.read(group, index, index, 1).catch((error: unknown) => {
        // A reader that needs the entry's content reports the failure.
        if (!(error instanceof NodeError)) throw error;
      });
      const entry = entries?.[0];
      if (entry === undefined || Math.abs(index - start) === EMPTY_ENTRIES_MAX) return 'unknown';
      if (entry.data.length > 0) return entry;
    }
    return 'none';
  }

  /** Drops obsolete anchors and starts to save new ones. To be called about once a second. */
  run(): void {
    if (!this.#isDirty || this.#saving !== undefined) return;
    const log = this.#deps.logHistory();
    for (const [group, anchors] of this.#anchors) {
      while (anchors.length > 1 && log.termAt(group, anchors[1]!.index) === undefined) anchors.shift();
    }
    this.#saving = this.#save().finally(() => {
      this.#saving = undefined;
    });
  }

  async close(): Promise<void> {
    await this.#saving;
    if (this.#isDirty) await this.#save();
  }

  async #save(): Promise<void> {
    this.#isDirty = false;
    await this.#deps.anchorFile.save(encodeAnchors(this.#anchors)).catch(() => {
      // The log reports a full or failing disk, and the next round tries again.
      this.#isDirty = true;
    });
  }
}
