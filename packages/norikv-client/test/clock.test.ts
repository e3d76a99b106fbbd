// The `clock` and `random` options, and the clock that the other tests run on.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { errorDetail } from './support/fake-node.js';
import { clock, connect, failure, startNode, until } from './support/harness.js';

test('deadlines follow the clock of their own client', async () => {
  const node = await startNode({ onRow: () => 'silence' });
  const manual = Object.assign(new VirtualClock(), { nextTurn: setImmediate });
  const [held, running] = [await connect(node, { clock: manual }), await connect(node)];
  const read = failure(held.get('a', { timeoutMs: 50 }));
  await until(() => node.rows.length === 1);
  expect((await failure(running.get('a', { timeoutMs: 500 }))).code).toBe('DEADLINE_EXCEEDED');
  manual.advance(49);
  expect(held.stats().pending).toBe(1);
  manual.advance(1);
  expect(await read).toMatchObject({
    code: 'DEADLINE_EXCEEDED',
    details: { attempts: [{ startedMs: manual.now() - 50, durationMs: 50 }] },
  });
});

test.each([
  [0, 1000],
  [0.75, 1150],
])('a random source that returns %d delays a retry by %i ms', async (value, delayMs) => {
  const node = await startNode();
  node.onRow = () => (node.rows.length === 1 ? errorDetail('RESOURCE_EXHAUSTED', { retryAfterMs: 1000 }) : undefined);
  await (await connect(node, { random: () => value })).put('a', '1');
  expect(node.rows[1]!.ageMs).toBeGreaterThanOrEqual(delayMs);
  expect(node.rows[1]!.ageMs).toBeLessThan(delayMs + 50);
});

test('no virtual time passes while the process is blocked', async () => {
  const node = await startNode();
  const client = await connect(node);
  node.onRow = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
  const startedMs = clock.monotonic();
  await client.put('a', '1', { timeoutMs: 50 });
  expect(clock.monotonic() - startedMs).toBeLessThan(50);
});
