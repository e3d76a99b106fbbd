// Version edits, and the state that results from applying them.
import { checkBytes, copyOf } from '../base/bytes.js';
import { invalid, LsmError, RESTORE_FILE, withRemedy } from '../base/errors.js';
import { LEVELS } from '../base/limits.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import type { TableMeta } from '../base/table-meta.js';
import type { KeyspaceMeta } from './keyspace-meta.js';

export interface AddedTable {
  readonly level: number;
  readonly meta: TableMeta;
}
export interface RemovedTable {
  readonly level: number;
  readonly number: number;
}

/** One atomic change of the manifest. Omitted fields keep their values. */
export interface VersionEdit {
  /** The next unused file number. */
  readonly nextNumber?: number;
  /** Every entry up to this sequence number is in a table. */
  readonly flushedSeq?: number;
  /** The highest sequence number used. It may exceed `flushedSeq` after an ingestion. */
  readonly usedSeq?: number;
  /** WAL position of the last flushed record, or of the segment that starts after it. */
  readonly logPosition?: number;
  /** The WAL's end at the last close. Positions only grow, so a WAL that ends earlier has lost records. */
  readonly logEnd?: number;
  /** Whether keys use the keyspace encoding (base/key-codec.ts). */
  readonly mappedKeys?: boolean;
  /** The largest keyspace ID ever used. */
  readonly lastKeyspace?: number;
  /** Keyspaces that are new or have new settings. */
  readonly keyspaces?: readonly KeyspaceMeta[];
  /** IDs of dropped keyspaces. */
  readonly removedKeyspaces?: readonly number[];
  /** Whether the database has a WAL. */
  readonly ownLog?: boolean;
  readonly added?: readonly AddedTable[];
  readonly removed?: readonly RemovedTable[];
  readonly marks?: readonly (readonly [id: number, mark: Uint8Array])[];
  readonly addedRanges?: readonly RangeTombstone[];
  /** Sequence numbers of range tombstones. */
  readonly removedRanges?: readonly number[];
}

/** The result of applying all edits of a manifest. */
export class ManifestState {
  nextNumber = 1;
  flushedSeq = 0;
  usedSeq = 0;
  logPosition: number | undefined;
  logEnd = 0;
  ownLog = true;
  mappedKeys = false;
  lastKeyspace = 0;
  /** By ID. */
  readonly keyspaces = new Map<number, KeyspaceMeta>();
  readonly marks = new Map<number, Uint8Array>();
  /** By sequence number. */
  readonly ranges = new Map<number, RangeTombstone>();
  /** For each level, its tables by file number. */
  readonly levels: readonly Map<number, TableMeta>[] = Array.from({ length: LEVELS }, () => new Map());

  /**
   * Applies an edit.
   * @throws LsmError `LSM_CORRUPT_MANIFEST` if it contradicts the state, which is then unchanged
   */
  apply(edit: VersionEdit): void {
    this.check(edit);
    if (edit.nextNumber !== undefined) this.nextNumber = Math.max(this.nextNumber, edit.nextNumber);
    if (edit.flushedSeq !== undefined) this.flushedSeq = Math.max(this.flushedSeq, edit.flushedSeq);
    if (edit.usedSeq !== undefined) this.usedSeq = Math.max(this.usedSeq, edit.usedSeq);
    if (edit.logPosition !== undefined) this.logPosition = edit.logPosition;
    if (edit.logEnd !== undefined) this.logEnd = edit.logEnd;
    if (edit.mappedKeys !== undefined) this.mappedKeys = edit.mappedKeys;
    if (edit.lastKeyspace !== undefined) this.lastKeyspace = Math.max(this.lastKeyspace, edit.lastKeyspace);
    for (const id of edit.removedKeyspaces ?? []) this.keyspaces.delete(id);
    for (const keyspace of edit.keyspaces ?? []) this.keyspaces.set(keyspace.id, keyspace);
    if (edit.ownLog !== undefined) this.ownLog = edit.ownLog;
    for (const { level, number } of edit.removed ?? []) this.levels[level]!.delete(number);
    for (const { level, meta } of edit.added ?? []) this.levels[level]!.set(meta.number, meta);
    for (const [id, mark] of edit.marks ?? []) this.marks.set(id, mark);
    for (const seq of edit.removedRanges ?? []) this.ranges.delete(seq);
    for (const range of edit.addedRanges ?? []) this.ranges.set(range.seq, range);
  }

  copy(): ManifestState {
    const copy = new ManifestState();
    copy.apply(this.snapshot());
    return copy;
  }

  /** An edit that recreates this state from an empty one. */
  snapshot(): VersionEdit {
    const added: AddedTable[] = [];
    this.levels.forEach((tables, level) => {
      for (const meta of tables.values()) added.push({ level, meta });
    });
    return {
      nextNumber: this.nextNumber,
      flushedSeq: this.flushedSeq,
      ...(this.usedSeq === 0 ? {} : { usedSeq: this.usedSeq }),
      ...(this.logPosition === undefined ? {} : { logPosition: this.logPosition }),
      ...(this.logEnd === 0 ? {} : { logEnd: this.logEnd }),
      ownLog: this.ownLog,
      ...(this.mappedKeys ? { mappedKeys: true } : {}),
      ...(this.lastKeyspace === 0 ? {} : { lastKeyspace: this.lastKeyspace }),
      keyspaces: [...this.keyspaces.values()],
      added,
      marks: [...this.marks],
      addedRanges: [...this.ranges.values()],
    };
  }

  /** @throws LsmError `LSM_CORRUPT_MANIFEST` if the edit contradicts the state */
  check(edit: VersionEdit): void {
    for (const { id, name } of edit.keyspaces ?? []) {
      const others = [...this.keyspaces.values()].filter((other) => !edit.removedKeyspaces?.includes(other.id));
      if (others.some((other) => other.name === name && other.id !== id)) {
        throw contradiction(`adds a second keyspace ${JSON.stringify(name)}`);
      }
    }
    const gone = new Set<number>();
    for (const { level, number } of edit.removed ?? []) {
      if (!this.levels[level]?.has(number))
        throw contradiction(`removes table ${number}, which is not in level ${level}`);
      gone.add(number);
    }
    for (const { level, meta } of edit.added ?? []) {
      if (level < 0 || level >= LEVELS) throw contradiction(`adds table ${meta.number} to level ${level}`);
      const isThere = this.levels.some((tables) => tables.has(meta.number));
      if (isThere && !gone.has(meta.number)) throw contradiction(`adds table ${meta.number} a second time`);
    }
  }
}

/**
 * Validates and copies the caller's marks.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const copiedMarks = (marks: Iterable<readonly [id: number, mark: Uint8Array]>): [number, Uint8Array][] =>
  Array.from(marks, ([id, mark]) => {
    if (!Number.isSafeInteger(id) || id < 0) throw invalid(`A mark ID must be a non-negative integer, not ${id}`);
    return [id, copyOf(checkBytes(mark, 'A mark', 'a Uint8Array'))];
  });

const contradiction = (what: string): LsmError =>
  new LsmError('LSM_CORRUPT_MANIFEST', withRemedy(`A manifest record ${what}.`, RESTORE_FILE));
