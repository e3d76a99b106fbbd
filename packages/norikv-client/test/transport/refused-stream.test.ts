// The status with which a node ends a stream describes the stream or one frame, never the outcome of an operation.
// Writes in flight are retried with their idempotency key, or fail with OUTCOME_UNKNOWN.
import { expect, test } from 'vitest';
import type { PipelineCall, ReceivedRow } from '../support/fake-node.js';
import { connect, failure, startNode, text } from '../support/harness.js';

/** Ends a stream as a node does when it rejects a frame. */
const refuse = ({ stream }: PipelineCall, status: number, message = 'no%20way'): void => {
  stream.removeAllListeners('wantTrailers');
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': String(status), 'grpc-message': message }));
  stream.end();
};

test.each([3, 4, 8, 12, 13])('a write has an unknown outcome when its stream ends with status %i', async (status) => {
  const node = await startNode({ onRows: (_, call) => refuse(call, status) });
  // With no budget a retry waits for a second, which the deadline does not allow.
  const client = await connect(node, { retryBudget: 0 });
  const [put, remove, batch] = await Promise.all([
    failure(client.put('k', 'v', { timeoutMs: 900 })),
    failure(client.delete('k', { timeoutMs: 900 })),
    failure(client.batch([{ type: 'put', key: 'k', value: 'v' }], { timeoutMs: 900 })),
  ]);
  for (const error of [put, remove, batch]) {
    expect(error.code).toBe('OUTCOME_UNKNOWN');
    expect(error.message).toMatch(/no way/);
    expect(error.details.attempts[0]).toMatchObject({
      code: 'UNAVAILABLE',
      message: `The node ended the stream with gRPC status ${status}: no way`,
    });
  }
  expect(client.stats()).toMatchObject({ pending: 0, pendingBytes: 0 });
});

test('a read whose stream is always rejected fails at its deadline with the message of the node', async () => {
  const node = await startNode({ onRows: (_, call) => refuse(call, 12) });
  const client = await connect(node);
  const error = await failure(client.get('a', { timeoutMs: 1_000 }));
  expect(['UNAVAILABLE', 'DEADLINE_EXCEEDED']).toContain(error.code);
  expect(error.message).toMatch(/no way/);
  expect(error.details.attempts.length).toBeGreaterThan(1);
});

test('operations on a rejected stream are retried, and writes are applied once', async () => {
  const node = await startNode();
  const client = await connect(node);
  await client.put('read', 'r');
  const before = node.rows.length;
  let first: readonly ReceivedRow[] | undefined;
  node.onRows = (rows, call) => {
    if (first !== undefined) return call.respond(rows);
    first = rows;
    // Apply everything and respond to nothing.
    call.apply(rows);
    refuse(call, 3);
  };
  const [put, batch, read] = await Promise.all([
    client.put('a', '1', { ifAbsent: true }),
    client.batch([
      { type: 'put', key: '{t}b', value: '2', ifAbsent: true },
      { type: 'delete', key: '{t}c' },
    ]),
    client.get('read'),
  ]);
  expect(put.version).toEqual({ term: 1, index: 2 });
  expect(batch).toMatchObject([{ version: { index: 3 } }, { version: { index: 4 }, deleted: false }]);
  expect(text(read?.value)).toBe('r');
  const again = node.rows.slice(before + first!.length);
  expect(again.map((row) => row.sequence).sort()).toEqual(first!.map((row) => row.sequence).sort());
  for (const row of first!) expect(row.ageMs).toBe(0);
  for (const row of again) if (row.sequence > 0) expect(row.ageMs).toBeGreaterThan(0);
  expect(client.stats()).toMatchObject({ failed: 0, pending: 0 });
});

test('retries after a rejected stream use the retry budget', async () => {
  const node = await startNode();
  const client = await connect(node, { retryBudget: 1 });
  let refused = 0;
  node.onRows = (_, call) => {
    refused++;
    refuse(call, 3);
  };
  // The first retry takes the only token; the second would wait for a second, which the deadline does not allow.
  const error = await failure(client.put('a', '1', { timeoutMs: 990 }));
  expect([error.code, refused]).toEqual(['OUTCOME_UNKNOWN', 2]);
  expect(error.message).toMatch(/no time left to retry/);
});

test('retries after a draining node ends its stream do not use the budget', async () => {
  const node = await startNode();
  const client = await connect(node, { retryBudget: 0 });
  let refused = 0;
  node.onRows = (rows, call) => (++refused < 4 ? refuse(call, 14) : call.respond(rows));
  await client.put('a', '1', { timeoutMs: 5_000 });
  expect(node.rows).toHaveLength(4);
  expect(client.stats()).toMatchObject({ retries: 3, failed: 0 });
});

test('cancellations are not attached to a large frame', async () => {
  const node = await startNode({ onRow: (row) => (row.timeoutMs > 5_000 ? 'silence' : undefined) });
  const client = await connect(node);
  await client.put('warm', 'up', { timeoutMs: 1_000 });
  const abort = new AbortController();
  const slow = Array.from({ length: 4_000 }, (_, i) =>
    failure(client.put(`slow ${i}`, 'v', { signal: abort.signal, timeoutMs: 10_000 })),
  );
  while (node.rows.length < 4_001) await new Promise((resolve) => setImmediate(resolve));
  abort.abort();
  const MIB = 1024 * 1024;
  const big = client.batch(
    [
      { type: 'put', key: '{t}a', value: new Uint8Array(MIB) },
      { type: 'put', key: '{t}b', value: new Uint8Array(MIB - 400) },
    ],
    { timeoutMs: 5_000 },
  );
  const small = client.put('small', 'v', { timeoutMs: 5_000 });
  await Promise.all([big, small, ...slow]);
  while (node.cancels.length < 4_000) await new Promise((resolve) => setImmediate(resolve));
  const large = node.frames.filter((frame) => frame.values.some((value) => value.length >= MIB));
  expect(large).toHaveLength(1);
  expect(large[0]!.cancels).toEqual([]);
  expect(new Set(node.cancels).size).toBe(4_000);
});
