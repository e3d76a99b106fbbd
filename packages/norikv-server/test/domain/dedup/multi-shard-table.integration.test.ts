// The deduplication table of a multi-shard group has space for all writes that clients can have in flight.
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { MULTI_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import { DedupTable, type DedupVerdict } from '../../../src/domain/dedup/dedup-table.js';
import type { Outcome } from '../../../src/domain/dedup/outcome.js';

const START_MS = 1_700_000_000_000;
/** The SDK's default limit of writes in flight. */
const PENDING_MAX = 65_536;
const MIB = 1024 * 1024;

const clientId = (number: number): string => number.toString(16).padStart(32, '0');
const write = (client: string, sequence: number, floor = 1, ageMs = 0) => ({
  clientId: client,
  sequence,
  floor,
  ageMs,
});
const done = (index: number, timeMs = START_MS): Outcome => ({
  status: 'done',
  term: 1,
  index,
  existed: [true],
  failedOperation: 0,
  timeMs,
});
const encoded = (outcomes: DedupTable): Uint8Array => {
  const writer = new ByteWriter();
  outcomes.encode(writer);
  return writer.view().slice();
};
const decoded = (mark: Uint8Array): DedupTable => DedupTable.decode(new ByteReader(mark), true, MULTI_SHARD_LIMITS);

/** Applies first attempts, some in each entry. */
const apply = (group: DedupTable, client: string, sequences: readonly number[], floor = 1, timeMs = START_MS) => {
  let refused = 0;
  for (const [i, sequence] of sequences.entries()) {
    const one = write(client, sequence, floor);
    if (group.admit(one, timeMs) === 'new') group.record(one, done(1 + (i >> 5), timeMs));
    else refused++;
  }
  expect(refused).toBe(0);
};

/** How many of these retries do not return the first outcome. */
const lost = (group: DedupTable, client: string, sequences: readonly number[]): number => {
  const isAnswer = (verdict: DedupVerdict) => typeof verdict !== 'string';
  return sequences.filter((sequence) => !isAnswer(group.admit(write(client, sequence, 1, 9000), START_MS + 9000)))
    .length;
};

const from = (first: number, count: number): number[] => Array.from({ length: count }, (_, i) => first + i);

test("retries of all of a client's writes in flight return their outcomes, in any order", () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  const sequences = new Rng(1).shuffle(from(1, PENDING_MAX));
  apply(group, clientId(1), sequences);
  expect(lost(group, clientId(1), sequences)).toBe(0);
  expect(lost(decoded(encoded(group)), clientId(1), sequences)).toBe(0);
});

test('keeps the outcomes of 5,000 clients with three writes each and of one client at its limit', () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  const clients = from(1, 5000).map(clientId);
  for (const sequence of [1, 2, 3]) for (const client of clients) apply(group, client, [sequence]);
  const large = clientId(9999);
  const sequences = from(1, PENDING_MAX);
  apply(group, large, sequences);
  for (const each of [group, decoded(encoded(group))]) {
    expect(clients.filter((client) => lost(each, client, [1, 2, 3]) > 0)).toEqual([]);
    expect(lost(each, large, sequences)).toBe(0);
  }
});

test('out-of-order first attempts are applied while older outcomes are evicted', () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  const client = clientId(1);
  // The first write is delayed, which holds back the floor.
  apply(group, client, from(2, 110_000));
  const burst = new Rng(2).shuffle(from(110_002, PENDING_MAX - 1));
  apply(group, client, burst);
  expect(lost(group, client, burst)).toBe(0);
  expect(group.size).toBeLessThanOrEqual(MULTI_SHARD_LIMITS.totalSizeMax);
  // Old outcomes were evicted. Their writes may have been applied, whatever age a duplicate claims.
  expect(group.admit(write(client, 2), START_MS)).toBe('unknown');
  expect(group.admit(write(client, 1, 1, 1), START_MS)).toBe('unknown');
});

test('a client that fills the table loses only its own outcomes', () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  const small = from(1, 1000).map(clientId);
  for (const client of small) apply(group, client, [1, 2]);
  apply(group, clientId(5000), from(1, 180_000));
  expect(group.size).toBeLessThanOrEqual(MULTI_SHARD_LIMITS.totalSizeMax);
  expect(small.filter((client) => lost(group, client, [1, 2]) > 0)).toEqual([]);
  expect(lost(group, clientId(5000), from(180_000 - PENDING_MAX, PENDING_MAX))).toBe(0);
});

test('clients that have been idle for a minute are evicted first', () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  apply(group, clientId(1), from(1, PENDING_MAX));
  const laterMs = START_MS + 60_000;
  apply(group, clientId(2), from(1, PENDING_MAX), 1, laterMs);
  expect(group.clientCount).toBe(1);
  expect(lost(group, clientId(2), from(1, PENDING_MAX))).toBe(0);
  expect(group.admit(write(clientId(1), 7), laterMs)).toBe('unknown');
});

test('any number of clients stays within the size limit, and the latest are kept', () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  for (let client = 1; client <= 40_000; client++) apply(group, clientId(client), [1]);
  expect(group.size).toBeLessThanOrEqual(16 * MIB);
  expect(group.clientCount).toBeGreaterThan(20_000);
  const latest = from(20_001, 20_000).map(clientId);
  expect(latest.filter((client) => lost(group, client, [1]) > 0)).toEqual([]);
  expect(group.admit(write(clientId(1), 1), START_MS)).toBe('unknown');
});

test("the size of a batch's outcome depends on its per-operation results", () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  const existed = new Array<boolean>(100_000).fill(false);
  for (let sequence = 1; sequence <= 100; sequence++) {
    group.record(write(clientId(1), sequence), { ...done(sequence), existed });
  }
  expect(group.size).toBeLessThanOrEqual(MULTI_SHARD_LIMITS.totalSizeMax);
  expect(lost(group, clientId(1), [100])).toBe(0);
});

test('the encoded table is small when entries have many writes', () => {
  const group = new DedupTable(MULTI_SHARD_LIMITS);
  apply(group, clientId(1), from(1, PENDING_MAX));
  expect(encoded(group).length).toBeLessThan(16 * 1024);
  const scattered = new DedupTable(MULTI_SHARD_LIMITS);
  for (let i = 1; i <= PENDING_MAX; i++) {
    scattered.record(write(clientId(1), i * 24), done(i, START_MS + i));
  }
  expect(encoded(scattered).length).toBeLessThan(400 * 1024);
});

test('decoding refuses more outcomes than the limit allows', () => {
  const writer = new ByteWriter();
  for (const field of [0, 1]) writer.varint(field);
  writer.bytes(new Uint8Array(16));
  for (const field of [1, START_MS, 0, 0, 2 ** 40]) writer.varint(field);
  // They form a single run.
  for (const byte of [0x04, 0]) writer.u8(byte);
  writer.varint(2 ** 40);
  expect(() => decoded(writer.view())).toThrow(RangeError);
});

test('a single group keeps the result of every write that a leader admits at once, from all its connections', () => {
  const [CONNECTIONS, WRITES] = [4096, 100_000];
  const outcomes = new DedupTable(MULTI_SHARD_LIMITS);
  const writes = Array.from({ length: WRITES }, (_, i) =>
    write(clientId(i % CONNECTIONS), 1 + Math.floor(i / CONNECTIONS)),
  );
  for (const [index, each] of writes.entries()) outcomes.record(each, done(index));
  expect(writes.filter((each, index) => outcomes.outcomeOf(each)?.index !== index)).toEqual([]);
});
