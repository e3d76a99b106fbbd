// Calls join the active OpenTelemetry trace.
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { afterAll, expect, test } from 'vitest';
import { errorDetail } from './support/fake-node.js';
import { connect, startNode } from './support/harness.js';

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
afterAll(() => context.disable());

const spanId = 'b7'.repeat(8);
const inTrace = <T>(digit: string, call: () => T, traceFlags = 1): T =>
  context.with(trace.setSpanContext(context.active(), { traceId: digit.repeat(32), spanId, traceFlags }), call);
const parent = (digit: string, flags = '01'): string => `00-${digit.repeat(32)}-${spanId}-${flags}`;

test('operations that share a frame each carry the span and flags of their caller, also in retries', async () => {
  const node = await startNode();
  const db = await connect(node);
  node.onRow = () => (node.frames.length === 1 ? errorDetail('UNAVAILABLE') : undefined);
  await Promise.all([
    inTrace('1', () => db.put('a', 'v')),
    inTrace('2', () => db.get('b'), 0),
    inTrace('A', () => db.batch([{ type: 'delete', key: 'c' }])),
    inTrace('0', () => db.get('d')),
    db.get('e'),
  ]);
  const sent = node.rows.map(({ key, traceparent }) => `${Buffer.from(key)} ${traceparent}`).sort();
  const expected = [`a ${parent('1')}`, `b ${parent('2', '00')}`, `c ${parent('a')}`, 'd ', 'e '];
  expect(sent).toEqual(expected.flatMap((row) => [row, row]));
});

test('all pages of a scan and all steps of an update carry the span of the call', async () => {
  const node = await startNode();
  for (let key = 0; key <= 1000; key++) node.preset(String(key), 'v');
  const db = await connect(node);
  for await (const _ of inTrace('1', () => db.scan()));
  await inTrace('2', () => db.update('a', () => 'v'));
  // The third request closes the snapshot.
  expect(node.rows.map(({ traceparent }) => traceparent)).toEqual(
    ['1', '1', '1', '2', '2'].map((digit) => parent(digit)),
  );
});

test('the traceparent option replaces the active span, also if it returns nothing', async () => {
  const node = await startNode();
  const given = [parent('2'), parent('3'), undefined];
  const db = await connect(node, { traceparent: () => given.shift() });
  await inTrace('1', async () => [await db.get('a'), await db.scan().next(), await db.get('a')]);
  expect(node.rows.map(({ traceparent }) => traceparent)).toEqual([parent('2'), parent('3'), '']);
});
