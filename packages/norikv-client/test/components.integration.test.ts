import fc from 'fast-check';
import { LIMITS } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { AbortRegistry } from '../src/common/abort-registry.js';
import { backoffMs, RetryBudget, retryDelayMs } from '../src/common/retry.js';
import { Operation, STATE } from '../src/operation.js';
import { resolveOptions } from '../src/options.js';
import { Slab } from '../src/slab.js';
import { LatencyHistogram } from '../src/statistics.js';
import { InFlight } from '../src/transport/in-flight.js';
import { OperationQueue } from '../src/transport/operation-queue.js';

const operation = (): Operation => {
  const row = { kind: 1, key: new Uint8Array(1), value: new Uint8Array(0), ttlMs: 0, ifAbsent: false };
  const made = new Operation({ ...row, ifVersion: undefined });
  made.state = STATE.queued;
  return made;
};

describe('options', () => {
  const wrong = (options: object) => {
    try {
      resolveOptions(options as never);
    } catch (error) {
      return error as { code: string; message: string };
    }
    return expect.unreachable('should have failed');
  };

  test('are completed with defaults and frozen', () => {
    const options = resolveOptions({ endpoints: ['localhost', '[::1]', '[::1]:7000', 'a.b:1', 'localhost:7447'] });
    expect(options.endpoints).toEqual(['localhost:7447', '[::1]:7447', '[::1]:7000', 'a.b:1']);
    expect(options).toMatchObject({ timeoutMs: 10_000, pendingOperationsMax: 65_536, retryBudget: 1000 });
    expect(Object.isFrozen(options)).toBe(true);
  });

  test('accept hosts, URLs and comma-separated lists as endpoints', () => {
    const { endpoints } = resolveOptions({
      endpoints: [new URL('http://a:1'), ' HTTP://B.example/ ', 'c:1, http://[::1]:2/,\n', new URL('http://[::1]')],
    });
    expect(endpoints).toEqual(['a:1', 'b.example:7447', 'c:1', '[::1]:2', '[::1]:7447']);
    expect(resolveOptions({ endpoints: new URL('http://a:1/') }).endpoints).toEqual(['a:1']);
  });

  test('suggest a replacement for an invalid endpoint', () => {
    for (const [text, meant] of [
      ['https://a:1/kv', 'https://a:1'],
      ['http://a:1/kv/x?y', 'a:1'],
      ['redis://me:secret@a:1', 'a:1'],
      ['http//a:1', 'a:1'],
      ['::1', '[::1]:7447'],
      ['a:1;b:2', 'an address like 127.0.0.1:7447, or several separated by commas'],
      ['a:70000', 'an address like 127.0.0.1:7447, or several separated by commas'],
    ]) {
      expect(wrong({ endpoints: text }).message.split('; use ')[1]).toBe(meant);
    }
  });

  test('that are invalid are named in the error', () => {
    const endpoints = ['a:1'];
    for (const bad of [undefined, [], ['']]) expect(wrong({ endpoints: bad }).message).toMatch(/^endpoints/);
    for (const bad of ['http://a:1/kv', 'a:0', 'a:70000', 'a:b', 'a:1:2', 'a b']) {
      expect(wrong({ endpoints: [bad] }).message).toMatch(/is not host:port/);
    }
    for (const bad of [{ host: 'a' }, 7, [7]])
      expect(wrong({ endpoints: bad }).message).toMatch(/must be a string .* or an array/);
    expect(wrong({ endpoints, timeoutMs: 0 }).message).toMatch(/^timeoutMs is 0/);
    expect(wrong({ endpoints, timeoutMs: '5' }).message).toMatch(/^timeoutMs is "5"/);
    expect(wrong({ endpoint: 'a:1' }).message).toMatch(/no option "endpoint". Did you mean endpoints/);
    expect(wrong({ endpoints, timeout: 5 }).message).toMatch(/no option "timeout". Did you mean timeoutMs/);
    expect(wrong({ endpoints, clusterId: 'x' }).message).toMatch(/^clusterId/);
    expect(wrong({ endpoints, meter: {} }).message).toMatch(/^meter/);
    for (const clock of [null, Date]) expect(wrong({ endpoints, clock }).message).toMatch(/^clock must have/);
    expect(wrong({ endpoints, random: 0.5 }).message).toMatch(/^random/);
    expect(wrong({ endpoints, reconnectDelayMinMs: 9, reconnectDelayMaxMs: 8 }).code).toBe('INVALID_ARGUMENT');
  });
});

describe('retries', () => {
  const failure = { retryAfterMs: 0, leaderAddress: '' };

  test('back off exponentially with jitter, up to a limit', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 2000 }), fc.double({ min: 0, max: 0.999, noNaN: true }), (failures, r) => {
        const delay = backoffMs(failures, 10, 1000, () => r);
        const full = Math.min(1000, 10 * 2 ** (failures - 1));
        expect(delay).toBeGreaterThanOrEqual(full / 2);
        expect(delay).toBeLessThanOrEqual(full);
      }),
    );
  });

  test('follow a hint three times immediately, then wait', () => {
    const hinted = { ...failure, code: 'NOT_LEADER' as const, leaderAddress: 'a:1' };
    expect([1, 2, 3].map((n) => retryDelayMs(hinted, n, Math.random))).toEqual([0, 0, 0]);
    expect(retryDelayMs(hinted, 4, () => 0.5)).toBe(55);
  });

  test('have a budget that successes refill', () => {
    const budget = new RetryBudget(2);
    expect([budget.take(), budget.take(), budget.take()]).toEqual([true, true, false]);
    for (let i = 0; i < 11; i++) budget.earn();
    expect([budget.take(), budget.take()]).toEqual([true, false]);
  });
});

describe('the in-flight table', () => {
  /** `rows` > 1: an atomic batch. */
  const sent = (id: number, rows: number): Operation => {
    const row = { kind: 1, key: new Uint8Array(1), value: new Uint8Array(0), ttlMs: 0, ifAbsent: false };
    const full = { ...row, ifVersion: undefined };
    const batch = rows === 1 ? undefined : Array.from({ length: rows }, () => full);
    const made = new Operation(full, 0, batch);
    made.state = STATE.sent;
    made.id = id;
    return made;
  };

  test('finds and counts operations by ID, however late their results', async () => {
    // The model is a Map. A `pass` step runs enough operations that new IDs displace waiting ones.
    const step = fc.record({
      what: fc.constantFrom('add', 'add', 'add', 'take', 'abandon', 'pass'),
      pick: fc.nat(),
      rows: fc.constantFrom(1, 1, 1, 7),
    });
    await fc.assert(
      fc.property(fc.array(step, { size: '+1', maxLength: 400 }), fc.constantFrom(1, 0xffef_ff00), (steps, firstId) => {
        const inFlight = new InFlight();
        const model = new Map<number, Operation>();
        const abandoned = new Set<number>();
        let next = firstId;
        const take = (id: number): void => {
          const taken = inFlight.take(id)!;
          if (abandoned.delete(id)) expect(taken.state).toBe(STATE.done);
          else expect(taken === model.get(id)).toBe(true);
          model.delete(id);
        };
        for (const { what, pick, rows } of steps) {
          const ids = [...model.keys()];
          if (what === 'add') {
            const operation = sent(next, rows);
            inFlight.add(operation);
            for (let row = 0; row < rows; row++) model.set(next++, operation);
          } else if (what === 'pass') {
            for (const end = next + 100; next < end; next++) {
              inFlight.add(sent(next, 1));
              expect(inFlight.take(next)!.id).toBe(next);
            }
          } else if (ids.length === 0) expect(inFlight.take(next)).toBe(undefined);
          else if (what === 'take') take(ids[pick % ids.length]!);
          else {
            const operation = model.get(ids[pick % ids.length]!)!;
            inFlight.abandon(operation);
            for (const id of ids) if (model.get(id) === operation) abandoned.add(id);
          }
          expect([inFlight.rows, inFlight.abandoned]).toEqual([model.size - abandoned.size, abandoned.size]);
        }
        const waitedFor = new Set([...model].filter(([id]) => !abandoned.has(id)).map(([, operation]) => operation));
        expect(inFlight.operations().map(({ id }) => id)).toEqual([...waitedFor].map(({ id }) => id));
        for (const id of [...model.keys()]) take(id);
        expect([inFlight.rows, inFlight.abandoned, inFlight.take(firstId)]).toEqual([0, 0, undefined]);
      }),
      { numRuns: 50 },
    );
  });

  test('returns all operations in order and resets its byte count', () => {
    const inFlight = new InFlight();
    const operations = Array.from({ length: 1000 }, (_, i) => sent(i + 1, 1));
    for (const operation of operations) inFlight.add(operation);
    inFlight.abandon(operations[0]!);
    expect(inFlight.bytes).toBe(999 * operations[0]!.bytes);
    expect(inFlight.takeAll()).toEqual(operations.slice(1));
    expect([inFlight.bytes, inFlight.rows, inFlight.abandoned, inFlight.take(5)]).toEqual([0, 0, 0, undefined]);
  });
});

describe('the queue', () => {
  test('is FIFO and skips dead entries', async () => {
    const step = fc.oneof(fc.constant('push'), fc.constant('shift'), fc.nat({ max: 200 }));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 600 }), (steps) => {
        const queue = new OperationQueue();
        const model: Operation[] = [];
        for (const each of steps) {
          if (each === 'push') {
            const made = operation();
            model.push(made);
            queue.push(made);
          } else if (each === 'shift') {
            expect(queue.peek()).toBe(model[0]);
            if (model.length === 0) continue;
            queue.shift();
            model.shift()!.state = STATE.sent;
          } else if (model.length > 0) {
            const [dead] = model.splice(Number(each) % model.length, 1);
            dead!.state = STATE.done;
            queue.noteDead();
          }
          expect(queue.size).toBe(model.length);
        }
        expect(queue.takeAll()).toEqual(model);
        expect(queue.size).toBe(0);
      }),
      { numRuns: 300 },
    );
  });
});

describe('slabs', () => {
  test('hold strings and bytes without overlap', async () => {
    await fc.assert(
      fc.property(
        fc.array(
          fc.oneof(
            fc.string({ unit: 'binary', maxLength: 40 }),
            fc.constant('ö'.repeat(300)),
            fc.uint8Array({ maxLength: 60 }),
            fc.constant(new Uint8Array(3000).fill(7)),
          ),
        ),
        (items) => {
          const slab = new Slab();
          const cut = items.map((item) => (typeof item === 'string' ? slab.encode(item) : slab.copy(item)));
          items.forEach((item, at) => {
            expect(cut[at]).toEqual(typeof item === 'string' ? new TextEncoder().encode(item) : item);
          });
        },
      ),
      { numRuns: 100 },
    );
  });

  test('encode strings of any size', () => {
    const slab = new Slab();
    for (const length of [0, 1, 682, 683, 700, 1024, 1025, 2049, LIMITS.valueBytesMax]) {
      expect(slab.encode('é'.repeat(length))).toHaveLength(length * 2);
    }
    expect(slab.encode('\ud800')).toEqual(Uint8Array.of(0xef, 0xbf, 0xbd));
  });
});

describe('latencies', () => {
  test('have quantiles within a few percent', () => {
    const histogram = new LatencyHistogram();
    expect(histogram.summary()).toEqual({ count: 0, p50Ms: 0, p95Ms: 0, p99Ms: 0, maxMs: 0 });
    for (let i = 1; i <= 1000; i++) histogram.observe(i / 10);
    const { count, p50Ms, p99Ms, maxMs } = histogram.summary();
    expect([count, maxMs]).toEqual([1000, 100]);
    expect(Math.abs(p50Ms - 50) / 50).toBeLessThan(0.045);
    expect(Math.abs(p99Ms - 99) / 99).toBeLessThan(0.045);
  });
});

describe('the abort registry', () => {
  test('adds one listener per signal and removes it with the last entry', () => {
    const aborted: number[] = [];
    const registry = new AbortRegistry<number>((entry) => aborted.push(entry));
    const { signal, abort } = (() => {
      const controller = new AbortController();
      return { signal: controller.signal, abort: () => controller.abort() };
    })();
    let listeners = 0;
    const { addEventListener, removeEventListener } = signal;
    signal.addEventListener = (...args: Parameters<typeof addEventListener>) => {
      listeners++;
      addEventListener.apply(signal, args);
    };
    signal.removeEventListener = (...args: Parameters<typeof removeEventListener>) => {
      listeners--;
      removeEventListener.apply(signal, args);
    };
    for (let i = 0; i < 100; i++) registry.add(signal, i);
    expect(listeners).toBe(1);
    for (let i = 0; i < 100; i++) registry.remove(signal, i);
    expect(listeners).toBe(0);
    for (let i = 0; i < 5; i++) registry.add(signal, i);
    registry.remove(signal, 3);
    abort();
    expect(aborted).toEqual([0, 1, 2, 4]);
  });
});
