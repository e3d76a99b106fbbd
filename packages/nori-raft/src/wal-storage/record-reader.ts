// Decodes log records, validating each against its own length. recovery.ts checks consistency between records.
//
// Entry data is not copied: a log can hold millions of small entries, of which few are read again.
import { readVarint, VarintCursor } from 'nori-io';
import { RaftError } from '../errors.js';
import type { EntryId, HardState } from '../types.js';
import {
  CHECKPOINT_CARRIED,
  CHECKPOINT_FORMAT,
  CHECKPOINT_REMOVED,
  type EntryHead,
  type GroupChange,
  type GroupCheckpoint,
  HAS_HARD_STATE,
  HAS_START,
  INCARNATION_BYTES,
  IS_CREATED,
  IS_REMOVED,
  KIND_CHECKPOINT,
  KIND_WRITE,
  type LogIdentity,
} from './record-format.js';
import { corrupt } from './storage-error.js';

/** The data of all entries, in the order of the groups, starts at `dataOffset` in the record. */
export type LogRecord = { readonly dataOffset: number } & (
  | { readonly kind: 'write'; readonly groups: readonly GroupChange[] }
  | { readonly kind: 'checkpoint'; readonly identity: LogIdentity; readonly groups: readonly GroupCheckpoint[] }
);

/**
 * @param position the record's position, for error messages
 * @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_UNSUPPORTED_FORMAT`
 */
export function decodeRecord(bytes: Uint8Array, position: number): LogRecord {
  const kind = bytes[0];
  if (kind !== KIND_WRITE && kind !== KIND_CHECKPOINT) {
    throw new RaftError(
      'RAFT_UNSUPPORTED_FORMAT',
      `The log has a record of unknown kind ${kind} at position ${position}. Upgrade, or use another directory.`,
    );
  }
  if (kind === KIND_CHECKPOINT && bytes[1] !== CHECKPOINT_FORMAT) {
    throw new RaftError(
      'RAFT_UNSUPPORTED_FORMAT',
      `The checkpoint at position ${position} of the Raft log has the unsupported format ${bytes[1]}. Upgrade.`,
    );
  }
  const reader = new RecordReader(bytes, position);
  return kind === KIND_WRITE ? reader.write() : reader.checkpoint();
}

const NO_ENTRIES: readonly EntryHead[] = [];
const NO_HARD_STATE: HardState = { term: 0, vote: 0, commit: 0 };
const NO_ENTRY: EntryId = { term: 0, index: 0 };
const cursor = new VarintCursor();
const decoder = new TextDecoder('utf-8', { fatal: true });

class RecordReader {
  readonly #bytes: Uint8Array;
  readonly #position: number;
  /** Of the entries whose heads have been read. */
  #dataBytes = 0;
  #at = 1;

  constructor(bytes: Uint8Array, position: number) {
    this.#bytes = bytes;
    this.#position = position;
  }

  write(): LogRecord {
    const count = this.#varint();
    // Most records of a quiet node have one group, and a growing array allocates 16 extra slots.
    const groups = count === 0 ? [] : [this.#change()];
    for (let i = 1; i < count; i++) groups.push(this.#change());
    return { kind: 'write', groups, dataOffset: this.#dataOffset() };
  }

  checkpoint(): LogRecord {
    this.#at = 2;
    const identity = { nodeId: this.#text(), clusterId: this.#text(), incarnation: this.#incarnation() };
    const count = this.#varint();
    const groups: GroupCheckpoint[] = [];
    for (let i = 0; i < count; i++) groups.push(this.#checkpointGroup());
    return { kind: 'checkpoint', identity, groups, dataOffset: this.#dataOffset() };
  }

  #change(): GroupChange {
    const flags = this.#u8();
    const life = flags & (IS_CREATED | IS_REMOVED);
    const known =
      life === 0 ? flags <= (HAS_HARD_STATE | HAS_START) : flags === IS_REMOVED || flags === (IS_CREATED | 3);
    if (!known) throw this.#damaged(`a group has the unknown flags ${flags}`);
    const groupId = this.#varint();
    const replicaId = life === 0 ? 0 : this.#varint();
    const start = flags & HAS_START ? this.#entryId() : undefined;
    const hardState = flags & HAS_HARD_STATE ? this.#hardState() : undefined;
    const count = this.#varint();
    const entries = count === 0 ? NO_ENTRIES : this.#entries(count, this.#varint());
    return {
      groupId,
      replicaId,
      created: life === IS_CREATED,
      removed: life === IS_REMOVED,
      start,
      hardState,
      entries,
    };
  }

  #checkpointGroup(): GroupCheckpoint {
    const flags = this.#u8();
    if (flags > CHECKPOINT_CARRIED) throw this.#damaged(`a group has the unknown flags ${flags}`);
    const groupId = this.#varint();
    const replicaId = this.#varint();
    if (flags === CHECKPOINT_REMOVED) {
      const hardState = NO_HARD_STATE;
      const start = NO_ENTRY;
      return { groupId, replicaId, removed: true, hardState, start, lastIndex: 0, carried: undefined };
    }
    const hardState = this.#hardState();
    const start = this.#entryId();
    const length = this.#varint();
    const lastIndex = start.index + length;
    const carried = flags === CHECKPOINT_CARRIED ? this.#entries(length, start.index + 1) : undefined;
    return { groupId, replicaId, removed: false, hardState, start, lastIndex, carried };
  }

  /** Reads the terms and lengths of entries. Their data follows all heads. */
  #entries(count: number, firstIndex: number): EntryHead[] {
    // Bound the count by the remaining bytes before allocating.
    if (count > this.#bytes.length - this.#at) throw this.#damaged(`${count} entries do not fit`);
    const entries = new Array<EntryHead>(count);
    let term = 0;
    for (let i = 0; i < count; i++) {
      term += this.#varint();
      const typeAndLength = this.#varint();
      const dataBytes = Math.floor(typeAndLength / 2);
      entries[i] = { term, index: firstIndex + i, type: typeAndLength % 2 === 1 ? 'conf-change' : 'normal', dataBytes };
      this.#dataBytes += dataBytes;
    }
    return entries;
  }

  /** Checks that the entries' data fills the rest of the record, and returns its offset. */
  #dataOffset(): number {
    const restBytes = this.#bytes.length - this.#at;
    if (this.#dataBytes > restBytes) throw this.#damaged('its entries are larger than the record');
    if (this.#dataBytes < restBytes) throw this.#damaged('it has trailing bytes');
    return this.#at;
  }

  #hardState(): HardState {
    return { term: this.#varint(), vote: this.#varint(), commit: this.#varint() };
  }

  #entryId(): EntryId {
    return { term: this.#varint(), index: this.#varint() };
  }

  #incarnation(): string {
    return Uint8Array.from({ length: INCARNATION_BYTES }, () => this.#u8()).toHex();
  }

  #text(): string {
    const length = this.#varint();
    if (length > this.#bytes.length - this.#at) throw this.#damaged('a name is larger than the record');
    this.#at += length;
    try {
      return decoder.decode(this.#bytes.subarray(this.#at - length, this.#at));
    } catch {
      throw this.#damaged('a name is not UTF-8');
    }
  }

  #u8(): number {
    const value = this.#bytes[this.#at++];
    if (value === undefined) throw this.#damaged('the data is truncated');
    return value;
  }

  #varint(): number {
    const next = readVarint(this.#bytes, this.#at, cursor);
    if (next < 0) throw this.#damaged(`a number is ${cursor.problem}`);
    this.#at = next;
    return cursor.value;
  }

  #damaged(what: string): RaftError {
    return corrupt(`the record's checksum is valid, but ${what}`, this.#position);
  }
}
