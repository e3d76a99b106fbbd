// What the client checks before it sends a transaction. norikv-server's sdk-coordination test runs them on real nodes.
import { expect, test } from 'vitest';
import type { NoriClient } from '../src/index.js';
import { connect, failure, startNode } from './support/harness.js';

const key = 'a';
const mebibyte = (name: string) => ({ type: 'put', key: name, value: new Uint8Array(2 ** 20) });

test('invalid arguments are rejected with their cause, and nothing is sent', async () => {
  const node = await startNode();
  const db = (await connect(node)) as unknown as Record<keyof NoriClient, (...args: unknown[]) => Promise<unknown>>;
  const calls: [keyof NoriClient, unknown[], RegExp][] = [
    ['txn', [{ check: [] }], /no option "check".*takes checks, reads, writes/],
    ['txn', [{ reads: key }], /reads must be an array/],
    ['txn', [{ reads: new Array(1) }], /key must be a string/],
    ['txn', [{ reads: new Array(1001).fill(key) }], /limit is 1000/],
    ['txn', [{ checks: [{ key, version: undefined }] }], /checks\[0\] must have exactly one/],
    ['txn', [{ checks: [{ key, absent: false }] }], /checks\[0\] must have exactly one/],
    ['txn', [{ checks: [{ key, present: true, value: 'x' }] }], /no option "value"/],
    ['txn', [{ writes: [{ type: 'set', key }] }], /writes\[0\].type/],
    ['txn', [{ writes: [{ type: 'put', key, value: '', ifAbsent: true }] }], /no option "ifAbsent".*checks: /],
    ['txn', [{ writes: [mebibyte('a'), mebibyte('b')] }], /request limit/],
    ['increment', [key, 5], /must be an object/],
    ['increment', [key, { amount: 5 }], /no option "amount"/],
    ['increment', [key, { by: 0.5 }], /by is 0.5/],
    ['increment', [key, { by: 2n ** 63n }], /fits in 64 bits/],
    ['increment', [key, { max: 2n ** 60n }], /pass a bigint as by/],
    ['increment', [key, { min: 2, max: 1 }], /min 2 is above max 1/],
    ['touch', [key, {}], /needs ttlMs/],
    ['touch', [key, { ttlMs: 0 }], /ttlMs is 0/],
    ['lock', [key, { ttlMs: 999 }], /ttlMs is 999/],
    ['tryLock', [key, { ttl: 5 }], /no option "ttl"/],
    ['liveMap', [{ onChange: 'log' }], /must be functions/],
  ];
  for (const [method, args, message] of calls) {
    const error = await failure(db[method](...args));
    expect([error.code, error.message]).toEqual(['INVALID_ARGUMENT', expect.stringMatching(message)]);
  }
  expect(await db.txn({})).toEqual({ ok: true, reads: [], writes: [] });
  expect(node.rows).toEqual([]);
});
