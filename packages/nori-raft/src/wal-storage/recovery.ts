import { crc32c } from 'nori-io';
import { payloadPosition } from 'nori-wal';
import { RaftError } from '../errors.js';
import type { EntryId, HardState } from '../types.js';
import { StoredEntries } from './entries-on-disk.js';
import type { GroupContent } from './group-memory.js';
import type { EntryHead, GroupChange, GroupCheckpoint, LogIdentity } from './record-format.js';
import { decodeRecord } from './record-reader.js';
import { corrupt } from './storage-error.js';

/** The expected owner of the log; undefined accepts any. */
export type ExpectedOwner = Pick<LogIdentity, 'nodeId' | 'clusterId'> | undefined;

/** A recovered group. */
export interface FoundGroup {
  readonly groupId: number;
  readonly replicaId: number;
  /** Undefined if it was removed. */
  readonly content: GroupContent | undefined;
}

/** The number and start position of a span. */
export interface FoundSpan {
  readonly span: number;
  readonly position: number;
}

/** The result of recovery. */
export interface FoundLog {
  readonly identity: LogIdentity;
  readonly groups: readonly FoundGroup[];
  /** Ascending. The first starts with the log, and the last is the current span. */
  readonly spans: readonly FoundSpan[];
  /** Whether the last record is a checkpoint. */
  readonly isCheckpointed: boolean;
}

/** A cursor over the entry data in a record. */
interface EntryData {
  readonly record: Uint8Array;
  /** Of the record's first byte in the log. */
  readonly position: number;
  /** Of the next entry's data in the record. */
  offset: number;
}

/**
 * Rebuilds all groups from the log's records in one pass. It keeps only where each entry is, so it needs 32 bytes of
 * memory for each. docs/formats/raft-log.md, "Reading a truncated log", has the rules.
 */
export class Recovery {
  readonly #owner: ExpectedOwner;
  readonly #groups = new Map<number, RecoveredGroup>();
  readonly #spans: FoundSpan[] = [];
  #identity: LogIdentity | undefined;
  #isCheckpointed = false;
  #position = 0;

  constructor(owner: ExpectedOwner) {
    this.#owner = owner;
  }

  /**
   * Processes the next records.
   * @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_UNSUPPORTED_FORMAT`, `RAFT_WRONG_NODE`
   */
  read(records: readonly { readonly position: number; readonly data: Uint8Array }[]): void {
    for (const { position, data } of records) {
      this.#position = position;
      const record = decodeRecord(data, position);
      const span = this.#spans.length;
      if (span === 0 || record.kind === 'checkpoint') this.#spans.push({ span, position });
      this.#isCheckpointed = record.kind === 'checkpoint';
      const entryData = { record: data, position: payloadPosition(position, data.length), offset: record.dataOffset };
      if (record.kind === 'write') this.#write(record.groups, position, entryData);
      else this.#checkpoint(record.identity, record.groups, position, entryData);
    }
  }

  /**
   * Returns the result; undefined if the log is new.
   * @throws RaftError `RAFT_CORRUPT_STATE`
   */
  finish(): FoundLog | undefined {
    if (this.#spans.length === 0) return undefined;
    const position = this.#position;
    if (!this.#identity) throw corrupt('it holds writes, and no checkpoint', position);
    const groups: FoundGroup[] = [];
    for (const [groupId, group] of this.#groups) groups.push(group.finish(groupId, position));
    groups.sort((a, b) => a.groupId - b.groupId);
    return { identity: this.#identity, groups, spans: this.#spans, isCheckpointed: this.#isCheckpointed };
  }

  #write(changes: readonly GroupChange[], position: number, data: EntryData): void {
    const span = this.#spans.length - 1;
    for (const change of changes) {
      let group = this.#groups.get(change.groupId);
      if (!group) {
        // After the first checkpoint, all groups are known.
        if (this.#identity && !change.created) {
          throw corrupt(`group ${change.groupId} is written and was never created`, position);
        }
        group = new RecoveredGroup();
        this.#groups.set(change.groupId, group);
      }
      const problem = group.write(change, span, data);
      if (problem !== undefined) throw corrupt(`group ${change.groupId}: ${problem}`, position);
    }
  }

  #checkpoint(identity: LogIdentity, groups: readonly GroupCheckpoint[], position: number, data: EntryData): void {
    this.#identify(identity, position);
    const span = this.#spans.length - 1;
    const listed = new Set<number>();
    for (const checkpoint of groups) {
      const { groupId } = checkpoint;
      listed.add(groupId);
      let group = this.#groups.get(groupId);
      if (!group) {
        if (this.#identity) throw corrupt(`a checkpoint lists group ${groupId}, which was never created`, position);
        group = new RecoveredGroup();
        this.#groups.set(groupId, group);
      }
      const problem = group.checkpoint(checkpoint, span, data);
      if (problem !== undefined) throw corrupt(`group ${groupId} and its checkpoint: ${problem}`, position);
    }
    for (const groupId of this.#groups.keys()) {
      if (!listed.has(groupId)) throw corrupt(`a checkpoint omits group ${groupId}`, position);
    }
    this.#identity = identity;
  }

  #identify(identity: LogIdentity, position: number): void {
    const known = this.#identity;
    if (known) {
      const same = identity.nodeId === known.nodeId && identity.incarnation === known.incarnation;
      if (!same || (known.clusterId !== '' && identity.clusterId !== known.clusterId)) {
        throw corrupt('its checkpoints name different nodes or clusters', position);
      }
    }
    const owner = this.#owner;
    if (!owner) return;
    if (identity.nodeId !== owner.nodeId) throw wrongNode('node', identity.nodeId, owner.nodeId);
    if (owner.clusterId !== '' && identity.clusterId !== '' && identity.clusterId !== owner.clusterId) {
      throw wrongNode('cluster', identity.clusterId, owner.clusterId);
    }
  }
}

function wrongNode(what: string, found: string, expected: string): RaftError {
  return new RaftError(
    'RAFT_WRONG_NODE',
    `The Raft log belongs to ${what} "${found}", not to "${expected}". Open it there, or choose another directory.`,
  );
}

/** The partial state of one group. In a truncated log, writes may precede the group's first checkpoint. */
class RecoveredGroup {
  /** 0: not known yet. */
  #replicaId = 0;
  #isRemoved = false;
  #hardState: HardState | undefined;
  #start: EntryId | undefined;
  /** Undefined: the next entry may have any index. */
  #stored: StoredEntries | undefined;
  #spanStarts: number[] = [];

  /** Applies a write, and consumes its entries' data. Returns a description of any inconsistency. */
  write(change: GroupChange, span: number, data: EntryData): string | undefined {
    const { created, removed, replicaId, start, hardState, entries } = change;
    if (created) {
      if (this.#replicaId !== 0 && !this.#isRemoved) return `it is created, and has replica ${this.#replicaId}`;
      if (replicaId <= this.#replicaId) return `replica ${replicaId} is created after ${this.#replicaId} was removed`;
      this.#clear();
      this.#isRemoved = false;
      this.#replicaId = replicaId;
    } else if (removed) {
      if (this.#replicaId !== 0 && replicaId !== this.#replicaId) {
        return `replica ${replicaId} is removed, and it has ${this.#replicaId}`;
      }
      this.#clear();
      this.#isRemoved = true;
      this.#replicaId = replicaId;
      return undefined;
    } else if (this.#isRemoved) {
      return 'it is written after it was removed';
    }
    if (start) this.#restart(start);
    if (hardState) {
      const problem = this.#advance(hardState);
      if (problem !== undefined) return problem;
    }
    const problem = entries.length === 0 ? undefined : this.#append(entries, span, data);
    return problem ?? this.#checkCommit();
  }

  /** Validates a checkpoint against the known state, and fills in the rest. Returns any inconsistency. */
  checkpoint(checkpoint: GroupCheckpoint, span: number, data: EntryData): string | undefined {
    const { replicaId, removed, hardState, start, lastIndex, carried } = checkpoint;
    const isKnown = this.#replicaId !== 0;
    if (isKnown && (replicaId !== this.#replicaId || removed !== this.#isRemoved)) {
      return `the log has replica ${this.#replicaId}${this.#isRemoved ? ', removed' : ''}`;
    }
    this.#replicaId = replicaId;
    if (removed) {
      if (!isKnown) this.#clear();
      this.#isRemoved = true;
      return undefined;
    }
    if (this.#isRemoved) return 'it was removed';
    const last = this.#last;
    if (last !== undefined && last !== lastIndex) return `the log ends at ${last}, not at ${lastIndex}`;
    const problem = this.#checkHardState(hardState, start) ?? this.#checkStart(start);
    if (problem !== undefined) return problem;
    this.#hardState = hardState;
    this.#start = start;
    if (carried) {
      const first = start.index + 1;
      this.#stored = new StoredEntries(first);
      this.#spanStarts = carried.length === 0 ? [] : [first, span];
      for (const entry of carried) this.#push(entry, data);
    } else {
      this.#dropTo(start.index, lastIndex);
    }
    return this.#checkCommit();
  }

  /** @throws RaftError `RAFT_CORRUPT_STATE` */
  finish(groupId: number, position: number): FoundGroup {
    const replicaId = this.#replicaId;
    if (this.#isRemoved) return { groupId, replicaId, content: undefined };
    const start = this.#start;
    const hardState = this.#hardState;
    const stored = this.#stored;
    const spanStarts = this.#spanStarts;
    // Each group is in a checkpoint or was created after one, and both provide its full state.
    if (!start || !hardState || stored === undefined) throw corrupt(`group ${groupId} is in no checkpoint`, position);
    if (stored.first > start.index + 1) {
      throw corrupt(`entries ${start.index + 1} to ${stored.first - 1} of group ${groupId} are missing`, position);
    }
    return { groupId, replicaId, content: { hardState, start, stored, spanStarts } };
  }

  get #last(): number | undefined {
    return this.#stored === undefined ? undefined : this.#stored.next - 1;
  }

  #clear(): void {
    this.#hardState = undefined;
    this.#start = undefined;
    this.#stored = undefined;
    this.#spanStarts = [];
  }

  #push({ term, type, dataBytes }: EntryHead, data: EntryData): void {
    const { record, position, offset } = data;
    this.#stored!.pushRow(term, type, dataBytes, position + offset, crc32c(record, offset, offset + dataBytes));
    data.offset += dataBytes;
  }

  #restart(start: EntryId): void {
    this.#start = start;
    this.#stored = new StoredEntries(start.index + 1);
    this.#spanStarts = [];
    const hardState = this.#hardState;
    if (hardState && hardState.commit < start.index) this.#hardState = { ...hardState, commit: start.index };
  }

  #advance(hardState: HardState): string | undefined {
    const old = this.#hardState;
    this.#hardState = hardState;
    if (!old) return undefined;
    const { term, vote, commit } = hardState;
    if (term < old.term) return `its term goes back from ${old.term} to ${term}`;
    if (term === old.term && vote !== old.vote && old.vote !== 0) {
      return `its vote in term ${term} changes from ${old.vote} to ${vote}`;
    }
    return commit < old.commit ? `its commit goes back from ${old.commit} to ${commit}` : undefined;
  }

  #append(entries: readonly EntryHead[], span: number, data: EntryData): string | undefined {
    const first = entries[0]!.index;
    const last = this.#last;
    if (last !== undefined && first > last + 1) return `entries ${last + 1} to ${first - 1} are missing`;
    const start = this.#start;
    if (start && first <= start.index) return `entry ${first} is written, and the log starts after ${start.index}`;
    if (this.#stored === undefined || first < this.#stored.first) this.#stored = new StoredEntries(first);
    else this.#stored.cutAt(first);
    const spanStarts = this.#spanStarts;
    while (spanStarts.length > 0 && spanStarts[spanStarts.length - 2]! >= first) spanStarts.length -= 2;
    if (spanStarts.at(-1) !== span) spanStarts.push(first, span);
    let term = this.#termAt(first - 1) ?? (start && first === start.index + 1 ? start.term : 0);
    for (const entry of entries) {
      if (entry.term < term) return `entry ${entry.index} is of term ${entry.term}, and the one before it of ${term}`;
      term = entry.term;
      this.#push(entry, data);
    }
    const termMax = this.#hardState?.term ?? term;
    return term > termMax ? `entry ${this.#last} is of term ${term}, and the group in term ${termMax}` : undefined;
  }

  #checkCommit(): string | undefined {
    const hardState = this.#hardState;
    const last = this.#last;
    if (!hardState || last === undefined || hardState.commit <= last) return undefined;
    return `it is committed up to ${hardState.commit}, and ends at ${last}`;
  }

  #checkHardState({ term, vote, commit }: HardState, start: EntryId): string | undefined {
    const known = this.#hardState;
    if (!known) return undefined;
    if (term === known.term && vote === known.vote && commit === Math.max(known.commit, start.index)) return undefined;
    return `(term, vote, commit) is (${known.term}, ${known.vote}, ${known.commit}), not (${term}, ${vote}, ${commit})`;
  }

  #checkStart({ term, index }: EntryId): string | undefined {
    const known = this.#start;
    if (known && known.index > index) return `the log starts after ${known.index}, not after ${index}`;
    const ours = known?.index === index ? known.term : this.#termAt(index);
    return ours === undefined || ours === term ? undefined : `entry ${index} is of term ${ours}, not ${term}`;
  }

  #termAt(index: number): number | undefined {
    const stored = this.#stored;
    return stored === undefined || index < stored.first || index >= stored.next ? undefined : stored.term(index);
  }

  /** Drops compacted entries. Remaining entries may be missing, as long as a later record makes them unnecessary. */
  #dropTo(index: number, lastIndex: number): void {
    const stored = this.#stored;
    if (stored === undefined || lastIndex === index) this.#stored = new StoredEntries(lastIndex + 1);
    else if (stored.first <= index) stored.drop(index);
    const spanStarts = this.#spanStarts;
    const { first } = this.#stored!;
    let count = 0;
    while (count + 2 < spanStarts.length && spanStarts[count + 2]! <= first) count += 2;
    spanStarts.splice(0, this.#last! < first ? spanStarts.length : count);
  }
}
