// Encodes frames (docs/formats/raft-frame.md). Sizes are computed as messages are added, so a frame takes one
// allocation and entry data is copied once.
import { RaftError } from '../../errors.js';
import type { Entry, Message, MessageType } from '../../types.js';
import { varintSize } from '../../varint.js';
import {
  ACK_STATUSES,
  COLUMNS,
  DEFAULT_FRAME_LIMITS,
  ENTRY_FLAG,
  ENTRY_HEAD_BYTES_MIN,
  FRAME_KIND,
  FRAME_TYPES,
  FRAME_VERSION,
  type FrameLimits,
  GROUP_ID_END,
  type HeartbeatNumbers,
  MESSAGE_FLAG,
  MESSAGES_HEADER_BYTES,
  type SnapshotAck,
  type SnapshotChunk,
  type TermQuery,
} from './frame-format.js';
import { snapshotHeadSize, writeSnapshotHead } from './snapshot-head-codec.js';
import { WireWriter, zigzag } from './wire-writer.js';

const TYPE_CODES = new Map(FRAME_TYPES.map((type, code) => [type, code]));

/** Upper bound for a message without its entries and configuration: type, flags and eleven numbers. */
const MESSAGE_BYTES_MAX = 2 + 11 * 8;
/** Flags and three numbers. */
const ENTRY_HEAD_BYTES_MAX = 25;

/** The fields of a heartbeat or heartbeat response that are stored in columns. */
export type HeartbeatColumns = Pick<Message, 'from' | 'to' | 'term' | 'commit' | 'context' | 'transfer'>;

/** The heartbeats or responses of one section, as a flat list of numbers. */
class ColumnSection {
  /** Only the first `length` are in use. The array is not shrunk, so that it need not grow again. */
  readonly numbers: number[] = [];
  length = 0;
  lastGroupId = 0;

  get count(): number {
    return this.length / COLUMNS;
  }

  /** @returns the encoded size */
  add(groupId: number, m: HeartbeatColumns): number {
    const bytes = columnsSize(groupId - this.lastGroupId, m);
    const { numbers } = this;
    let at = this.length;
    numbers[at++] = groupId;
    numbers[at++] = m.from;
    numbers[at++] = m.to;
    numbers[at++] = m.term;
    numbers[at++] = m.commit;
    numbers[at++] = m.context;
    numbers[at++] = m.transfer;
    this.length = at;
    this.lastGroupId = groupId;
    return bytes;
  }

  clear(): void {
    this.length = 0;
    this.lastGroupId = 0;
  }
}

/** The messages of one section, with their group IDs. */
class Section {
  readonly groupIds: number[] = [];
  readonly messages: Message[] = [];

  add(groupId: number, message: Message): void {
    this.groupIds.push(groupId);
    this.messages.push(message);
  }

  clear(): void {
    this.groupIds.length = 0;
    this.messages.length = 0;
  }
}

/**
 * Collects messages for one node into a frame. Messages and their entry data must not change until
 * {@link FrameEncoder.finish}, after which the encoder can be reused.
 *
 * A `snapshot` message is encoded without the snapshot's data; see {@link encodeSnapshotChunk}.
 */
export class FrameEncoder {
  readonly #limits: FrameLimits;
  readonly #current = new ColumnSection();
  readonly #heartbeats = new ColumnSection();
  readonly #responses = new ColumnSection();
  readonly #others = new Section();
  #bytes = MESSAGES_HEADER_BYTES;
  #dataBytes = 0;
  #entries = 0;
  #clock = 0;
  #echo = 0;

  constructor(limits: Partial<FrameLimits> = {}) {
    this.#limits = { ...DEFAULT_FRAME_LIMITS, ...limits };
  }

  /** Size of the frame if it were finished now. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Messages added since the last frame. */
  get messageCount(): number {
    return this.#current.count + this.#heartbeats.count + this.#responses.count + this.#others.messages.length;
  }

  /** Sets the frame's timestamps. The echo must precede its first message. See `FrameVisitor.times`. */
  setTimes(clock: number, echo: number = this.#echo): void {
    this.#bytes += varintSize(clock) + varintSize(echo) - varintSize(this.#clock) - varintSize(this.#echo);
    this.#clock = clock;
    this.#echo = echo;
  }

  #fits(message: Message, dataBytes: number): boolean {
    const { frameBytesMax, messagesMax, entriesMax } = this.#limits;
    if (this.messageCount >= messagesMax || this.#entries + message.entries.length > entriesMax) return false;
    let bytes = this.#bytes + MESSAGE_BYTES_MAX + message.entries.length * ENTRY_HEAD_BYTES_MAX + dataBytes;
    if (message.snapshot !== undefined) bytes += snapshotHeadSize(message.snapshot);
    return bytes <= frameBytesMax;
  }

  /**
   * @param isCurrent for heartbeats, see {@link HeartbeatNumbers.isCurrent}
   * @throws RaftError RAFT_MISUSE if a field is invalid or the message does not fit; it is then not added
   */
  add(groupId: number, message: Message, isCurrent = false): void {
    if (!this.offer(groupId, message, isCurrent)) {
      throw new RaftError('RAFT_MISUSE', 'The message does not fit in the frame.');
    }
  }

  /** Like {@link FrameEncoder.add}, but returns false if the message does not fit. */
  offer(groupId: number, message: Message, isCurrent = false): boolean {
    checkGroupId(groupId);
    const dataBytes = dataSize(message.entries);
    if (!this.#fits(message, dataBytes)) return false;
    if (isPlain(message)) {
      this.#bytes += this.#columns(message.type !== 'heartbeat', isCurrent).add(groupId, message);
      return true;
    }
    this.#bytes += messageSize(groupId, message) + dataBytes;
    this.#dataBytes += dataBytes;
    this.#entries += message.entries.length;
    this.#others.add(groupId, message);
    return true;
  }

  /** Whether one more heartbeat or heartbeat response fits. */
  get fitsHeartbeat(): boolean {
    const { frameBytesMax, messagesMax } = this.#limits;
    return this.messageCount < messagesMax && this.#bytes + MESSAGE_BYTES_MAX <= frameBytesMax;
  }

  /** Adds a heartbeat or heartbeat response. Check {@link FrameEncoder.fitsHeartbeat} first. */
  addHeartbeat(heartbeat: Readonly<HeartbeatNumbers>): void {
    this.#bytes += this.#columns(heartbeat.isResponse, heartbeat.isCurrent).add(heartbeat.groupId, heartbeat);
  }

  #columns(isResponse: boolean, isCurrent: boolean): ColumnSection {
    if (isResponse) return this.#responses;
    return isCurrent ? this.#current : this.#heartbeats;
  }

  /** Returns the frame in a new buffer, and resets the encoder. */
  finish(): Uint8Array {
    const out = new WireWriter(this.#bytes);
    out.u8(FRAME_VERSION);
    out.u8(FRAME_KIND.messages);
    out.u32(this.#current.count);
    out.u32(this.#heartbeats.count);
    out.u32(this.#responses.count);
    out.u32(this.#others.messages.length);
    out.u32(this.#dataBytes);
    out.varint(this.#clock);
    out.varint(this.#echo);
    writeColumns(out, this.#current);
    writeColumns(out, this.#heartbeats);
    writeColumns(out, this.#responses);
    const { groupIds, messages } = this.#others;
    for (let i = 0; i < messages.length; i++) writeMessage(out, groupIds[i]!, messages[i]!);
    for (let i = 0; i < messages.length; i++) {
      const { entries } = messages[i]!;
      for (let j = 0; j < entries.length; j++) out.raw(entries[j]!.data);
    }
    if (out.at !== this.#bytes)
      throw new RaftError('RAFT_MISUSE', 'A message was changed after it was added to a frame.');
    this.clear();
    return out.bytes;
  }

  clear(): void {
    this.#current.clear();
    this.#heartbeats.clear();
    this.#responses.clear();
    this.#others.clear();
    this.#clock = 0;
    this.#echo = 0;
    this.#bytes = MESSAGES_HEADER_BYTES;
    this.#dataBytes = 0;
    this.#entries = 0;
  }
}

/** @throws RaftError RAFT_MISUSE if a number or the configuration is invalid */
export function encodeSnapshotChunk(chunk: SnapshotChunk): Uint8Array {
  const { groupId, from, to, term, snapshot, streamId, offset, last, bytes } = chunk;
  checkGroupId(groupId);
  let size = 3 + varintSize(groupId) + varintSize(from) + varintSize(to) + varintSize(term);
  size += snapshotHeadSize(snapshot) + varintSize(streamId) + varintSize(offset) + bytes.length;
  const out = new WireWriter(size);
  out.u8(FRAME_VERSION);
  out.u8(FRAME_KIND.snapshotChunk);
  out.u8(last ? 1 : 0);
  out.varint(groupId);
  out.varint(from);
  out.varint(to);
  out.varint(term);
  writeSnapshotHead(out, snapshot);
  out.varint(streamId);
  out.varint(offset);
  out.raw(bytes);
  return out.bytes;
}

/** @throws RaftError RAFT_MISUSE if a number or the status is invalid */
export function encodeSnapshotAck(ack: SnapshotAck): Uint8Array {
  const status = ACK_STATUSES.indexOf(ack.status);
  if (status < 1) throw new RaftError('RAFT_MISUSE', `"${String(ack.status)}" is not a valid status.`);
  checkGroupId(ack.groupId);
  const numbers = [ack.groupId, ack.from, ack.to, ack.streamId, ack.offset];
  const out = new WireWriter(numbers.reduce((size, number) => size + varintSize(number), 3));
  out.u8(FRAME_VERSION);
  out.u8(FRAME_KIND.snapshotAck);
  out.u8(status);
  for (const number of numbers) out.varint(number);
  return out.bytes;
}

export function encodeConfirmationRequest(id: number, queries: readonly TermQuery[]): Uint8Array {
  let size = 2 + varintSize(id) + varintSize(queries.length);
  for (const { groupId, from, to, term } of queries) {
    size += varintSize(groupId) + varintSize(from) + varintSize(to) + varintSize(term);
  }
  const out = new WireWriter(size);
  out.u8(FRAME_VERSION);
  out.u8(FRAME_KIND.confirmationRequest);
  out.varint(id);
  out.varint(queries.length);
  for (const { groupId, from, to, term } of queries) {
    out.varint(groupId);
    out.varint(from);
    out.varint(to);
    out.varint(term);
  }
  return out.bytes;
}

export function encodeConfirmationResponse(id: number, isConfirmed: boolean): Uint8Array {
  const out = new WireWriter(3 + varintSize(id));
  out.u8(FRAME_VERSION);
  out.u8(FRAME_KIND.confirmationResponse);
  out.varint(id);
  out.u8(isConfirmed ? 1 : 0);
  return out.bytes;
}

/** Whether a message is stored in columns: a heartbeat or heartbeat response that uses no other field. */
export function isPlain(m: Message): boolean {
  return (
    (m.type === 'heartbeat' || m.type === 'heartbeat-response') &&
    m.index === 0 &&
    m.logTerm === 0 &&
    m.rejectHint === 0 &&
    !m.reject &&
    m.entries.length === 0 &&
    m.snapshot === undefined
  );
}

function checkGroupId(groupId: number): void {
  if (!Number.isSafeInteger(groupId) || groupId < 0 || groupId >= GROUP_ID_END) {
    throw new RaftError('RAFT_MISUSE', `${groupId} is not a valid group ID.`);
  }
}

function columnsSize(difference: number, m: HeartbeatColumns): number {
  return (
    varintSize(zigzag(difference)) +
    varintSize(m.from) +
    varintSize(m.to) +
    varintSize(m.term) +
    varintSize(m.commit) +
    varintSize(m.context) +
    varintSize(m.transfer)
  );
}

function writeColumns(out: WireWriter, { numbers, length }: ColumnSection): void {
  let before = 0;
  for (let i = 0; i < length; i += COLUMNS) {
    const groupId = numbers[i]!;
    out.varint(zigzag(groupId - before));
    before = groupId;
  }
  for (let column = 1; column < COLUMNS; column++) {
    for (let i = column; i < length; i += COLUMNS) out.varint(numbers[i]!);
  }
}

function typeCode(type: MessageType): number {
  const code = TYPE_CODES.get(type);
  if (code === undefined) throw new RaftError('RAFT_MISUSE', `"${String(type)}" is not a valid message type.`);
  return code;
}

function messageSize(groupId: number, m: Message): number {
  typeCode(m.type);
  let size = 2 + varintSize(groupId) + varintSize(m.from) + varintSize(m.to) + varintSize(m.term);
  size += varintSize(m.index) + varintSize(m.logTerm) + varintSize(m.commit) + varintSize(m.rejectHint);
  size += varintSize(m.context) + varintSize(m.transfer) + varintSize(m.entries.length);
  if (m.snapshot !== undefined) size += snapshotHeadSize(m.snapshot);
  const { entries } = m;
  let { index, term } = m;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    size += ENTRY_HEAD_BYTES_MIN - 1 + varintSize(entry.data.length);
    // Always computed, because it also validates the index.
    const indexSize = varintSize(entry.index);
    if (entry.index !== index + 1) size += indexSize;
    if (entry.term !== term) size += varintSize(entry.term);
    index = entry.index;
    term = entry.term;
  }
  return size;
}

function writeMessage(out: WireWriter, groupId: number, m: Message): void {
  out.u8(typeCode(m.type));
  out.u8((m.reject ? MESSAGE_FLAG.reject : 0) | (m.snapshot === undefined ? 0 : MESSAGE_FLAG.snapshot));
  out.varint(groupId);
  out.varint(m.from);
  out.varint(m.to);
  out.varint(m.term);
  out.varint(m.index);
  out.varint(m.logTerm);
  out.varint(m.commit);
  out.varint(m.rejectHint);
  out.varint(m.context);
  out.varint(m.transfer);
  out.varint(m.entries.length);
  if (m.snapshot !== undefined) writeSnapshotHead(out, m.snapshot);
  const { entries } = m;
  let { index, term } = m;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    const hasIndex = entry.index !== index + 1;
    const hasTerm = entry.term !== term;
    const type = entry.type === 'conf-change' ? ENTRY_FLAG.confChange : 0;
    out.u8(type | (hasIndex ? ENTRY_FLAG.index : 0) | (hasTerm ? ENTRY_FLAG.term : 0));
    if (hasIndex) out.varint(entry.index);
    if (hasTerm) out.varint(entry.term);
    out.varint(entry.data.length);
    index = entry.index;
    term = entry.term;
  }
}

function dataSize(entries: readonly Entry[]): number {
  let size = 0;
  for (let i = 0; i < entries.length; i++) size += entries[i]!.data.length;
  return size;
}
