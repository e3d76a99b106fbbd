import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { NodeError } from '../../../src/domain/node-error.js';
import {
  decodeForwarded,
  decodeResults,
  encodeForwarded,
  encodeResults,
  type ForwardedResult,
  isForwardedRead,
} from '../../../src/domain/peer-calls/forwarded-operation.js';

const seed = seedFromEnv();
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe(`the encoding of forwarded requests (seed ${seed})`, () => {
  test('preserves a request', () => {
    const get = { kind: 'get', key: bytes('k'), consistency: 'stale_ok', maxStalenessMs: 700 } as const;
    expect(decodeForwarded(encodeForwarded({ timeoutMs: 5, operation: get }))).toEqual({
      timeoutMs: 5,
      operation: get,
    });
    const range = {
      prefix: bytes('{a}'),
      start: undefined,
      startExclusive: true,
      end: bytes('{a}z'),
      endInclusive: false,
    };
    const scan = {
      kind: 'scan',
      consistency: 'lease',
      maxStalenessMs: 0,
      reverse: true,
      withExpiry: true,
      limit: 5,
      token: bytes('t'),
      ...range,
    } as const;
    expect(decodeForwarded(encodeForwarded({ timeoutMs: 5, operation: scan }))).toEqual({
      timeoutMs: 5,
      operation: scan,
    });
    const put = {
      kind: 'put',
      key: bytes('a'),
      value: bytes('b'),
      ttlMs: 9,
      ifAbsent: true,
      ifVersion: undefined,
      tag: 0,
    } as const;
    const remove = {
      kind: 'delete',
      key: bytes('c'),
      value: bytes(''),
      ttlMs: 0,
      ifAbsent: false,
      ifVersion: { term: 3, index: 2 ** 40 },
      tag: 1,
    } as const;
    for (const identity of [undefined, { clientId: 'ab'.repeat(16), sequence: 7, floor: 3, ageMs: 12 }]) {
      const operation = { kind: 'write', operations: [put, remove], identity } as const;
      expect(decodeForwarded(encodeForwarded({ timeoutMs: 0, operation }))).toEqual({ timeoutMs: 0, operation });
    }
  });

  test('preserves all fields of an error', () => {
    const leader = { id: 'n2', address: 'h:1', term: 4 };
    const results: ForwardedResult[] = [
      { kind: 'value', value: bytes('v'), version: { term: 1, index: 2 }, expiresAtMs: 0 },
      { kind: 'absent' },
      {
        kind: 'page',
        page: {
          entries: [{ key: bytes('k'), value: bytes('v'), version: { term: 1, index: 9 } }],
          nextToken: bytes('n'),
        },
      },
      { kind: 'written', version: { term: 1, index: 3 }, existed: false },
      { kind: 'failed', error: new NodeError('VERSION_MISMATCH', 'no', { current: { term: 1, index: 1 } }) },
      { kind: 'failed', error: new NodeError('NOT_LEADER', 'n2', { leader, retryAfterMs: 50 }) },
    ];
    const decoded = decodeResults(encodeResults(results));
    expect(decoded).toEqual(results);
    expect(
      decoded.slice(4).map((each) => each.kind === 'failed' && { ...each.error, message: each.error.message }),
    ).toEqual(results.slice(4).map((each) => each.kind === 'failed' && { ...each.error, message: each.error.message }));
  });

  test('appends the expiry of a value to the bytes that older nodes read', () => {
    const found = { kind: 'value', value: bytes('v'), version: { term: 1, index: 2 } } as const;
    const released = [1, 0, 1, 2, 1, 0x76];
    for (const [expiresAtMs, suffix] of [
      [0, []],
      [300, [0xac, 2]],
    ] as const) {
      const encoded = encodeResults([{ ...found, expiresAtMs }]);
      expect([...encoded]).toEqual([...released, ...suffix]);
      expect(decodeResults(encoded)).toEqual([{ ...found, expiresAtMs }]);
    }
  });

  test('preserves the expiry of scan entries', () => {
    const entry = { key: bytes('k'), value: bytes('v'), version: { term: 1, index: 9 } };
    const entries = [0, 1_800_000_000_000].map((expiresAtMs) => ({ ...entry, expiresAtMs }));
    const results: ForwardedResult[] = [{ kind: 'page', page: { entries, nextToken: bytes('') } }];
    expect(decodeResults(encodeResults(results))).toEqual(results);
  });

  test('decodes damaged bytes or throws a RangeError', () => {
    const rng = new Rng(seed);
    const operation = { kind: 'get', key: bytes('key'), consistency: 'lease', maxStalenessMs: 0 } as const;
    const requests = [
      encodeForwarded({ timeoutMs: 100, operation }).slice(),
      encodeResults([{ kind: 'absent' }]).slice(),
    ];
    for (let i = 0; i < 2000; i++) {
      const damaged = rng.pick(requests).slice(0, 1 + rng.int(40));
      damaged[rng.int(damaged.length)]! ^= 1 + rng.int(255);
      for (const decode of [decodeForwarded, decodeResults]) {
        try {
          decode(damaged);
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }
    }
  });
});

test("a lock's wait and ticket follow the bytes that older nodes read", () => {
  const key = Uint8Array.of(1);
  const txn = {
    checks: [{ kind: 'absent', key }],
    reads: [],
    writes: [{ kind: 'put', key, value: key, ttlMs: 5 }],
  } as const;
  const lock = { waiter: Uint8Array.of(7, 8), ticket: 300, waitMs: 9, leave: true, mayReturn: true };
  const plain = { timeoutMs: 1, operation: { kind: 'txn', txn, identity: undefined } } as const;
  const queued = { ...plain, operation: { ...plain.operation, txn: { ...txn, lock } } };
  expect([...encodeForwarded(queued)]).toEqual([...encodeForwarded(plain), 3, 2, 7, 8, 0xac, 2, 9]);
  expect(decodeForwarded(encodeForwarded(queued))).toEqual(queued);

  const result = { ok: false, reason: 'check', index: 0, current: undefined } as const;
  const results = [{ kind: 'txn', result: { ...result, ticket: 300 } }] as const;
  expect([...encodeResults(results)]).toEqual([...encodeResults([{ kind: 'txn', result }]), 0xac, 2]);
  expect(decodeResults(encodeResults(results))).toEqual(results);
});

test('a commit in a view keeps its view and ranges, in a fixed encoding', () => {
  const unchanged = [{ start: bytes('a'), end: bytes('') }];
  const txn = { checks: [], reads: [], writes: [{ kind: 'delete', key: bytes('k') }], view: bytes('v'), unchanged };
  const identity = { clientId: 'c', sequence: 2, floor: 1, ageMs: 0 };
  const request = { timeoutMs: 9, operation: { kind: 'txn', txn, identity } };
  const encoded = encodeForwarded(request);
  expect(Buffer.from(encoded).toString('hex')).toBe('0900000501630201000f1a05080212016b3201763a030a0161');
  expect(decodeForwarded(encoded)).toEqual(request);
  expect(isForwardedRead(encoded)).toBe(false);
});

test.each([
  ['a plain transaction', {}, '09000006ac0203016302010000000101016b'],
  ['a commit in a view', { view: bytes('v') }, '09000006ac020501630201000a1a05080212016b320176'],
])('%s with a home has a fixed encoding', (_name, fields, hex) => {
  const txn = { checks: [], reads: [], writes: [{ kind: 'delete', key: bytes('k') }], ...fields };
  const identity = { clientId: 'c', sequence: 2, floor: 1, ageMs: 0 };
  const request = { timeoutMs: 9, operation: { kind: 'txn', txn, identity, home: 300 } };
  const golden = new Uint8Array(Buffer.from(hex, 'hex'));
  expect(encodeForwarded(request)).toEqual(golden);
  expect([decodeForwarded(golden), isForwardedRead(golden)]).toEqual([request, false]);
});

test.each([
  [{ reason: 'changed' }, '0106080200'],
  [{ reason: 'bounds', expiresAtMs: 7 }, '01060202000007'],
])('the rejection %j has a fixed encoding', (fields, hex) => {
  const results = [{ kind: 'txn', result: { ok: false, index: 2, ...fields } }];
  expect(Buffer.from(encodeResults(results)).toString('hex')).toBe(hex);
  expect(decodeResults(encodeResults(results))).toEqual(results);
});
