// The writes of an import, against a model of a cluster that delays, reorders, refuses and loses them.
import { Rng, seedFromEnv, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { ImportRow } from '../../../src/backup/transfer/import-row.js';
import { type PutTarget, RowWriter, type RowWriterOptions } from '../../../src/backup/transfer/row-writer.js';

const seed = seedFromEnv();

const failure = (code: string): Error => Object.assign(new Error(code), { code });

const rowsOf = (count: number, keyOf: (i: number) => string, value?: string): ImportRow[] =>
  Array.from({ length: count }, (_, i) => ({ key: keyOf(i), value: value ?? `v${i}`, expiresAtMs: 0, line: i + 1 }));

/** Returns the writer's counts, or its error. */
const run = async (
  rows: readonly ImportRow[],
  clock: VirtualClock,
  target: PutTarget,
  options: Partial<RowWriterOptions> = {},
): Promise<unknown> => {
  const writer = new RowWriter({ target, clock, ifAbsent: false, retryForMs: 60_000, ...options });
  const result = writer
    .write(rows)
    .then(() => writer.finish())
    .then(
      () => writer.counts,
      (error: unknown) => error,
    );
  await clock.runUntilIdleAsync();
  return result;
};

const sleep = (clock: VirtualClock, ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve));

/** Like a Raft group, it applies a write that has timed out unless a later write has raised the floor above it. */
const unreliableCluster = (rng: Rng, clock: VirtualClock, stored: Map<unknown, unknown>): PutTarget => {
  const unsettled = new Set<number>();
  let sequences = 0;
  let storedFloor = 0;
  return {
    put: async (key, value, { ifAbsent }) => {
      const sequence = ++sequences;
      const floor = Math.min(...unsettled.add(sequence));
      const apply = (): boolean => {
        if (sequence < storedFloor) return false;
        storedFloor = Math.max(storedFloor, floor);
        if (ifAbsent && stored.has(key)) return false;
        stored.set(key, value);
        return true;
      };
      await sleep(clock, rng.chance(0.1) ? 500 : rng.int(10));
      unsettled.delete(sequence);
      if (rng.chance(0.1)) throw failure('QUORUM_UNAVAILABLE');
      if (rng.chance(0.2)) {
        clock.setTimer(rng.int(600), apply);
        throw failure('OUTCOME_UNKNOWN');
      }
      if (!apply()) throw failure('ALREADY_EXISTS');
    },
  };
};

test.each([false, true])(`duplicates keep their order under faults, ifAbsent %s (seed ${seed})`, async (ifAbsent) => {
  const rng = new Rng(seed);
  for (let round = 0; round < 30; round++) {
    const rows = rowsOf(30, () => `k${rng.int(8)}`);
    const stored = new Map<unknown, unknown>([['k0', 'old']]);
    const expected = new Map(stored);
    for (const { key, value } of rows) if (!(ifAbsent && expected.has(key))) expected.set(key, value);
    const clock = new VirtualClock();
    const counts = (await run(rows, clock, unreliableCluster(rng, clock, stored), { ifAbsent })) as RowWriter['counts'];
    expect(stored).toEqual(expected);
    expect(counts.written + counts.existing).toBe(rows.length);
    if (!ifAbsent) expect(counts.existing).toBe(0);
  }
});

test.each([
  [5000, 'v', 4096],
  [30, 'x'.repeat(1024 * 1024), 8],
])('limits the puts in flight, for %i rows', async (count, value, inFlightMax) => {
  const clock = new VirtualClock();
  const sent: unknown[] = [];
  const writer = new RowWriter({
    target: { put: (key) => new Promise(() => sent.push(key)) },
    clock,
    ifAbsent: false,
    retryForMs: 1,
  });
  void writer.write(rowsOf(count, String, value));
  await clock.runUntilIdleAsync();
  expect(sent).toHaveLength(inFlightMax);
});

test('a retry has the same expiry', async () => {
  const clock = new VirtualClock();
  const expiresAtMs = clock.now() + 60_000;
  const expiries: number[] = [];
  await run([{ key: 'k', value: '', expiresAtMs, line: 1 }], clock, {
    put: async (_key, _value, options) => {
      if (expiries.push(options.expiresAtMs!) < 3) throw failure('UNAVAILABLE');
    },
  });
  expect(expiries).toEqual([expiresAtMs, expiresAtMs, expiresAtMs]);
});

test.each([
  ['PERMISSION_DENIED', 0, 1],
  ['QUORUM_UNAVAILABLE', 60_000, 63_000],
])('gives up after %s, and names the line', async (code, afterMs, beforeMs) => {
  const clock = new VirtualClock();
  const startMs = clock.monotonic();
  const error = await run(rowsOf(5, String), clock, {
    put: async (key) => {
      if (key === '2') throw failure(code);
    },
  });
  expect(error).toMatchObject({ code, message: expect.stringContaining('line 3') });
  expect(clock.monotonic() - startMs).toBeGreaterThanOrEqual(afterMs);
  expect(clock.monotonic() - startMs).toBeLessThan(beforeMs);
});

test('sends nothing after an abort', async () => {
  const stop = new AbortController();
  let puts = 0;
  const put = async (): Promise<void> => {
    if (++puts === 3) stop.abort('stopped');
  };
  expect(await run(rowsOf(9, String), new VirtualClock(), { put }, { signal: stop.signal })).toBe('stopped');
  expect(puts).toBe(3);
});
