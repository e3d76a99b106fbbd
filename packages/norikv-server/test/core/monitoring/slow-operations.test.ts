import { RecordingMeter } from 'nori-observe';
import type { Span } from 'nori-observe/otlp';
import { VirtualClock } from 'nori-testkit';
import { OPERATION_KIND } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { SingleOperations } from '../../../src/adapters/requests/single-operation.js';
import { OperationRunner } from '../../../src/adapters/rpc/operation-runner.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import { Tracer } from '../../../src/adapters/telemetry/tracer.js';
import { SlowOperations } from '../../../src/core/monitoring/slow-operations.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { testAccount } from '../../adapters/support/admission.js';
import { MemoryNode } from '../../adapters/support/memory-node.js';

const TRACE = { trace_id: '0af7651916cd43dd8448eb211c80319c', span_id: expect.stringMatching(/^[0-9a-f]{16}$/) };
const TRACEPARENT = `00-${TRACE.trace_id}-b7ad6b7169203331-01`;
const utf8 = (text: string) => new TextEncoder().encode(text);

/** An in-memory node that holds its writes, and its slow log. @param slowMs see `slow-operation-ms` */
const slowNode = (slowMs = 500) => {
  const clock = new VirtualClock();
  const meter = new RecordingMeter();
  const lines: Readonly<Record<string, unknown>>[] = [];
  const logger = { ...silentLogger, warn: (fields: object) => void lines.push(JSON.parse(JSON.stringify(fields))) };
  const slow = new SlowOperations({ slowMs, clock, meter, logger, shardOf: (key) => key.length });
  const sampling = { ratio: 0, followsParent: true };
  const tracing = new Tracer({ clock, sampling, add: (_: Span) => undefined });
  const node = new MemoryNode(clock);
  node.holding = true;
  const parts = { node, clock, metrics: new RequestMetrics(meter, slow), logger, tracing };
  const put = (key: string, traceparent?: string) =>
    new SingleOperations(
      node,
      testAccount(clock),
      clock,
      parts.metrics,
      tracing.within({ traceparent, attributes: {} }),
    ).write({ kind: 'put', key: utf8(key) }, Number.POSITIVE_INFINITY, new AbortController().signal);
  return { clock, meter, lines, node, put, parts };
};

test('logs a slow operation with its shard, and omits a fast one', async () => {
  const { clock, meter, lines, node, put } = slowNode();
  const slow = put('secret');
  clock.advance(499);
  const quick = put('k');
  clock.advance(1);
  node.release();
  await Promise.all([slow, quick]);
  const told = { operation: 'put', status: 'OK', durationMs: 500, shard: 6 };
  expect(lines).toEqual([told]);
  expect(meter.events).toEqual([{ type: 'node.slow_operation', atMs: clock.now(), ...told }]);
});

test('names the sender in the log, but not in the event that every user can read', async () => {
  const { clock, meter, lines, node, put } = slowNode();
  node.requester = { user: 'shop', address: '192.0.2.1' };
  const slow = put('k');
  clock.advance(500);
  node.release();
  await slow;
  expect(lines).toMatchObject([{ user: 'shop', client: '192.0.2.1' }]);
  expect(JSON.stringify(meter.events)).not.toMatch(/shop|192\.0/);
});

test('logs nothing when the threshold is 0', async () => {
  const { clock, lines, node, put } = slowNode(0);
  const write = put('k');
  clock.advance(100_000);
  node.release();
  await write;
  expect(lines).toEqual([]);
});

test('logs the latency breakdown of a traced operation', async () => {
  const { clock, lines, node, put } = slowNode();
  const write = put('k', TRACEPARENT);
  clock.advance(100);
  const sinceMs = clock.monotonic();
  const times = { sinceMs, storedMs: sinceMs + 20, committedMs: sinceMs + 600, acknowledged: new Map() };
  node.writes[0]!.trace!.proposed(times);
  clock.advance(603);
  node.release();
  await write;
  const spent = { waitMs: 100, logMs: 20, commitMs: 600, applyMs: 3 };
  expect(lines).toEqual([{ operation: 'put', status: 'OK', durationMs: 703, shard: 1, ...spent, ...TRACE }]);
});

test('logs one operation per second, preferring a traced one, and counts the others', async () => {
  const { clock, lines, node, put } = slowNode();
  const writes = [put('1')];
  clock.advance(10);
  writes.push(put('22', TRACEPARENT), put('333'), put('4444'));
  clock.advance(600);
  node.release();
  await Promise.all(writes);
  expect(lines).toMatchObject([{ shard: 1, durationMs: 610 }]);
  clock.advance(1000);
  expect(lines.slice(1)).toEqual([{ operation: 'put', status: 'OK', durationMs: 600, shard: 2, others: 2, ...TRACE }]);
  clock.advance(10_000);
  expect(lines).toHaveLength(2);
});

test('logs slow pipelined operations, including failed ones', () => {
  const { clock, lines, node, parts } = slowNode();
  const output = { write: () => undefined, congested: false, settled: () => undefined };
  const runner = new OperationRunner({ ...parts, account: testAccount(parts.clock, 'stream'), output });
  const none = { clientId: new Uint8Array(0), sequences: [], floor: 0, agesMs: [], ttlRows: [], ttlsMs: [] };
  const conditions = { ifAbsentRows: [], ifVersionRows: [], ifVersionTerms: [], ifVersionIndexes: [] };
  const more = { atomicStarts: [], atomicCounts: [], cancels: [], maxStalenessesMs: [], scans: [], timeoutsMs: [] };
  runner.submit({
    ...{ ...none, ...conditions, ...more, firstId: 1, consistencies: new Uint8Array(0) },
    ...{ kinds: new Uint8Array([OPERATION_KIND.delete]), keys: [utf8('four')], values: [] },
  });
  clock.advance(700);
  const [write] = node.writes;
  write!.sink.failed(write!.operations[0]!.tag, new NodeError('UNAVAILABLE', 'Away'));
  runner.advance();
  expect(lines).toEqual([{ operation: 'delete', status: 'UNAVAILABLE', durationMs: 700, shard: 4 }]);
});
