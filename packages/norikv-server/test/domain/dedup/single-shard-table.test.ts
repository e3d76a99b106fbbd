import { LIMITS } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { SINGLE_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import {
  CLIENT_RETENTION_MS,
  CLIENTS_PER_SHARD_MAX,
  CLOCK_MARGIN_MS,
  DedupTable,
} from '../../../src/domain/dedup/dedup-table.js';
import {
  EvictedClientHistory,
  GENERATION_CLIENTS_MAX,
  GENERATION_MS,
} from '../../../src/domain/dedup/evicted-clients.js';
import type { Outcome } from '../../../src/domain/dedup/outcome.js';

const START_MS = 1_700_000_000_000;
const client = (number: number) => number.toString(16).padStart(32, '0');
const write = (sequence: number, floor = 1, ageMs = 0, clientNumber = 1) => ({
  clientId: client(clientNumber),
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
const recoded = (outcomes: DedupTable): DedupTable => {
  const writer = new ByteWriter();
  outcomes.encode(writer);
  return DedupTable.decode(new ByteReader(writer.view().slice()), outcomes.tracksEvicted);
};
/** A table as entries of this format leave it. */
const outcomesOf = (format: number): DedupTable => {
  const outcomes = new DedupTable();
  if (format > 1) outcomes.trackEvicted(START_MS);
  return outcomes;
};

describe.each([1, 2])('deduplication of entries of format %i', (format) => {
  test('a retry returns the first outcome', () => {
    const outcomes = outcomesOf(format);
    expect(outcomes.admit(write(1), START_MS)).toBe('new');
    outcomes.record(write(1), done(5));
    expect(outcomes.admit(write(1, 1, 300), START_MS + 300)).toEqual(done(5));
    expect(recoded(outcomes).admit(write(1, 1, 300), START_MS + 300)).toEqual(done(5));
  });

  test('an earlier write is not applied twice after its evicted client writes again', () => {
    const outcomes = outcomesOf(format);
    outcomes.admit(write(1), START_MS);
    outcomes.record(write(1), done(1));
    for (let other = 2; other <= CLIENTS_PER_SHARD_MAX + 1; other++) {
      outcomes.record(write(1, 1, 0, other), done(other));
    }
    // Its record was evicted, so the next write creates a new one.
    expect(outcomes.admit(write(2), START_MS + 1)).toBe('new');
    outcomes.record(write(2), done(2000, START_MS + 1));
    expect(outcomes.admit(write(1, 1, 100), START_MS + 100)).toBe('unknown');
    expect(recoded(outcomes).admit(write(1, 1, 100), START_MS + 100)).toBe('unknown');
  });

  test('outcomes below the floor are dropped and such writes refused', () => {
    const outcomes = outcomesOf(format);
    outcomes.record(write(1), done(1));
    outcomes.record(write(2), done(2));
    expect(outcomes.admit(write(3, 3), START_MS)).toBe('new');
    outcomes.record(write(3, 3), done(3));
    expect(outcomes.admit(write(2, 1), START_MS)).toBe('below_floor');
    expect(outcomes.admit(write(3, 3), START_MS)).toEqual(done(3));
    expect(recoded(outcomes).admit(write(1, 1), START_MS)).toBe('below_floor');
  });

  test('a write whose outcome was evicted stays unknown', () => {
    const outcomes = outcomesOf(format);
    const count = LIMITS.outcomesPerClientMax + 1;
    for (let sequence = 1; sequence <= count; sequence++) {
      outcomes.record(write(sequence), done(sequence, START_MS + sequence));
    }
    expect(outcomes.admit(write(1, 1, 5000), START_MS + 5000)).toBe('unknown');
    expect(outcomes.admit(write(1, 1, 0), START_MS + 5000)).toBe('unknown');
    expect(outcomes.admit(write(2, 1, 1), START_MS + 5000)).toEqual(done(2, START_MS + 2));
    expect(recoded(outcomes).admit(write(1), START_MS + 5000)).toBe('unknown');
    expect(outcomes.admit(write(count + 1), START_MS + 5000)).toBe('new');
  });

  test("after the idle timeout a client's retry is unknown and its first attempt is new", () => {
    const outcomes = outcomesOf(format);
    outcomes.record(write(1), done(1));
    const later = START_MS + CLIENT_RETENTION_MS;
    outcomes.record(write(1, 1, 0, 2), done(2, later));
    expect(outcomes.clientCount).toBe(1);
    for (const clockJumpMs of [0, CLOCK_MARGIN_MS]) {
      const retry = write(1, 1, CLIENT_RETENTION_MS);
      expect(recoded(outcomes).admit(retry, later + clockJumpMs)).toBe('unknown');
    }
    expect(outcomes.admit(write(2, 2, 0), later)).toBe('new');
  });

  test('the least recently used client is evicted at the client limit, and its retries are unknown', () => {
    const outcomes = outcomesOf(format);
    for (let number = 1; number <= CLIENTS_PER_SHARD_MAX + 1; number++) {
      outcomes.record(write(1, 1, 0, number), done(number, START_MS));
    }
    expect(outcomes.clientCount).toBe(CLIENTS_PER_SHARD_MAX);
    expect(outcomes.admit(write(1, 1, 1, 2), START_MS)).toEqual(done(2, START_MS));
    expect(outcomes.admit(write(1, 1, 1, 1), START_MS + 1)).toBe('unknown');
    expect(outcomes.admit(write(1, 1, 0, 99_999), START_MS)).toBe('new');
  });

  test("keeps no more outcomes than the group's limit", () => {
    const outcomes = outcomesOf(format);
    const perClient = LIMITS.outcomesPerClientMax;
    const clients = SINGLE_SHARD_LIMITS.totalSizeMax / perClient + 1;
    for (let number = 1; number <= clients; number++) {
      for (let sequence = 1; sequence <= perClient; sequence++) {
        outcomes.record(write(sequence, 1, 0, number), done(sequence));
      }
    }
    expect(outcomes.clientCount).toBe(clients - 1);
    expect(outcomes.admit(write(5, 1, 1, 1), START_MS)).toBe('unknown');
    expect(outcomes.admit(write(5, 1, 1, 2), START_MS)).toEqual(done(5));
  });
});

/** Evicts all earlier clients by writing with as many new ones as the table holds. */
const crowd = (outcomes: DedupTable, first: number, timeMs: number): void => {
  for (let other = first; other < first + CLIENTS_PER_SHARD_MAX; other++) {
    expect(outcomes.admit(write(1, 1, 0, other), timeMs)).toBe('new');
    outcomes.record(write(1, 1, 0, other), done(other, timeMs));
  }
};

describe('a write whose first attempt was delayed', () => {
  test.each([0, 1, 59_000])('is not applied again %i ms after its client was evicted', (laterMs) => {
    const outcomes = outcomesOf(2);
    outcomes.record(write(1, 1, 8000), done(1));
    crowd(outcomes, 10, START_MS + 1);
    const atMs = START_MS + 1 + laterMs;
    expect(recoded(outcomes).admit(write(1), atMs)).toBe('unknown');
    expect(outcomes.admit(write(1), atMs)).toBe('unknown');
    expect(outcomes.admit(write(2), atMs)).toBe('new');
  });

  test('is not applied again after a clock that has jumped ahead', () => {
    const outcomes = outcomesOf(2);
    outcomes.record(write(1), done(1));
    const jumpedMs = START_MS + CLIENT_RETENTION_MS * 10;
    crowd(outcomes, 10, jumpedMs);
    expect(outcomes.admit(write(1), jumpedMs + 1)).toBe('unknown');
  });

  test('is not applied again after its client returned and was evicted again', () => {
    const outcomes = outcomesOf(2);
    for (const sequence of [1, 2]) outcomes.record(write(sequence), done(sequence));
    crowd(outcomes, 10, START_MS + 1);
    expect(outcomes.admit(write(4), START_MS + 2)).toBe('new');
    outcomes.record(write(4), done(4, START_MS + 2));
    expect(outcomes.admit(write(2), START_MS + 3)).toBe('unknown');
    expect(outcomes.admit(write(3), START_MS + 3)).toBe('new');
    crowd(outcomes, 10_000, START_MS + 4);
    for (const sequence of [1, 2, 4]) expect(outcomes.admit(write(sequence), START_MS + 5)).toBe('unknown');
    expect(outcomes.admit(write(5), START_MS + 5)).toBe('new');
  });

  test('is not applied again when one entry has more clients than the table holds', () => {
    const outcomes = outcomesOf(2);
    outcomes.record(write(7), done(1));
    crowd(outcomes, 10, START_MS + 1);
    const entry = [
      write(9),
      ...Array.from({ length: CLIENTS_PER_SHARD_MAX + 9 }, (_, i) => write(1, 1, 0, i + 10_000)),
    ];
    for (const each of entry) expect(outcomes.admit(each, START_MS + 2)).toBe('new');
    for (const each of [...entry.slice(1), entry[0]!]) outcomes.record(each, done(5, START_MS + 2));
    expect(outcomes.admit(write(7), START_MS + 3)).toBe('unknown');
  });
});

test('retries of new clients are applied while other clients are being evicted', () => {
  const outcomes = outcomesOf(2);
  let atMs = START_MS;
  for (let round = 1; round < 20; round++) {
    atMs += GENERATION_MS / 4;
    crowd(outcomes, round * 10_000, atMs);
    expect(outcomes.admit(write(1, 1, 5000, round * 10_000 + 9000), atMs)).toBe('new');
  }
});

test('a client evicted long ago is covered only by the watermark', () => {
  const outcomes = outcomesOf(2);
  outcomes.record(write(1), done(1));
  crowd(outcomes, 10, START_MS);
  for (let turn = 1; turn <= 4; turn++)
    outcomes.record(write(turn, 1, 0, 5), done(turn, START_MS + turn * GENERATION_MS));
  const atMs = START_MS + 5 * GENERATION_MS;
  expect(outcomes.admit(write(1, 1, atMs - START_MS), atMs)).toBe('unknown');
  expect(outcomes.admit(write(2, 1, 5000), atMs)).toBe('new');
});

test('a generation ends early when very many clients are evicted', () => {
  const forgotten = new EvictedClientHistory(START_MS);
  for (let i = 1; i <= GENERATION_CLIENTS_MAX; i++) forgotten.add(client(i), i);
  expect(forgotten.isDue(START_MS)).toBe(true);
  expect(forgotten.rotate(START_MS + 1)).toBe(0);
  expect(forgotten.greatestOf(client(7))).toBe(7);
  expect([forgotten.rotate(START_MS + 2), forgotten.rotate(START_MS + 3)]).toEqual([0, START_MS + 1]);
  expect(forgotten.greatestOf(client(7))).toBe(0);
});
