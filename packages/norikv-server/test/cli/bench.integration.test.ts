import type { Clock } from 'nori-io';
import { VirtualClock } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { describe, expect, test } from 'vitest';
import { generate } from '../../src/cli/bench/generator.js';
import type { BenchPlan } from '../../src/cli/bench/plan.js';
import { FastRandom, ZipfRanks } from '../../src/cli/bench/random.js';
import { formatReport } from '../../src/cli/bench/report.js';
import { runBench } from '../../src/cli/bench/run.js';
import { requireMet } from '../../src/cli/bench/run-targets.js';
import { evaluate, TARGETS } from '../../src/cli/bench/targets.js';
import { keyOfRank, Workload } from '../../src/cli/bench/workload.js';

const PLAN: BenchPlan = {
  mix: { put: 0.5, get: 0.5 },
  keys: 100,
  valueBytes: 10,
  callers: 4,
  durationS: 10,
  warmupS: 1,
  ratePerS: undefined,
  distribution: 'uniform',
  keyPrefix: 'k:',
  seed: 7,
  preload: true,
};

/** A virtual clock that advances by itself. One event loop iteration takes 0.25 ms. */
const movingClock = (): { clock: Clock; run<T>(work: Promise<T>): Promise<T> } => {
  const virtual = new VirtualClock();
  const clock: Clock = {
    now: () => virtual.now(),
    monotonic: () => virtual.monotonic(),
    setTimer: (delayMs, fn, options) => virtual.setTimer(delayMs, fn, options),
    nextTurn: (fn) => void virtual.setTimer(0.25, fn),
  };
  const run = async <T>(work: Promise<T>): Promise<T> => {
    let running = true;
    const settled = work.finally(() => {
      running = false;
    });
    // The caller handles the rejection after the loop.
    settled.catch(() => undefined);
    while (running) await virtual.advanceAsync(50);
    return settled;
  };
  return { clock, run };
};

/** A client over a map that takes `latencyMs(now)` for each operation. */
const fakeClient = (
  clock: Clock,
  latencyMs: (nowMs: number) => number,
  fail?: (nowMs: number) => string | undefined,
) => {
  const stored = new Map<string, Uint8Array>();
  const answer = <T>(result: () => T): Promise<T> =>
    new Promise((resolve, reject) => {
      const code = fail?.(clock.monotonic());
      if (code !== undefined) return reject(Object.assign(new Error(code), { code }));
      clock.setTimer(latencyMs(clock.monotonic()), () => resolve(result()));
    });
  const name = (key: Uint8Array) => new TextDecoder().decode(key);
  const client = {
    put: (key: Uint8Array, value: Uint8Array) => answer(() => void stored.set(name(key), value)),
    get: (key: Uint8Array) => answer(() => stored.get(name(key))),
    delete: (key: Uint8Array) => answer(() => ({ deleted: stored.delete(name(key)) })),
  };
  return { client: client as unknown as NoriClient, stored };
};

const quiet = () => undefined;

describe('a run', () => {
  test('in a closed loop has as many operations in flight as callers', async () => {
    const { clock, run } = movingClock();
    const { client, stored } = fakeClient(clock, () => 5);
    const report = await run(runBench(client, PLAN, quiet, clock));
    expect(stored.size).toBe(100);
    expect(report.throughputPerS).toBeCloseTo(800, -1);
    const { put, get } = report.operations;
    expect((put?.count ?? 0) + (get?.count ?? 0)).toBeCloseTo(8000, -2);
    expect(put?.latencyMs.p50).toBeCloseTo(5, 1);
    expect([get?.misses, get?.errors]).toEqual([0, {}]);
  });

  test('at a fixed rate includes queueing time in the latency', async () => {
    const { clock, run } = movingClock();
    // The node stalls for one second.
    const { client } = fakeClient(clock, (now) => (now >= 6000 && now < 7000 ? 7000 - now : 1));
    const plan: BenchPlan = { ...PLAN, ratePerS: 100, callers: 1, preload: false, mix: { put: 1, get: 0 } };
    const { operations, unstarted } = await run(runBench(client, plan, quiet, clock));
    // One operation hit the stall and 100 queued behind it. A closed loop would record a single slow one.
    expect(operations.put?.count).toBeCloseTo(1000, -1);
    expect(operations.put?.latencyMs.p50).toBeLessThan(2);
    expect(operations.put?.latencyMs.p95).toBeGreaterThan(300);
    expect(operations.put?.latencyMs.max).toBeGreaterThan(900);
    expect(unstarted).toBe(0);
  });

  test('at a rate that the node cannot sustain counts the operations that never started', async () => {
    const { clock, run } = movingClock();
    const { client } = fakeClient(clock, () => 100);
    const plan: BenchPlan = { ...PLAN, ratePerS: 100, callers: 1, preload: false };
    const { unstarted, throughputPerS } = await run(runBench(client, plan, quiet, clock));
    expect(throughputPerS).toBeCloseTo(10, 0);
    expect(unstarted).toBeGreaterThan(900);
  });

  test('counts errors by code and backs off', async () => {
    const { clock, run } = movingClock();
    const { client } = fakeClient(
      clock,
      () => 1,
      () => 'UNAVAILABLE',
    );
    const { operations } = await run(runBench(client, { ...PLAN, preload: false }, quiet, clock));
    const failures = (operations.put?.errors.UNAVAILABLE ?? 0) + (operations.get?.errors.UNAVAILABLE ?? 0);
    expect(failures).toBeGreaterThan(1000);
    expect(failures).toBeLessThan(4100);
    expect(operations.put?.count).toBe(0);
  });

  test('of duration 0 only preloads the keys', async () => {
    const { clock, run } = movingClock();
    const { client, stored } = fakeClient(clock, () => 1);
    const report = await run(runBench(client, { ...PLAN, durationS: 0, keys: 2000 }, quiet, clock));
    expect(stored.size).toBe(2000);
    expect(report.preload?.keys).toBe(2000);
    expect(report.operations).toEqual({});
  });

  test('retries RESOURCE_EXHAUSTED during the preload, and fails on other errors', async () => {
    const { clock, run } = movingClock();
    const busy = fakeClient(
      clock,
      () => 1,
      (now) => (now < 500 ? 'RESOURCE_EXHAUSTED' : undefined),
    );
    await run(runBench(busy.client, { ...PLAN, durationS: 0 }, quiet, clock));
    expect(busy.stored.size).toBe(100);
    const broken = fakeClient(
      clock,
      () => 1,
      () => 'CORRUPTION',
    );
    await expect(run(runBench(broken.client, { ...PLAN, durationS: 0 }, quiet, clock))).rejects.toThrow('CORRUPTION');
  });

  test('waits for a quorum during the preload, and deletes its keys with --clean', async () => {
    const { clock, run } = movingClock();
    const young = fakeClient(
      clock,
      () => 1,
      (now) => (now < 500 ? 'QUORUM_UNAVAILABLE' : undefined),
    );
    const plan = { ...PLAN, durationS: 0 };
    await run(runBench(young.client, plan, quiet, clock));
    expect(young.stored.size).toBe(100);
    await run(runBench(young.client, { ...plan, clean: true }, quiet, clock));
    expect(young.stored.size).toBe(0);
  });

  test('shows progress each second', async () => {
    const { clock, run } = movingClock();
    const { client } = fakeClient(clock, () => 1);
    const lines: string[] = [];
    await run(runBench(client, { ...PLAN, preload: false }, (line) => lines.push(line), clock));
    expect(lines.length).toBeGreaterThanOrEqual(10);
    expect(lines[4]).toMatch(/^5 s measuring: [\d,]+ operations\/s$/);
  });
});

describe('the operations', () => {
  test('are the same for the same seed', () => {
    const first = new Workload(PLAN);
    const second = new Workload(PLAN);
    for (let at = 0; at < 1000; at++) {
      expect(first.nextOperation()).toBe(second.nextOperation());
      expect(first.nextKey()).toEqual(second.nextKey());
    }
  });

  test('have keys of one length, the same whether encoded ahead or not', () => {
    const small = new Workload(PLAN);
    const large = new Workload({ ...PLAN, keys: 10_000_000 });
    expect(new TextDecoder().decode(small.keyAt(42))).toBe('k:000000000042');
    expect(large.keyAt(42)).toEqual(small.keyAt(42));
    expect(new TextDecoder().decode(large.keyAt(9_999_999))).toBe('k:000009999999');
  });

  test('follow their shares', () => {
    const workload = new Workload({ ...PLAN, mix: { put: 0.2, get: 0.8 } });
    let puts = 0;
    for (let at = 0; at < 10_000; at++) if (workload.nextOperation() === 'put') puts++;
    expect(puts).toBeGreaterThan(1800);
    expect(puts).toBeLessThan(2200);
  });

  test('reach every key in uniform and in sequential order', () => {
    for (const distribution of ['uniform', 'sequential'] as const) {
      const workload = new Workload({ ...PLAN, distribution });
      const seen = new Set<string>();
      const draws = distribution === 'sequential' ? 100 : 5000;
      for (let at = 0; at < draws; at++) seen.add(new TextDecoder().decode(workload.nextKey()));
      expect(seen.size).toBe(100);
    }
  });

  test("by Zipf's law hit few keys most of the time and stay in range", () => {
    for (const n of [1, 2, 3, 10_000]) {
      const ranks = new ZipfRanks(n, new FastRandom(3));
      let first = 0;
      for (let at = 0; at < 20_000; at++) {
        const rank = ranks.next();
        if (rank < 0 || rank >= n) expect.unreachable(`rank ${rank} of ${n}`);
        if (rank === 0) first++;
      }
      if (n === 10_000) expect(first / 20_000).toBeCloseTo(0.1, 1);
    }
  });
});

test('the report shows the preload, errors, unstarted operations and generator load', () => {
  const text = formatReport({
    plan: PLAN,
    preload: { keys: 100_000, seconds: 2, throughputPerS: 50_000 },
    throughputPerS: 1000,
    unstarted: 5,
    generatorCpuPercent: 97,
    operations: {
      get: {
        count: 10_000,
        throughputPerS: 1000,
        misses: 3,
        latencyMs: { mean: 1, p50: 1, p95: 2, p99: 3, 'p99.9': 4, max: 5 },
        errors: { UNAVAILABLE: 2 },
      },
    },
  });
  expect(text).toContain('wrote 100,000 keys in 2.0 s, 50,000/s');
  expect(text).toMatch(/get {8}10,000 {2}1,000 {7}1\.000 ms.*4\.000 ms {2}5\.000 ms {2}UNAVAILABLE 2, absent 3/);
  expect(text).toContain('5 operations were not started');
  expect(text).toContain('97 % of a core');
});

test('ranks map to keys without overflow for large key counts', () => {
  for (const [rank, keys] of [
    [5_000_001, 10_000_000],
    [99_999_999, 100_000_000],
    [999_999_998, 1_000_000_000],
  ] as const) {
    expect(keyOfRank(rank, keys)).toBe(Number((BigInt(rank) * 2_147_483_647n) % BigInt(keys)));
  }
});

describe('design targets', () => {
  const [PUT, LINEARIZABLE, STALE, SCAN] = TARGETS;

  /** One thread, whose event loop runs only every `turnMs`. */
  const measure = ({ name }, clientOn, { ratePerS = 1000, turnMs = 0.25 } = {}) => {
    const { clock: exact, run } = movingClock();
    const setTimer = (delayMs, fn) => exact.setTimer(Math.ceil(delayMs / turnMs) * turnMs, fn);
    const clock = { ...exact, setTimer, nextTurn: (fn) => void setTimer(turnMs, fn) };
    return run(generate(clientOn(clock), { name, ratePerS, plan: { ...PLAN, warmupS: 0.1, durationS: 0.4 } }, clock));
  };
  const taking = (ms, fail) => (clock) => fakeClient(clock, () => ms, fail).client;

  test.each([
    ['a fast cluster', 'met', taking(19), {}],
    ['operations that are due in the last iteration', 'met', taking(1), { turnMs: 7 }],
    ['a slow cluster', 'missed', taking(21), {}],
    ['one error', 'missed', taking(1, (now) => (now === 300 ? 'UNAVAILABLE' : undefined)), {}],
    ['errors in a saturated generator', 'missed', taking(1, () => 'UNAVAILABLE'), { turnMs: 30 }],
    ['a stalled cluster', 'missed', taking(2000), {}],
    ['a saturated generator', 'inconclusive', taking(1), { turnMs: 30 }],
    ['a generator that cannot start all operations', 'inconclusive', taking(1), { turnMs: 400 }],
    ['no measured operation', 'inconclusive', taking(1), { ratePerS: 1 }],
  ])('%s: %s', async (_, verdict, clientOn, options) => {
    expect(evaluate(PUT, 1000, [await measure(PUT, clientOn, options)]).verdict).toBe(verdict);
  });

  test('operations that a stall keeps from starting are a miss, even with a good p95', async () => {
    const { unstarted } = await measure(PUT, taking(2000));
    expect(unstarted).toBe(500 - 256);
    const fast = await measure(PUT, taking(1));
    expect(evaluate(PUT, 2000, [fast, { ...fast, unstarted }]).verdict).toBe('missed');
  });

  test('occasional lag excuses only the latency that it can have caused', async () => {
    const slow = await measure(PUT, taking(25));
    const verdicts = [2, 3].map((p95) => evaluate(PUT, 1000, [{ ...slow, lagMs: { p50: 0, p95 } }]).verdict);
    expect(verdicts).toEqual(['missed', 'inconclusive']);
  });

  test.each([
    [40, 1],
    [100, 50],
  ])('the p95 covers all threads: %i slow operations per second give %i ms', async (ratePerS, p95Ms) => {
    const result = evaluate(PUT, 0, [await measure(PUT, taking(1)), await measure(PUT, taking(50), { ratePerS })]);
    expect(result.p95Ms).toBeCloseTo(p95Ms, 0);
    expect(result.reachedPerS).toBeCloseTo(1000 + ratePerS, -1);
  });

  test.each([
    [LINEARIZABLE, 'linearizable'],
    [STALE, 'stale'],
  ])('$name uses its consistency, and is missed if keys are absent', async (target, consistency) => {
    const used = new Set();
    const get = async (_, options) => void used.add(options.consistency);
    const result = evaluate(target, 1000, [await measure(target, () => ({ get }))]);
    expect([result.verdict, result.errors, [...used]]).toEqual(['missed', { NOT_FOUND: 400 }, [consistency]]);
  });

  test.each([
    [50, 'met'],
    [49, 'missed'],
  ])('scans that return %i keys: %s', async (length, verdict) => {
    const thread = await measure(SCAN, () => ({ scan: () => Array.from({ length }) }), { ratePerS: 50 });
    expect(evaluate(SCAN, 50, [thread]).verdict).toBe(verdict);
  });

  test('the worst verdict sets the exit code', () => {
    const exit =
      (...verdicts) =>
      () =>
        requireMet(verdicts.map((verdict) => ({ name: 'put', verdict })));
    expect(exit('met', 'met')).not.toThrow();
    expect(exit('met', 'inconclusive')).toThrow(expect.objectContaining({ exitCode: 7 }));
    expect(exit('inconclusive', 'missed')).toThrow(expect.objectContaining({ exitCode: 1 }));
  });

  test.each([
    ['put', { groups: 1, members: 3 }, true],
    ['stale-get', { groups: 1, members: 4 }, true],
    ['stale-get', { groups: 1, members: 3 }, false],
    ['put', { groups: 1, members: 1 }, false],
    ['put', { groups: 24, members: 3 }, false],
  ])('a missed %s with %o names the one Raft group: %s', (name, shape, isLimit) => {
    expect(() => requireMet([{ name, verdict: 'missed' }], shape)).toThrow(isLimit ? /norikv split\.$/ : /: [\w-]+\.$/);
  });
});
