// The Node.js client beside a node that makes it wait, or refuses its operations.
import { expect, test } from 'vitest';
import { ResponseTime } from '../src/transport/response-time.js';
import { errorDetail } from './support/fake-node.js';
import { clock, connect, failure, sleep, startNode } from './support/harness.js';

/** Submits puts that are sent one at a time, and returns their results and how many the node has received. */
const backlog = async (responsesMs: number[], timeoutMs: number) => {
  const node = await startNode();
  node.onRows = (rows, call) => void sleep(responsesMs[node.rows.length - 1]!).then(() => call.respond(rows));
  const client = await connect(node, { inFlightBytesMax: 1, timeoutMs });
  const value = new Uint8Array(140_000);
  const results = await Promise.allSettled(responsesMs.map(() => client.put('k', value)));
  return { codes: results.map((each) => each.reason?.code ?? 'OK'), sent: node.rows.length };
};

test('a queued write that cannot complete in time is not sent (rule 24)', async () => {
  expect(await backlog([400, 400, 400], 1_150)).toEqual({ codes: ['OK', 'OK', 'DEADLINE_EXCEEDED'], sent: 2 });
});

test('the writes that are queued behind one stall are sent (rule 24)', async () => {
  expect(await backlog([600, 1, 1], 1_200)).toEqual({ codes: ['OK', 'OK', 'OK'], sent: 3 });
});

test('the response time is the least recent one, and spares what has hardly waited (rule 24)', () => {
  const time = new ResponseTime();
  const isTooLate = (nowMs: number, waitedMs: number, leftMs: number) =>
    time.isTooLate({ startedMs: nowMs - waitedMs, deadlineMs: nowMs + leftMs }, nowMs);
  for (let nowMs = 0; nowMs <= 5_000; nowMs += 50) time.observe(nowMs % 100 === 0 ? 3_000 : 1_000, nowMs);
  expect([isTooLate(5_000, 900, 1_499), isTooLate(5_000, 900, 1_500)]).toEqual([true, false]);
  expect([isTooLate(5_000, 101, 300), isTooLate(5_000, 100, 300)]).toEqual([true, false]);
  expect([isTooLate(7_000, 900, 249), isTooLate(7_000, 900, 250)]).toEqual([true, false]);
});

test.each([
  [500, 2_700, [500, 1_000, 600, 500]],
  [100, 390, [100, 100, 100]],
])('refusals with a hint of %i ms, within %i ms, are retried after %j (rule 24)', async (hintMs, timeoutMs, delays) => {
  const times: number[] = [];
  const node = await startNode();
  node.onRow = () => {
    times.push(clock.monotonic());
    return errorDetail('RESOURCE_EXHAUSTED', { retryAfterMs: hintMs });
  };
  const client = await connect(node, { random: () => 0 });
  expect((await failure(client.put('k', '', { timeoutMs }))).code).toBe('RESOURCE_EXHAUSTED');
  expect(times.slice(1).map((atMs, i) => atMs - times[i]!)).toEqual(delays.map((ms) => expect.closeTo(ms, -2)));
});
