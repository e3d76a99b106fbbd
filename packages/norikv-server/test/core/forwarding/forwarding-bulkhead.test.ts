import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ForwardingBulkhead } from '../../../src/core/forwarding/forwarding-bulkhead.js';
import { memoryLimitsFor } from '../../../src/domain/memory-limits.js';
import { testRefusals } from '../../adapters/support/admission.js';

const MIB = 1024 * 1024;
/** 6,144 operations or 18 MiB. */
const LIMITS = memoryLimitsFor(1024 * MIB);

const setUp = (hasOneGroup = false) => {
  const clock = new VirtualClock();
  const bulkhead = new ForwardingBulkhead(LIMITS, clock, testRefusals(clock), hasOneGroup);
  const send = (count, group, nodeId, more = {}) =>
    Array.from({ length: count }, () => {
      const sent = {};
      const fail = (error) => Object.assign(sent, { error });
      const request = { group, operations: 1, bytes: MIB, deadlineMs: Infinity, fail, ...more };
      bulkhead.enter(request, nodeId, (reservation) => Object.assign(sent, { reservation }));
      return sent;
    });
  return { clock, send };
};

const started = (requests) => requests.filter(({ reservation }) => reservation).length;
const refused = (requests) => requests.filter(({ error }) => error).length;
const serve = ({ reservation }) => {
  reservation.onServed();
  reservation.release();
};

test.each([
  [{ bytes: 1 }, 2048],
  [{ bytes: 1, operations: 16 }, 128],
  [{}, 6],
])('a stalled group leaves room for other groups of its leader (requests of %j)', (size, limit) => {
  const { send } = setUp();
  expect(started(send(2 * limit, 1, 'n2', size))).toBe(limit);
  expect(started(send(limit, 2, 'n2', size))).toBeGreaterThan(limit / 4);
});

test('a frozen node leaves room for other nodes, however many groups it leads', () => {
  const { send } = setUp();
  expect(started(Array.from({ length: 300 }, (_, i) => send(1, i + 1, 'n2')).flat())).toBe(9);
  expect(started(send(10, 301, 'n3'))).toBe(3);
});

test("a cluster's only group, and the polls of locks, take no room", () => {
  expect(started(setUp(true).send(100, 1, 'n2'))).toBe(100);
  const { send } = setUp();
  expect([started(send(100, 1, 'n2', { operations: 0 })), started(send(100, 1, 'n2'))]).toEqual([100, 6]);
});

test('a slow group refuses nothing, and its clients take turns', async () => {
  const { clock, send } = setUp();
  const bulk = send(20, 1, 'n2', { clientId: 'bulk' });
  const renewal = send(1, 1, 'n2', { clientId: 'holder', bytes: 1 });
  for (const [i, request] of bulk.entries()) {
    serve(request);
    await clock.advanceAsync(700);
    if (i === 1) expect(started(renewal)).toBe(1);
  }
  expect([started(bulk), refused(bulk)]).toEqual([20, 0]);
});

test('a silent group loses its queue, and queues again only once it has served a request', async () => {
  const { clock, send } = setUp();
  const first = send(10, 1, 'n2');
  await clock.advanceAsync(999);
  expect(refused(first)).toBe(0);
  await clock.advanceAsync(1);
  expect([started(first), refused(first)]).toEqual([6, 4]);
  expect(first.at(-1).error).toMatchObject({ code: 'RESOURCE_EXHAUSTED', retryAfterMs: 500 });
  // A timeout makes room, but is no sign of life.
  first[0].reservation.release();
  const second = send(3, 1, 'n2');
  expect([started(second), refused(second)]).toEqual([1, 2]);
  serve(first[1]);
  expect(refused(send(3, 1, 'n2'))).toBe(0);
});

test('a group no longer counts as stalled once all its requests have ended', async () => {
  const { clock, send } = setUp();
  const first = send(10, 1, 'n2');
  await clock.advanceAsync(1000);
  for (const { reservation } of first) reservation?.release();
  expect(refused(send(10, 1, 'n2'))).toBe(0);
});

test('one request of any size leaves room for other nodes', () => {
  const { send } = setUp();
  send(2, 1, 'n2', { bytes: 1, operations: LIMITS.forwardedOperations });
  expect(started(send(1, 2, 'n3'))).toBe(1);
});

test("queued requests follow their group's leader away from a frozen node", async () => {
  const { clock, send } = setUp();
  for (let group = 2; group < 12; group++) send(1, group, 'n2');
  const queued = send(1, 1, 'n2');
  send(1, 1, 'n3');
  await clock.advanceAsync(0);
  expect(started(queued)).toBe(1);
});

test('a queued request that would miss its deadline is not sent', async () => {
  const { clock, send } = setUp();
  const requests = send(7, 1, 'n2', { deadlineMs: clock.monotonic() + 600 });
  await clock.advanceAsync(500);
  serve(requests[0]);
  await clock.advanceAsync(0);
  expect([started(requests), refused(requests)]).toEqual([6, 1]);
});

test('requests that move to another node and end give all their room back', () => {
  const { send } = setUp();
  for (const { reservation } of send(6, 1, 'n2')) {
    reservation.moveTo('n3');
    reservation.release();
  }
  for (const nodeId of ['n2', 'n3']) {
    const requests = send(6, 1, nodeId);
    expect(started(requests)).toBe(6);
    requests.forEach(serve);
  }
});
