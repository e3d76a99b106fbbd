import http2 from 'node:http2';
import { create, toBinary } from '@bufbuild/protobuf';
import { until } from 'nori-testkit';
import { frameMessage, LIMITS, OperationFrameSchema, ResultFrameSchema } from 'norikv-protocol';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import type { WriteRequest } from '../../../src/ports/kv.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

let server: Awaited<ReturnType<typeof startClientPort>>;
const clients: PipelineClient[] = [];

const connect = (headers: http2.OutgoingHttpHeaders = {}): PipelineClient => {
  const client = new PipelineClient(server.url, undefined, headers);
  clients.push(client);
  return client;
};

beforeEach(async () => {
  server = await startClientPort();
});

afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await server.transport.close();
});

const GET = 1;
const PUT = 2;
const DELETE = 3;
const kinds = (...rows: number[]) => new Uint8Array(rows);

describe('a pipeline stream', () => {
  test('sends empty frames while a frame is arriving slowly', async () => {
    const client = connect();
    const frame = { firstId: 1, kinds: kinds(PUT), keys: [utf8('a')], values: [new Uint8Array(100_000)] };
    const message = frameMessage(toBinary(OperationFrameSchema, create(OperationFrameSchema, frame)));
    let sent = 0;
    await until(() => {
      client.stream.write(message.subarray(sent, ++sent));
      return client.frames.length >= 2;
    });
    expect(client.rows.size).toBe(0);
    client.stream.write(message.subarray(sent));
    await client.answered(1);
    expect(client.rows.get(1)).toMatchObject({ status: 0 });
  });

  test('returns the results of gets, puts and deletes by ID, each with its version', async () => {
    const client = connect();
    client.send({
      firstId: 10,
      kinds: kinds(PUT, PUT, GET, DELETE),
      keys: ['a', 'b', 'c', 'd'].map(utf8),
      values: [utf8('1'), utf8('')],
    });
    await client.answered(4);
    expect(client.rows.get(10)).toMatchObject({ status: 0, term: 1, index: 1 });
    expect(client.rows.get(11)).toMatchObject({ status: 0, term: 1, index: 2 });
    expect(client.rows.get(12)).toMatchObject({ status: 1, index: 0 });
    expect(client.rows.get(13)).toMatchObject({ status: 1, term: 1, index: 3 });
    client.send({ firstId: 20, kinds: kinds(GET, GET), keys: ['a', 'b'].map(utf8) });
    await client.answered(6);
    expect(client.rows.get(20)).toMatchObject({ status: 0, value: utf8('1'), index: 1 });
    expect(client.rows.get(21)).toMatchObject({ status: 0, value: utf8(''), index: 2 });
    expect(client.headers).toMatchObject({ ':status': 200, 'content-type': 'application/grpc+proto' });
    client.stream.end();
    expect(await client.ended()).toMatchObject({ 'grpc-status': '0' });
  });

  test('returns the gets of a frame together, without waiting for its writes', async () => {
    server.node.holding = true;
    const client = connect();
    client.send({
      firstId: 0,
      kinds: kinds(GET, PUT, GET, PUT),
      keys: ['a', 'b', 'c', 'd'].map(utf8),
      values: [utf8('1'), utf8('2')],
    });
    await client.answered(2);
    expect(client.frames.map((frame) => frame.ids)).toEqual([[0, 2]]);
    server.node.release();
    await client.answered(4);
    expect(client.frames.map((frame) => frame.ids)).toEqual([
      [0, 2],
      [1, 3],
    ]);
  });

  test('passes every column to the node', async () => {
    server.node.holding = true;
    const client = connect();
    const clientId = new Uint8Array(16).fill(0xab);
    client.send({
      kinds: kinds(GET, PUT, DELETE, PUT, PUT, GET),
      keys: ['a', 'b', 'c', '{t}d', '{t}e', 'f'].map(utf8),
      values: [utf8('1'), utf8('2'), utf8('3')],
      consistencies: new Uint8Array([2, 3]),
      clientId,
      sequences: [5, 6, 7, 7],
      floor: 4,
      agesMs: [0, 1, 2, 2],
      ttlRows: [3],
      ttlsMs: [60_000],
      ifAbsentRows: [1],
      ifVersionRows: [2],
      ifVersionTerms: [3],
      ifVersionIndexes: [9],
      atomicStarts: [3],
      atomicCounts: [2],
      maxStalenessesMs: [0, 700],
    });
    await until(() => server.node.heldWrites === 3);
    expect(server.node.consistencies).toEqual(['linearizable', 'stale_ok']);
    expect(server.node.maxStalenessesMs).toEqual([700]);
    const [put, remove, group] = server.node.writes;
    expect(put).toMatchObject({
      identity: { clientId: 'ab'.repeat(16), sequence: 5, floor: 4, ageMs: 0 },
      operations: [{ kind: 'put', key: utf8('b'), value: utf8('1'), ifAbsent: true, ttlMs: 0 }],
      deadlineMs: Number.POSITIVE_INFINITY,
    });
    expect(remove).toMatchObject({
      identity: { sequence: 6, ageMs: 1 },
      operations: [{ kind: 'delete', key: utf8('c'), ifVersion: { term: 3, index: 9 } }],
    });
    expect(group).toMatchObject({
      identity: { sequence: 7, ageMs: 2 },
      operations: [
        { kind: 'put', key: utf8('{t}d'), value: utf8('2'), ttlMs: 60_000 },
        { kind: 'put', key: utf8('{t}e'), value: utf8('3'), ttlMs: 0 },
      ],
    });
  });

  test('ends at its grpc-timeout, and is reset if the client keeps sending', async () => {
    server.node.holding = true;
    for (const [timeout, contentType] of [
      ['50m', 'application/grpc'],
      ['0n', 'application/grpc'],
      ['50m', 'application/grpc+json'],
    ]) {
      const client = connect({ 'grpc-timeout': timeout, 'content-type': contentType });
      if (timeout === '50m' && contentType === 'application/grpc') {
        client.send({ kinds: kinds(PUT), keys: [utf8('a')], values: [utf8('1')] });
      }
      expect(await client.ended()).toMatchObject({ 'grpc-status': '4' });
      expect(client.stream.rstCode).toBe(http2.constants.NGHTTP2_NO_ERROR);
    }
    expect(server.node.writes.map(({ cancelled }) => cancelled)).toEqual([true]);
  });

  test('accepts a timeout that is too long for a timer', async () => {
    const client = connect({ 'grpc-timeout': '99999999H' });
    client.send({ kinds: kinds(GET), keys: [utf8('a')] });
    await client.answered(1);
    client.stream.end();
    expect(await client.ended()).toMatchObject({ 'grpc-status': '0' });
  });

  test('turns timeouts into deadlines, one for all rows or one for each', async () => {
    const client = connect();
    const beforeMs = server.clock.monotonic();
    client.send({ firstId: 0, kinds: kinds(GET, GET), keys: ['a', 'b'].map(utf8), timeoutsMs: [10_000] });
    client.send({ firstId: 2, kinds: kinds(GET, GET), keys: ['a', 'b'].map(utf8), timeoutsMs: [20_000, 0] });
    await client.answered(4);
    const [first, second, third, fourth] = server.node.deadlines.map((deadline) => deadline - beforeMs);
    expect(first).toBe(second);
    expect(first).toBeGreaterThanOrEqual(10_000);
    expect(first).toBeLessThan(20_000);
    expect(third).toBeGreaterThanOrEqual(20_000);
    expect(fourth).toBe(Number.POSITIVE_INFINITY);
  });

  test('reports failures per row, with their details', async () => {
    const client = connect();
    client.send({ kinds: kinds(PUT), keys: [utf8('a')], values: [utf8('1')] });
    await client.answered(1);
    client.send({
      firstId: 1,
      kinds: kinds(PUT, PUT, GET),
      keys: [utf8('a'), utf8('b'), new Uint8Array(0)],
      values: [utf8('2'), utf8('2')],
      ifAbsentRows: [0],
    });
    await client.answered(4);
    expect(client.rows.get(1)).toMatchObject({ status: 2, error: { code: 3, current: { term: 1n, index: 1n } } });
    expect(client.rows.get(2)).toMatchObject({ status: 0 });
    expect(client.rows.get(3)).toMatchObject({
      status: 2,
      error: { code: 1, message: expect.stringContaining('1024') },
    });
  });

  test('returns INTERNAL if the node throws', async () => {
    const { node } = server;
    node.get = node.write = () => {
      throw new TypeError('broken');
    };
    const client = connect();
    client.send({ kinds: kinds(GET, PUT), keys: ['a', 'b'].map(utf8), values: [utf8('1')] });
    await client.answered(2);
    for (const id of [0, 1]) expect(client.rows.get(id)).toMatchObject({ status: 2, error: { code: 15 } });
  });

  test('cancels writes that were not started, by id', async () => {
    server.node.holding = true;
    const client = connect();
    client.send({ kinds: kinds(PUT, PUT), keys: ['a', 'b'].map(utf8), values: ['1', '2'].map(utf8) });
    await until(() => server.node.heldWrites === 2);
    client.send({ cancels: [1, 99] });
    await until(() => server.node.writes[1]!.cancelled);
    server.node.release();
    await client.answered(2);
    expect(client.rows.get(0)).toMatchObject({ status: 0 });
    expect(client.rows.get(1)).toMatchObject({ status: 2, error: { code: 9 } });
  });

  test.each([
    ['a frame whose columns disagree', { kinds: kinds(GET) }, /kinds has 1 elements/],
    ['an unknown kind', { kinds: kinds(200), keys: [utf8('a')] }, /kinds\[0\] is 200/],
    ['an unknown consistency', { kinds: kinds(GET), keys: [utf8('a')], consistencies: kinds(7) }, /consistencies\[0\]/],
  ])(
    'ends with INVALID_ARGUMENT naming the field on %s, without affecting other streams',
    async (_what, frame, expected) => {
      const bystander = connect();
      const client = connect();
      client.send(frame);
      const trailers = await client.ended();
      expect(trailers['grpc-status']).toBe('3');
      expect(decodeURIComponent(String(trailers['grpc-message']))).toMatch(expected);
      expect(trailers['grpc-status-details-bin']).toBeDefined();
      bystander.send({ kinds: kinds(GET), keys: [utf8('a')] });
      await bystander.answered(1);
    },
  );

  test.each([
    ['no protobuf', frameMessage(new Uint8Array([0x1a, 50, 1])), '3', /keys announces 50 bytes/],
    [
      'a frame of too many rows',
      frameMessage(new Uint8Array(8194).map((_, i) => (i % 2 ? 0 : 0x1a))),
      '3',
      /over 4096/,
    ],
    ['no gRPC', new Uint8Array([9, 9, 9, 9, 9, 9]), '3', /gRPC/],
    ['over the limit', new Uint8Array([0, 0xff, 0, 0, 0]), '3', /4278190080 bytes; the limit is 2097152/],
    ['compressed', new Uint8Array([1, 0, 0, 0, 1, 0]), '13', /compressed/],
  ])('ends with INVALID_ARGUMENT on bytes that are %s', async (_what, bytes, status, expected) => {
    const client = connect();
    client.stream.write(bytes);
    const trailers = await client.ended();
    expect(trailers['grpc-status']).toBe(status);
    expect(decodeURIComponent(String(trailers['grpc-message']))).toMatch(expected);
  });

  test('ends with INVALID_ARGUMENT when the caller stops in the middle of a message', async () => {
    const client = connect();
    client.stream.end(new Uint8Array([0, 0, 0, 0, 9, 1, 2]));
    expect((await client.ended())['grpc-status']).toBe('3');
  });

  test('accepts messages that are split anywhere', async () => {
    const client = connect();
    const message = frameMessage(new Uint8Array([0x12, 1, 1, 0x1a, 1, 0x61]));
    for (const byte of message) {
      client.stream.write(new Uint8Array([byte]));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await client.answered(1);
    expect(client.rows.get(0)).toMatchObject({ status: 1 });
  });

  test('cancels operations that have not started when its client disconnects', async () => {
    server.node.holding = true;
    const client = connect();
    client.send({ kinds: kinds(PUT, PUT), keys: ['a', 'b'].map(utf8), values: ['1', '2'].map(utf8) });
    await until(() => server.node.heldWrites === 2);
    client.session.destroy();
    await until(() => server.node.writes.every((write) => write.cancelled));
    server.node.release();
    expect(server.node.size).toBe(0);
    const other = connect();
    other.send({ kinds: kinds(GET), keys: [utf8('a')] });
    await other.answered(1);
    await until(() => server.meter.value('rpc_connections') === 1);
  });

  test('stops starting operations while the client does not read, and then resumes', async () => {
    const value = new Uint8Array(64 * 1024).fill(1);
    const client = connect();
    client.send({ kinds: kinds(PUT), keys: [utf8('big')], values: [value] });
    await client.answered(1);
    client.stream.pause();
    const rows = 512;
    for (let i = 0; i < 4; i++) {
      client.send({
        firstId: 1 + i * rows,
        kinds: new Uint8Array(rows).fill(GET),
        keys: Array.from({ length: rows }, () => utf8('big')),
      });
    }
    await until(() => server.node.deadlines.length > 32);
    const settled = async (): Promise<number> => {
      for (let before = -1; ;) {
        const now = server.node.deadlines.length;
        if (now === before) return now;
        before = now;
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    };
    // 128 MiB were requested. The node buffers about 4 MiB, plus what HTTP/2 and TCP have accepted.
    expect(await settled()).toBeLessThan(512);
    client.stream.resume();
    await client.answered(1 + 4 * rows);
  });

  test('limits the gets that wait for large values, and starts more as they complete', async () => {
    const value = new Uint8Array(1024 * 1024);
    const waiting: (() => void)[] = [];
    server.node.get = (_key, _consistency, _deadlineMs, sink, tag) => sink.value(tag, value, 1, 1, 0);
    const client = connect();
    const sendGets = (firstId: number, rows: number) =>
      client.send({ firstId, kinds: new Uint8Array(rows).fill(GET), keys: new Array(rows).fill(utf8('big')) });
    sendGets(0, 8);
    await client.answered(8);
    server.node.get = (_key, _consistency, _deadlineMs, sink, tag) => void waiting.push(() => sink.absent(tag));
    sendGets(8, 1000);
    await until(() => server.admission.budgets.responses.waiting.size > 0);
    for (let turns = 0; turns < 20; turns++) await new Promise((resolve) => setImmediate(resolve));
    expect(waiting.length * value.length).toBeLessThan(server.admission.limits.requestBytes);
    await until(() => {
      for (const complete of waiting.splice(0)) complete();
      return client.rows.size === 1008;
    });
  });

  test('bounds the operations in flight without losing any', async () => {
    server.node.holding = true;
    const client = connect();
    const rows = 4096;
    for (let i = 0; i < 6; i++) {
      client.send({
        firstId: i * rows,
        kinds: new Uint8Array(rows).fill(PUT),
        keys: Array.from({ length: rows }, (_, row) => utf8(`k${i}:${row}`)),
        values: Array.from({ length: rows }, () => utf8('v')),
      });
    }
    await until(() => server.node.heldWrites === 4 * rows);
    server.node.release();
    await client.answered(6 * rows);
    expect(server.node.size).toBe(6 * rows);
  });

  test('stays within the response limit when all operations in flight fail at once', async () => {
    const leader = { id: 'n2', address: `${'node.'.repeat(50)}example:7447`, term: 3 };
    const held: WriteRequest[] = [];
    server.node.write = (request) => held.push(request);
    const client = connect();
    const rows = 4096;
    for (let i = 0; i < 3; i++) {
      const keys = Array.from({ length: rows }, () => utf8('k'));
      client.send({ firstId: i * rows, kinds: new Uint8Array(rows).fill(PUT), keys, values: keys });
    }
    await until(() => held.length === 3 * rows);
    const error = new NodeError('NOT_LEADER', `The node at ${leader.address} leads the shard`, { leader });
    for (const { operations, sink } of held) sink.failed(operations[0]!.tag, error);
    await client.answered(3 * rows);
    const longest = Math.max(...client.frames.map((frame) => toBinary(ResultFrameSchema, frame).length));
    expect(longest).toBeLessThan(LIMITS.responseBytesMax);
  });

  test('survives a storm of resets', async () => {
    await server.transport.close();
    server = await startClientPort({ pingIntervalMs: 300 });
    const session = http2.connect(server.url);
    for (let i = 0; i < 3_000 && !session.destroyed; i++) {
      const client = new PipelineClient(server.url, session);
      client.send({ kinds: kinds(GET), keys: [utf8('a')] });
      client.stream.close(http2.constants.NGHTTP2_CANCEL);
      if (i % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    const other = connect();
    other.send({ kinds: kinds(GET), keys: [utf8('a')] });
    await other.answered(1);
    session.destroy();
    await until(() => server.meter.value('rpc_connections') === 1);
    await until(() => server.meter.value('rpc_pipeline_streams') === 1);
  });

  test('counts and times its rows', async () => {
    const client = connect();
    client.send({ kinds: kinds(PUT, GET, GET), keys: ['a', 'b', ''].map(utf8), values: [utf8('1')] });
    await client.answered(3);
    const count = (operation: string, status: string) => server.meter.value('kv_requests_total', { operation, status });
    expect(count('put', 'OK')).toBe(1);
    expect(count('get', 'NOT_FOUND')).toBe(1);
    expect(count('get', 'INVALID_ARGUMENT')).toBe(1);
    expect(server.meter.count('kv_request_duration_seconds', { operation: 'put', status: 'OK' })).toBe(1);
  });
});
