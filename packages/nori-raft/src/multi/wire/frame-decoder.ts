// Decodes frames (docs/formats/raft-frame.md). The input is untrusted: each count is checked against the limits and the
// remaining bytes before anything is allocated. Entry data is not copied.
import { MessageRecord, NO_ENTRIES } from '../../core/message.js';
import type { Entry, MessageType, Snapshot } from '../../types.js';
import { isPlain } from './frame-encoder.js';
import {
  ACK_STATUSES,
  COLUMNS,
  DEFAULT_FRAME_LIMITS,
  ENTRY_FLAG,
  ENTRY_HEAD_BYTES_MIN,
  emptyHeartbeat,
  FRAME_KIND,
  FRAME_TYPES,
  FRAME_VERSION,
  type FrameLimits,
  type FrameVisitor,
  GROUP_ID_END,
  MESSAGE_BYTES_MIN,
  MESSAGE_FLAG,
  TERM_QUERY_BYTES_MIN,
  type TermQuery,
} from './frame-format.js';
import { readSnapshotHead } from './snapshot-head-codec.js';
import { badFrame, checkCount, WireReader } from './wire-reader.js';

const EMPTY = new Uint8Array(0);

/**
 * Passes the contents of a frame to `visitor`. Entry and chunk data are views of the frame, which must not change
 * afterwards. Some messages may have been visited before a later one turns out to be malformed.
 * @throws RaftError RAFT_BAD_FRAME, and whatever the visitor throws
 */
export function decodeFrame(frame: Uint8Array, visitor: FrameVisitor, limits: Partial<FrameLimits> = {}): void {
  const max: FrameLimits = { ...DEFAULT_FRAME_LIMITS, ...limits };
  if (frame.length > max.frameBytesMax)
    throw badFrame(0, `${frame.length} bytes are over the limit of ${max.frameBytesMax}`);
  const reader = new WireReader(frame);
  const version = reader.u8();
  if (version !== FRAME_VERSION) throw badFrame(0, `version ${version} is unknown`);
  const kind = reader.u8();
  if (kind === FRAME_KIND.messages) readMessages(reader, visitor, max);
  else if (kind === FRAME_KIND.snapshotChunk) readSnapshotChunk(reader, visitor);
  else if (kind === FRAME_KIND.snapshotAck) readSnapshotAck(reader, visitor);
  else if (kind === FRAME_KIND.confirmationRequest) readConfirmationRequest(reader, visitor);
  else if (kind === FRAME_KIND.confirmationResponse) readConfirmationResponse(reader, visitor);
  else throw badFrame(1, `kind ${kind} is unknown`);
}

function readMessages(reader: WireReader, visitor: FrameVisitor, max: FrameLimits): void {
  const current = reader.u32();
  const heartbeats = reader.u32();
  const responses = reader.u32();
  const others = reader.u32();
  const dataBytes = reader.u32();
  checkCount(current + heartbeats + responses + others, max.messagesMax, Infinity, 2);
  checkCount(dataBytes, Infinity, reader.left, 18);
  reader.end -= dataBytes;
  const clock = reader.varint();
  const echo = reader.varint();
  const bytes = (current + heartbeats + responses) * COLUMNS + others * MESSAGE_BYTES_MIN;
  if (bytes > reader.left) throw badFrame(2, 'the message count exceeds the remaining bytes');
  visitor.times?.(clock, echo);
  readColumns(reader, 'heartbeat', true, current, visitor);
  readColumns(reader, 'heartbeat', false, heartbeats, visitor);
  readColumns(reader, 'heartbeat-response', false, responses, visitor);
  const data: DataCursor = { bytes: reader.bytes, at: reader.end, entriesLeft: max.entriesMax };
  for (let i = 0; i < others; i++) readMessage(reader, data, visitor);
  if (reader.left > 0) throw badFrame(reader.at, 'there are trailing bytes');
  if (data.at !== data.bytes.length) throw badFrame(data.at, 'there is trailing entry data');
}

/** Offset of the next entry's data, and how many more entries are allowed. */
interface DataCursor {
  readonly bytes: Uint8Array;
  at: number;
  entriesLeft: number;
}

/** Reused between calls, as is the heartbeat object that visitors receive. */
let scratch: number[] = [];
const reusedHeartbeat = emptyHeartbeat();

function readColumns(
  reader: WireReader,
  type: MessageType,
  isCurrent: boolean,
  count: number,
  visitor: FrameVisitor,
): void {
  if (count === 0) return;
  // Not a Float64Array, which would turn small integers into heap numbers.
  const columns = scratch;
  scratch = [];
  let groupId = 0;
  for (let i = 0; i < count; i++) {
    const { at } = reader;
    const zigzagged = reader.varint();
    groupId += zigzagged % 2 === 0 ? zigzagged / 2 : -(zigzagged + 1) / 2;
    if (groupId < 0 || groupId >= GROUP_ID_END) throw badFrame(at, 'a group id is out of range');
    columns[i] = groupId;
  }
  for (let i = count; i < count * COLUMNS; i++) columns[i] = reader.varint();
  for (let i = 0; i < count; i++) {
    let at = i;
    const id = columns[at]!;
    const from = columns[(at += count)]!;
    const to = columns[(at += count)]!;
    const term = columns[(at += count)]!;
    const commit = columns[(at += count)]!;
    const context = columns[(at += count)]!;
    const transfer = columns[at + count]!;
    if (visitor.heartbeat !== undefined) {
      reusedHeartbeat.isResponse = type !== 'heartbeat';
      reusedHeartbeat.isCurrent = isCurrent;
      reusedHeartbeat.groupId = id;
      reusedHeartbeat.from = from;
      reusedHeartbeat.to = to;
      reusedHeartbeat.term = term;
      reusedHeartbeat.commit = commit;
      reusedHeartbeat.context = context;
      reusedHeartbeat.transfer = transfer;
      if (visitor.heartbeat(reusedHeartbeat)) continue;
    }
    visitor.message(
      id,
      new MessageRecord(type, from, to, term, 0, 0, commit, NO_ENTRIES, false, 0, undefined, context, transfer),
      isCurrent,
    );
  }
  scratch = columns;
}

function readMessage(reader: WireReader, data: DataCursor, visitor: FrameVisitor): void {
  const start = reader.at;
  const type = FRAME_TYPES[reader.u8()];
  if (type === undefined) throw badFrame(start, 'the type of a message is unknown');
  const flags = reader.flags(MESSAGE_FLAG.all);
  const groupId = readGroupId(reader);
  const from = reader.varint();
  const to = reader.varint();
  const term = reader.varint();
  const index = reader.varint();
  const logTerm = reader.varint();
  const commit = reader.varint();
  const rejectHint = reader.varint();
  const context = reader.varint();
  const transfer = reader.varint();
  const count = reader.count(data.entriesLeft, ENTRY_HEAD_BYTES_MIN);
  data.entriesLeft -= count;
  const snapshot: Snapshot | undefined =
    (flags & MESSAGE_FLAG.snapshot) === 0 ? undefined : withoutData(readSnapshotHead(reader));
  const entries = count === 0 ? NO_ENTRIES : readEntries(reader, data, count, index, term);
  const reject = (flags & MESSAGE_FLAG.reject) !== 0;
  const message = new MessageRecord(
    type,
    from,
    to,
    term,
    index,
    logTerm,
    commit,
    entries,
    reject,
    rejectHint,
    snapshot,
    context,
    transfer,
  );
  if (isPlain(message)) throw badFrame(start, 'a plain heartbeat is not in the columns');
  visitor.message(groupId, message, false);
}

function readEntries(
  reader: WireReader,
  data: DataCursor,
  count: number,
  before: number,
  messageTerm: number,
): Entry[] {
  const entries = new Array<Entry>(count);
  let index = before;
  let term = messageTerm;
  for (let i = 0; i < count; i++) {
    const start = reader.at;
    const flags = reader.flags(ENTRY_FLAG.all);
    const expected = index + 1;
    index = (flags & ENTRY_FLAG.index) === 0 ? expected : reader.varint();
    const ownTerm = (flags & ENTRY_FLAG.term) === 0 ? term : reader.varint();
    if ((flags & ENTRY_FLAG.index) !== 0 && index === expected) throw badFrame(start, 'an index is redundant');
    if ((flags & ENTRY_FLAG.term) !== 0 && ownTerm === term) throw badFrame(start, 'a term is redundant');
    if (index > Number.MAX_SAFE_INTEGER) throw badFrame(start, 'an index is above 2^53 - 1');
    term = ownTerm;
    const length = checkCount(reader.varint(), Infinity, data.bytes.length - data.at, start);
    entries[i] = {
      term,
      index,
      type: (flags & ENTRY_FLAG.confChange) === 0 ? 'normal' : 'conf-change',
      data: length === 0 ? EMPTY : data.bytes.subarray(data.at, data.at + length),
    };
    data.at += length;
  }
  return entries;
}

function readSnapshotChunk(reader: WireReader, visitor: FrameVisitor): void {
  const last = reader.flags(1) !== 0;
  const groupId = readGroupId(reader);
  const from = reader.varint();
  const to = reader.varint();
  const term = reader.varint();
  const snapshot = readSnapshotHead(reader);
  const streamId = reader.varint();
  const offset = reader.varint();
  const bytes = reader.bytes.subarray(reader.at);
  visitor.snapshotChunk({ groupId, from, to, term, snapshot, streamId, offset, last, bytes });
}

function readSnapshotAck(reader: WireReader, visitor: FrameVisitor): void {
  const status = ACK_STATUSES[reader.u8()];
  if (status === undefined) throw badFrame(2, 'the status is unknown');
  const groupId = readGroupId(reader);
  const from = reader.varint();
  const to = reader.varint();
  const streamId = reader.varint();
  const offset = reader.varint();
  if (reader.left > 0) throw badFrame(reader.at, 'there are trailing bytes');
  visitor.snapshotAck({ groupId, from, to, streamId, status, offset });
}

function readConfirmationRequest(reader: WireReader, visitor: FrameVisitor): void {
  const id = reader.varint();
  const queries: TermQuery[] = [];
  for (let left = reader.count(Infinity, TERM_QUERY_BYTES_MIN); left > 0; left--) {
    queries.push({ groupId: readGroupId(reader), from: reader.varint(), to: reader.varint(), term: reader.varint() });
  }
  if (reader.left > 0) throw badFrame(reader.at, 'there are trailing bytes');
  visitor.confirmationRequest?.(id, queries);
}

function readConfirmationResponse(reader: WireReader, visitor: FrameVisitor): void {
  const id = reader.varint();
  const isConfirmed = reader.flags(1) !== 0;
  if (reader.left > 0) throw badFrame(reader.at, 'there are trailing bytes');
  visitor.confirmationResponse?.(id, isConfirmed);
}

function readGroupId(reader: WireReader): number {
  const { at } = reader;
  const groupId = reader.varint();
  if (groupId >= GROUP_ID_END) throw badFrame(at, 'a group id is out of range');
  return groupId;
}

function withoutData(head: Omit<Snapshot, 'data'>): Snapshot {
  return { ...head, data: EMPTY };
}
