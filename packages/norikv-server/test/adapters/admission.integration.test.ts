// Admission on every transport of both ports. Its timer is virtual, so it ticks only when a test says so.
import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { systemClock } from 'nori-io';
import { Rng, until, VirtualClock } from 'nori-testkit';
import { encodeTxnRequest, OPERATION_KIND } from 'norikv-protocol';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { WINDOW_BYTES_MAX } from '../../src/adapters/rpc/stream-windows.js';
import type { BudgetName } from '../../src/core/admission/account.js';
import { TICK_MS } from '../../src/core/admission/stalled-clients.js';
import { NodeError } from '../../src/domain/node-error.js';
import { busyBudgets, fill, testAdmission, testLink } from './support/admission.js';
import { PipelineClient, utf8 } from './support/pipeline-client.js';
import { startClientPort, startHttpPort } from './support/ports.js';
import { type RawCall, RawClient, READS, uploadsOf, WATCHES } from './support/raw-calls.js';

/** Exceeds the budgets and the smallest window, also when it is compressed. */
const TEXT = Buffer.from(new Rng(1).bytes(300_000)).toString('base64');
const LIMITS = { bytes: 256 * 1024, bufferBytes: 256 * 1024, operations: 64 };
const UPLOADS = uploadsOf(TEXT);
const [key, value] = [utf8('k'), utf8(TEXT)];
const STALL_MS = 60_000;

const start = async (call: RawCall = UPLOADS.Pipeline, limits = {}) => {
  const timers = new VirtualClock();
  const clock = {
    monotonic: () => systemClock.monotonic(),
    nextTurn: (run: () => void) => systemClock.nextTurn(run),
    setTimer: timers.setTimer.bind(timers),
  };
  const admission = testAdmission(clock, { ...LIMITS, ...limits });
  const isRest = call.via === 'rest';
  const server = await (isRest
    ? startHttpPort({}, { admission })
    : startClientPort({}, undefined, [], undefined, { admission }));
  onTestFinished(() => server.transport.close());
  return {
    ...server,
    timers,
    open: (other = call) => new RawClient(server.url, other),
    openPipeline: () => {
      const client = new PipelineClient(server.url);
      onTestFinished(() => client.destroy());
      return client;
    },
    store: () => server.node.txn({ txn: { checks: [], reads: [], writes: [{ kind: 'put', key, value, ttlMs: 0 }] } }),
    untilWaiting: (name: BudgetName, count = 1) => until(() => admission.budgets[name].waiting.size === count),
    untilFull: (name: BudgetName) => until(() => admission.budgets[name].used >= LIMITS.bytes),
    untilFree: () =>
      until(() => busyBudgets(admission).length === 0, { describe: () => `${busyBudgets(admission)} is free` }),
  };
};

describe.each(Object.entries(UPLOADS))('an upload through %s', (_name, call) => {
  test('waits for room, and holds it until its write completes (rule 24)', async () => {
    const { admission, node, open, untilWaiting, untilFree } = await start(call);
    node.holding = true;
    const responses = [open().send().read()];
    await until(() => node.heldWrites === 1);
    expect(admission.budgets.requests.used).toBeGreaterThanOrEqual(value.length);
    responses.push(open().send().read(), open().send().read());
    await untilWaiting('requests', 2);
    expect(node.heldWrites).toBe(1);
    node.release();
    await Promise.all(responses);
    expect(node.writes.map(({ operations }) => Buffer.compare(operations[0]!.value, value))).toEqual([0, 0, 0]);
    await untilFree();
  });

  test('frees its room after a disconnect or an error at any stage (rule 24)', async () => {
    const { node, open, untilWaiting, untilFull, untilFree } = await start(call);
    const arriving = open().send(0.5);
    await untilFull('requests');
    const waiting = open().send(0.5);
    await untilWaiting('requests');
    for (const { connection } of [waiting, arriving]) connection.destroy();
    await untilFree();

    node.holding = true;
    const running = open().send();
    await until(() => node.heldWrites === 1);
    running.connection.destroy();
    await until(() => node.writes[0]!.cancelled);
    node.release();
    node.failure = new NodeError('UNAVAILABLE', 'No leader');
    await open().send().read();
    await open({ ...call, body: new Uint8Array(call.body).fill(0xff, 5) })
      .send()
      .read();
    await untilFree();
  });

  test('that stalls is disconnected for one that waits (rule 24)', async () => {
    const { node, timers, open, untilWaiting, untilFull, untilFree } = await start(call);
    const stalled = open().send(0.5);
    void stalled.read();
    await untilFull('requests');
    const response = open().send().read();
    await untilWaiting('requests');
    timers.advance(STALL_MS);
    await response;
    expect(node.size).toBe(1);
    await until(() => stalled.request.destroyed);
    await untilFree();
  });
});

test('a compressed upload does not wait a second time, with its bytes uncounted (rule 24)', async () => {
  const { admission, node, open, untilFull } = await start(UPLOADS['gRPC with gzip']);
  const client = open().send(0.5);
  await untilFull('requests');
  fill(admission, 'requests');
  await client.send().read();
  expect(node.size).toBe(1);
});

describe.each(Object.entries(READS))('a read through %s', (_name, call) => {
  test('waits for room, and frees it after its response, a disconnect or an error (rule 24)', async () => {
    const { admission, node, open, store, untilWaiting, untilFree } = await start(call);
    await store();
    let free = fill(admission, 'responses');
    const leaving = open().send();
    const responses = [open().send().read(), open().send().read()];
    await untilWaiting('responses', 3);
    leaving.connection.destroy();
    await untilWaiting('responses', 2);
    free();
    for (const response of responses) expect(await response).toBeGreaterThanOrEqual(value.length);

    free = fill(admission, 'responses');
    const failing = open().send().read();
    await untilWaiting('responses');
    node.failure = new NodeError('UNAVAILABLE', 'No leader');
    free();
    expect(await failing).toBeLessThan(value.length);
    await untilFree();
  });
});

describe('a client that does not read is disconnected for one that waits', () => {
  test.each(Object.entries(READS).filter(([, { via }]) => via === 'http2'))('%s (rule 24)', async (_name, call) => {
    const { admission, timers, open, store, untilFree } = await start(call);
    await store();
    const stalled = open().send();
    await once(stalled.request, 'readable');
    const other = admission.open('call', testLink());
    const room = other.responses.acquire(value.length);
    expect(room).toBeDefined();
    timers.advance(STALL_MS);
    await room;
    other.close();
    await until(() => stalled.connection.destroyed);
    await untilFree();
  });

  test.each(['/kv/k', '/kv/?limit=1000'])('GET %s (rule 24)', async (path) => {
    const { admission, timers, port, store, untilFree } = await start(READS.REST);
    await store();
    const socket = net.connect(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    // More than the kernel's buffers can hold.
    socket.pause().write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(50));
    await until(() => {
      const other = admission.open('call', testLink());
      const room = other.responses.acquire(value.length)?.catch(() => {});
      timers.advance(STALL_MS);
      other.close();
      return room !== undefined && admission.budgets.responses.used === 0;
    });
    await untilFree();
  });
});

describe('a watch', () => {
  const batch = { changes: [{ kind: 'put', key, value, version: { term: 1, index: 1 }, expiresAtMs: 0 }] } as const;

  test.each(Object.entries(WATCHES))('over %s waits for room, and frees it (rule 24)', async (_name, call) => {
    const { admission, node, open, untilWaiting, untilFree } = await start(call);
    const free = fill(admission, 'watches');
    const [reading, leaving] = [open().send(), open().send()];
    void reading.read();
    await until(() => node.feeds.length === 2);
    for (const feed of node.feeds) feed.push(batch);
    await untilWaiting('watches', 2);
    leaving.connection.destroy();
    await untilWaiting('watches', 1);
    free();
    await until(() => reading.receivedBytes > value.length);
    await untilFree();
  });

  test('that is not read is reset for one that waits, and keeps its connection (rule 24)', async () => {
    const { node, timers, open, untilWaiting } = await start(WATCHES.gRPC);
    const stalled = open().send();
    await until(() => node.feeds.length === 1);
    const reading = open().send();
    void reading.read();
    await until(() => node.feeds.length === 2);
    for (const feed of node.feeds) feed.push(batch);
    await Promise.all([untilWaiting('watches'), once(stalled.request, 'response')]);
    timers.advance(STALL_MS);
    await until(() => reading.receivedBytes > value.length && node.feeds[0]!.closed !== undefined);
    await until(() => stalled.request.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM);
    expect(stalled.connection.destroyed).toBe(false);
  });
});

describe('a pipeline', () => {
  const rows = (kind: number, count: number) => ({
    kinds: new Uint8Array(count).fill(kind),
    keys: new Array(count).fill(key),
  });
  const puts = (count: number, each = key) => ({
    ...rows(OPERATION_KIND.put, count),
    values: new Array(count).fill(each),
  });
  /** Resolves when the client has received what the node has sent so far. */
  const caughtUp = async ({ session }: PipelineClient): Promise<void> => {
    for (let i = 0; i < 2; i++) await new Promise((resolve) => session.ping(resolve));
  };

  test('starts only the operations that have room, and holds nothing once idle (rule 24)', async () => {
    const { node, openPipeline, untilWaiting, untilFree } = await start();
    node.holding = true;
    const client = openPipeline();
    client.send(puts(200));
    await untilWaiting('operations');
    expect(node.heldWrites).toBeLessThan(LIMITS.operations);
    node.release();
    await client.answered(200);
    await untilFree();
  });

  test("starts nothing while the node's slice is spent (rule 24)", async () => {
    const { admission, node, openPipeline } = await start();
    admission.slices.hasRoom = () => false;
    const client = openPipeline();
    client.send(puts(1));
    await until(() => admission.budgets.requests.used > 0 || node.writes.length > 0);
    expect(node.writes).toHaveLength(0);
    admission.slices.hasRoom = () => true;
    admission.slices.wait(() => {});
    await client.answered(1);
  });

  test('repeats a get with its consistency, and serves the rows behind it meanwhile (rule 24)', async () => {
    const { admission, node, openPipeline, store, untilFree } = await start();
    await store();
    const free = fill(admission, 'responses');
    const client = openPipeline();
    client.send({ ...rows(OPERATION_KIND.get, 1), consistencies: Uint8Array.of(2) });
    client.send({ firstId: 1, ...puts(1) });
    await client.answered(1);
    free();
    await client.answered(2);
    expect([client.rows.get(0)!.value!.length, ...node.consistencies]).toEqual([1, 'linearizable', 'linearizable']);
    await untilFree();
  });

  test("starts a lock's release behind more waiters than operations fit (rule 24)", async () => {
    const { admission, node, openPipeline } = await start();
    node.txn = () => new Promise(() => {});
    const count = 2 * LIMITS.operations;
    const lock = { waiter: new Uint8Array(16), ticket: 1, waitMs: 10_000, leave: false };
    const writes = [{ kind: 'put', key, value: key, ttlMs: 1000 }] as const;
    const waiter = encodeTxnRequest({ checks: [{ kind: 'absent', key }], reads: [], writes, lock });
    const client = openPipeline();
    client.send({ ...rows(OPERATION_KIND.txn, count), txns: new Array(count).fill(waiter) });
    client.send({ firstId: count, ...rows(OPERATION_KIND.delete, 1) });
    await until(() => client.rows.has(count) && busyBudgets(admission).join() === 'waiters');
  });

  test('keeps no frame in memory for a get or a transaction that waits (rule 24)', async () => {
    const { admission, node, openPipeline, store } = await start();
    await store();
    const get = vi.spyOn(node, 'get');
    const free = fill(admission, 'responses');
    const client = openPipeline();
    client.send({
      kinds: Uint8Array.of(OPERATION_KIND.get, OPERATION_KIND.readTxn, OPERATION_KIND.put),
      keys: [key, key, key],
      txns: [encodeTxnRequest({ checks: [], reads: [key], writes: [], openView: 'transaction' })],
      values: [value],
    });
    await client.answered(1);
    free();
    await client.answered(3);
    expect(get.mock.lastCall![0].buffer.byteLength).toBeLessThan(value.length);
    expect(node.txns.at(-1)!.txn.reads[0]!.buffer.byteLength).toBeLessThan(value.length);
  });

  test("refuses a write whose timeout has run out in the stream's buffer (rule 24)", async () => {
    const { admission, node, openPipeline, untilWaiting, untilFree } = await start();
    const free = fill(admission, 'requests');
    const client = openPipeline();
    client.send({ ...puts(2, value), timeoutsMs: [50, 60_000] });
    await untilWaiting('requests');
    const lateMs = systemClock.monotonic() + 50;
    await until(() => systemClock.monotonic() > lateMs);
    free();
    await client.answered(2);
    expect(client.rows.get(0)!.error?.message).toMatch(/overloaded.*not applied/);
    expect(node.writes).toHaveLength(1);
    await untilFree();
  });

  test('that waits gets keep-alive frames only while the node completes writes (rule 24)', async () => {
    const { admission, timers, openPipeline, untilWaiting } = await start();
    fill(admission, 'requests');
    const [waiting, light] = [openPipeline(), openPipeline()];
    waiting.send(puts(1, value));
    await untilWaiting('requests');
    const framesAfter = async (ms: number): Promise<number> => {
      timers.advance(ms);
      await caughtUp(waiting);
      return waiting.frames.splice(0).length;
    };
    light.send(puts(1));
    await light.answered(1);
    expect(await framesAfter(50 * TICK_MS)).toBeGreaterThan(0);
    expect(await framesAfter(50 * TICK_MS)).toBe(0);
  });
});

describe.each(['Pipeline', 'unary gRPC'] as const)(
  'an HTTP/2 window of %s that shrinks below what was sent',
  (name) => {
    test.each(['arriving', 'waiting'])('does not stop an upload that is %s (rule 24)', async (stage) => {
      const limits = { bytes: 64 << 20, bufferBytes: WINDOW_BYTES_MAX };
      const { admission, node, open, untilFree } = await start(UPLOADS[name], limits);
      const free = stage === 'waiting' ? fill(admission, 'requests') : undefined;
      const first = open().send(0.9);
      const windowBytes = () => first.connection.remoteSettings.initialWindowSize;
      await until(() => windowBytes() === WINDOW_BYTES_MAX && first.request.writableLength === 0);
      const others = Array.from({ length: 20 }, () => open().send().read());
      await until(() => windowBytes() < 0.9 * value.length);
      free?.();
      await Promise.all([first.send().read(), ...others]);
      expect(node.writes).toHaveLength(21);
      await untilFree();
    });
  },
);
