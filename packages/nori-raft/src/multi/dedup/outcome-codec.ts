// Encodes the deduplication table for marks and snapshots (docs/formats/raft-outcomes.md). Decoding is strict: the
// result is within the limits, is consistent, and encodes to the same bytes.
import { corruptState, RaftError, REPLACE_REPLICA } from '../../errors.js';
import { varintSize } from '../../varint.js';
import { badFrame, WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';
import { type EvictedGeneration, type EvictedState, GENERATIONS } from './evicted-clients.js';
import {
  CLOCK_MARGIN_MS,
  type ClientRecord,
  type OutcomeLimits,
  type OutcomeSlot,
  type OutcomeState,
} from './outcome-table.js';
import { CLIENT_ID_BYTES, readClient, TIME_MAX_MS, writeClient } from './request-codec.js';

/** Format 2 includes evicted clients. Format 1 is for groups that have only seen version 1 requests. */
const FORMAT = 2;
const FORMAT_WITHOUT_EVICTED = 1;
/** A client's ID, five numbers and a count, each of at least one byte. */
const CLIENT_BYTES_MIN = CLIENT_ID_BYTES + 6;
const VARINT_BYTES_MAX = 8;

/** The table's state as of a log index. */
export interface IndexedOutcomes {
  readonly index: number;
  readonly state: OutcomeState;
}

export function encodeOutcomes({ index, state }: IndexedOutcomes): Uint8Array {
  const { timeMs, watermarkMs, clients, evicted = [] } = state;
  let size = 1 + varintSize(index) + varintSize(timeMs) + varintSize(watermarkMs) + varintSize(clients.size);
  for (const record of clients.values()) size += clientSize(record);
  for (const generation of evicted) size += generationSize(generation);
  const out = new WireWriter(size);
  out.u8(evicted.length > 0 ? FORMAT : FORMAT_WITHOUT_EVICTED);
  for (const number of [index, timeMs, watermarkMs, clients.size]) out.varint(number);
  for (const [client, record] of clients) {
    writeClient(out, client);
    for (const number of numbersOf(record)) out.varint(number);
    for (const [sequence, { result }] of record.outcomes) {
      out.varint(sequence);
      out.varint(result === undefined ? 0 : result.length + 1);
      if (result !== undefined) out.raw(result);
    }
  }
  for (const { sinceMs, clients, sequences, count } of evicted) {
    out.varint(sinceMs);
    out.varint(count);
    for (let i = 0; i < count; i++) {
      writeClient(out, clients[i]!);
      out.varint(sequences[i]!);
    }
  }
  return out.bytes;
}

/** Upper bound of an encoded state. */
export function outcomeBytesMax({ clientsMax, outcomesMax, evictedMax, resultBytesMax }: OutcomeLimits): number {
  const client = CLIENT_ID_BYTES + 6 * VARINT_BYTES_MAX;
  const evicted = CLIENT_ID_BYTES + VARINT_BYTES_MAX;
  const generation = 2 * VARINT_BYTES_MAX + (evictedMax + clientsMax) * evicted;
  const outcome = 2 * VARINT_BYTES_MAX + resultBytesMax;
  return 1 + 4 * VARINT_BYTES_MAX + clientsMax * client + outcomesMax * outcome + GENERATIONS * generation;
}

/** @throws RaftError RAFT_CORRUPT_STATE, RAFT_UNSUPPORTED_FORMAT */
export function decodeOutcomes(bytes: Uint8Array, limits: OutcomeLimits): IndexedOutcomes {
  if (bytes.length > 0 && bytes[0] !== FORMAT && bytes[0] !== FORMAT_WITHOUT_EVICTED) {
    throw new RaftError(
      'RAFT_UNSUPPORTED_FORMAT',
      `The deduplication table has the unsupported format ${bytes[0]}. Upgrade this node.`,
    );
  }
  try {
    return readOutcomes(new WireReader(bytes), limits);
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    throw corruptState('The deduplication table is corrupt.', REPLACE_REPLICA, error);
  }
}

function clientSize(record: ClientRecord): number {
  let size = CLIENT_ID_BYTES;
  for (const number of numbersOf(record)) size += varintSize(number);
  for (const [sequence, { result }] of record.outcomes) {
    size += varintSize(sequence) + (result === undefined ? 1 : varintSize(result.length + 1) + result.length);
  }
  return size;
}

function generationSize({ sinceMs, sequences, count }: EvictedGeneration): number {
  let size = varintSize(sinceMs) + varintSize(count) + count * CLIENT_ID_BYTES;
  for (let i = 0; i < count; i++) size += varintSize(sequences[i]!);
  return size;
}

function numbersOf({ floor, lastIndex, lastTimeMs, evictedSequence, watermarkMs, outcomes }: ClientRecord): number[] {
  return [floor, lastIndex, lastTimeMs, evictedSequence, watermarkMs, outcomes.size];
}

function readOutcomes(reader: WireReader, limits: OutcomeLimits): IndexedOutcomes {
  const format = reader.u8();
  const index = reader.varint();
  const timeMs = reader.varint();
  const watermarkMs = reader.varint();
  if (timeMs > TIME_MAX_MS) throw badFrame(reader.at, 'a time is out of range');
  if (watermarkMs > timeMs + CLOCK_MARGIN_MS) throw badFrame(reader.at, 'a watermark is too far ahead');
  const count = reader.count(limits.clientsMax, CLIENT_BYTES_MIN);
  const clients = new Map<string, ClientRecord>();
  let lastIndex = 0;
  let outcomesLeft = limits.outcomesMax;
  for (let i = 0; i < count; i++) {
    const client = readClient(reader);
    const record = readRecord(reader, limits, outcomesLeft);
    if (clients.has(client)) throw badFrame(reader.at, 'a client appears twice');
    if (record.lastIndex <= lastIndex) throw badFrame(reader.at, 'clients are out of order');
    if (record.lastTimeMs > timeMs || record.watermarkMs > watermarkMs) throw badFrame(reader.at, 'a time is too late');
    lastIndex = record.lastIndex;
    outcomesLeft -= record.outcomes.size;
    clients.set(client, record);
  }
  if (lastIndex > index) throw badFrame(reader.at, 'an index is too high');
  const evicted = format === FORMAT ? readEvicted(reader, limits, timeMs) : undefined;
  if (reader.left > 0) throw badFrame(reader.at, 'there are trailing bytes');
  return { index, state: { timeMs, watermarkMs, clients, evicted } };
}

function readEvicted(reader: WireReader, limits: OutcomeLimits, timeMs: number): EvictedState {
  let endMs = timeMs;
  return Array.from({ length: GENERATIONS }, () => {
    const sinceMs = reader.varint();
    if (sinceMs > endMs) throw badFrame(reader.at, 'generations of evicted clients are out of order');
    endMs = sinceMs;
    // One request may evict many clients at once.
    const count = reader.count(limits.evictedMax + limits.clientsMax, CLIENT_ID_BYTES + 1);
    const clients: string[] = [];
    const sequences: number[] = [];
    for (let i = 0; i < count; i++) {
      clients.push(readClient(reader));
      sequences.push(reader.varint());
    }
    return { sinceMs, clients, sequences, count };
  });
}

function readRecord(reader: WireReader, limits: OutcomeLimits, outcomesLeft: number): ClientRecord {
  const floor = reader.varint();
  const lastIndex = reader.varint();
  const lastTimeMs = reader.varint();
  const evictedSequence = reader.varint();
  const watermarkMs = reader.varint();
  if (floor === 0) throw badFrame(reader.at, 'a floor is below 1');
  const count = reader.count(Math.min(limits.outcomesPerClientMax, outcomesLeft), 2);
  const outcomes = new Map<number, OutcomeSlot>();
  for (let i = 0; i < count; i++) {
    const sequence = reader.varint();
    if (sequence < floor || outcomes.has(sequence))
      throw badFrame(reader.at, `sequence ${sequence} is a duplicate or below the floor`);
    outcomes.set(sequence, { result: readResult(reader, limits) });
  }
  return { floor, lastIndex, lastTimeMs, evictedSequence, watermarkMs, outcomes };
}

function readResult(reader: WireReader, { resultBytesMax }: OutcomeLimits): Uint8Array | undefined {
  const length = reader.varint() - 1;
  if (length < 0) return undefined;
  if (length > resultBytesMax) throw badFrame(reader.at, 'a result is too long');
  if (length > reader.left) throw badFrame(reader.at, 'a result is truncated');
  const { at } = reader;
  reader.at += length;
  // Copy, so that the result does not keep the whole buffer alive.
  return reader.bytes.slice(at, reader.at);
}
