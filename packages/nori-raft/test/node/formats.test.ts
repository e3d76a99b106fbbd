import assert from 'node:assert/strict';
import { runInNewContext } from 'node:vm';
import { decode, encode } from '@msgpack/msgpack';
import fc from 'fast-check';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { decodeRecords, encodeRecord } from '../../src/node/checks/outcome-log.js';
import { ACCEPTED, hashResult } from '../../src/node/checks/outcomes.js';
import { RecentValues } from '../../src/node/checks/recent-values.js';
import { changeMembers, NO_MEMBERS } from '../../src/node/members.js';
import { decodeEntry, decodeMessage, encodeMessage, NO_PROGRESS } from '../../src/node/messages.js';
import { EMPTY_STATE, ReplicatedState } from '../../src/node/replicated-state.js';
import { StateEncoder } from '../../src/node/state-encoder.js';
import { verifyFile, withTrailer, writeFile } from '../../src/node/storage/checked-file.js';
import { commandCodec, decodeValues, encodeState } from '../../src/node/values.js';
import { flipByte } from './cluster.js';
import { LATER_MESSAGES } from './messages.js';

const add = { type: 'add', id: 'n1', address: 'n1:7000', incarnation: 'aa' };
const table = changeMembers(NO_MEMBERS, add);
const batch = {
  kind: 'batch',
  replicaId: 1,
  session: 7,
  replaces: 0,
  sequence: 1,
  after: 0,
  items: [Uint8Array.of(1), add],
};

describe('the default codec', () => {
  const { encode, decode } = commandCodec(undefined);
  const survives = (value) => assert.deepEqual(decode(encode([value])), [value]);

  test('returns any plain value unchanged', async () => {
    const kinds = { withBigInt: true, withMap: true, withSet: true, withNullPrototype: true, maxDepth: 4 };
    await fc.assert(fc.property(fc.anything(kinds), survives));
    const long = 'x'.repeat(300);
    const awkward = [
      -0,
      undefined,
      `\uFEFF${long}`,
      `${long}\uD800`,
      { [`${long}\uDC00`]: 1 },
      JSON.parse('{"__proto__":1}'),
    ];
    for (const value of [...awkward, new Date(-1), Buffer.from('a'), Uint8Array.of(1), { constructor: 1 }])
      survives(value);
    expect(decode(encode(runInNewContext('({ a: new Map([[1, new Date(5)]]) })')))).toEqual({
      a: new Map([[1, new Date(5)]]),
    });
  });

  test('reads the keys that the MessagePack library refuses, in their order and at any depth', async () => {
    // { a: 1, constructor: { prototype: [2] }, z: 3 }, as 0.8.0 has written it.
    const stored = Uint8Array.fromHex('83a16101ab636f6e7374727563746f7281a970726f746f747970659102a17a03');
    const value = { a: 1, constructor: { prototype: [2] }, z: 3 };
    expect(JSON.stringify(decode(stored))).toBe(JSON.stringify(value));
    expect(encode(value).toHex()).toBe(stored.toHex());
    const mixed = { prototype: new Map([[value, [value]]]), b: { '\uFEFFprototype': value, constructor: 1 } };
    survives(mixed);
    const deep = Array.from({ length: 490 }).reduce((inner) => ({ prototype: inner }), mixed);
    const chunks = Array.from(encodeState(deep), (byte) => Uint8Array.of(byte));
    assert.deepEqual(await Array.fromAsync(decodeValues(ReadableStream.from([...chunks, stored]))), [deep, value]);
  });

  test('does not let a machine modify the entry', () => {
    const bytes = encode([Uint8Array.of(1), Buffer.of(1)]);
    for (const array of decode(bytes)) array.fill(2);
    expect(decode(bytes).map(([byte]) => byte)).toEqual([1, 1]);
  });

  const circular = {};
  circular.self = circular;
  test.each([
    [{ a: [1, () => {}] }, 'command["a"][1] is a function'],
    [new Map([['k', new (class Account {})()]]), 'command["k"] is not plain data: it is an instance of Account'],
    [Promise.resolve(), 'Promise'],
    [new Float32Array(1), 'Float32Array'],
    [new Date(Number.NaN), 'invalid Date'],
    [circular, 'circular'],
    [undefined, 'undefined'],
    ['x'.repeat(2 ** 22), 'exceeds the limit of 4 MiB'],
  ])('refuses case %#', (command, message) => {
    expect(() => encode(command)).toThrow(message);
  });
});

test("a user's codec must return each command, by its own equality if it has one", () => {
  const json = { encode: (command) => Buffer.from(JSON.stringify(command)), decode: JSON.parse };
  expect(commandCodec(json).decode(commandCodec(json).encode({ a: 1 }))).toEqual({ a: 1 });
  expect(() => commandCodec(json).encode({ at: new Date(0) })).toThrow('returns another value');
  expect(commandCodec({ ...json, equals: () => true }).encode({ a: undefined })).toEqual(Buffer.from('{}'));
  expect(() => commandCodec({ ...json, encode: JSON.stringify }).encode(1)).toThrow('must return a Uint8Array');
});

test('a damaged message is refused, or decodes to a well-formed one', () => {
  const rng = new Rng(seedFromEnv());
  const announcement = {
    kind: 'announcement',
    address: 'n1:1',
    peers: ['n1'],
    clusterId: 'c',
    table,
    progress: NO_PROGRESS,
  };
  for (const message of [batch, { kind: 'recovery', table }, announcement, ...LATER_MESSAGES]) {
    const bytes = encodeMessage(message);
    expect(decodeMessage(bytes)).toMatchObject(message);
    for (let i = 0; i < 200; i++) {
      expect(decodeMessage(bytes.subarray(0, rng.int(bytes.length)))).toBeUndefined();
      const decoded = decodeMessage(bytes.with(rng.int(bytes.length), rng.int(256)));
      if (decoded !== undefined) expect(decodeMessage(encodeMessage(decoded))?.kind).toBe(decoded.kind);
    }
  }
  expect(() => decodeEntry(Uint8Array.of(0x91, 9))).toThrow('newer version');
});

test('an announcement has the unused fields that 0.8.0 requires, and is read without them', () => {
  const [message] = LATER_MESSAGES;
  const fields = decode(encodeMessage(message));
  expect([fields[5], fields[7]]).toEqual([
    { ...NO_PROGRESS, snapshotIndex: 0, snapshotVersion: 0, snapshotChecksum: 0 },
    { ...message.initial, shape: 0, samples: [], seedItems: 0 },
  ]);
  expect(decodeMessage(encode(fields.with(5, NO_PROGRESS).with(7, message.initial)))).toEqual(message);
});

describe('a state that is encoded in slices', () => {
  const sliced = (state) => {
    const encoder = new StateEncoder();
    const slices = [...encoder.add(state)].length;
    return { bytes: Buffer.concat(encoder.take()), slices };
  };
  const many = (count, value) => Array.from({ length: count }, (_, i) => [`k${i}`, value]);
  const CONTAINERS = [
    (pairs) => pairs,
    (pairs) => new Map(pairs),
    (pairs) => new Map([[pairs, 1]]),
    (pairs) => new Set(pairs),
    (pairs) => Object.fromEntries(pairs),
    (pairs) => Object.fromEntries([...pairs, ['__proto__', 1]]),
    (pairs) => Object.setPrototypeOf(Object.fromEntries(pairs), null),
  ];

  test('has the bytes of one that is encoded at once', async () => {
    const container = fc.constantFrom(...CONTAINERS);
    const value = fc.anything({
      withBigInt: true,
      withMap: true,
      withSet: true,
      withNullPrototype: true,
      maxDepth: 1,
      maxKeys: 2,
    });
    const property = fc.property(
      container,
      container,
      fc.constantFrom(0, 15, 16, 400, 1100),
      value,
      (outer, inner, count, leaf) => {
        const state = outer([
          ['inner', inner(many(count, leaf))],
          ['leaf', leaf],
          ['long', 'x'.repeat(70 * count)],
        ]);
        return sliced(state).bytes.equals(encodeState(state));
      },
    );
    await fc.assert(property, { seed: seedFromEnv(), numRuns: 40 });
    const large = new Set(new Array(66_000).keys());
    expect([sliced(large).bytes.equals(encodeState(large)), sliced(large).slices]).toEqual([true, 8]);
  });

  test('names the part that cannot be encoded', () => {
    const map = new Map([...many(2000, 1), ['bad', { f() {} }]]);
    expect(() => sliced({ map })).toThrow('state["map"]["bad"]["f"] is a function');
    const circular = [];
    circular.push(circular);
    expect(() => sliced(circular)).toThrow('is circular');
  });
});

test('a result has the same hash in every version, and no result makes hashing fail', () => {
  const results = [undefined, null, 0, 1.5, '1', 1n, [1], { a: 1 }, new Map([[1, 2]]), new Date(1), Buffer.of(1)];
  expect(results.map(hashResult)).toMatchInlineSnapshot(`
    [
      1550359,
      620681,
      3,
      1209051,
      174564,
      621248,
      1117580,
      692389,
      208771,
      1117580,
      1771092,
    ]
  `);
  const circular = {};
  circular.self = circular;
  expect(hashResult(circular)).toBeGreaterThan(ACCEPTED);
  const throwing = Object.defineProperty({}, 'a', { enumerable: true, get: () => JSON.parse('{') });
  expect([throwing, { ...new Array(300).fill(1) }].map(hashResult)).toEqual([ACCEPTED, ACCEPTED]);
});

test('recent values are unknown once they are overwritten, and before a gap', () => {
  const recent = new RecentValues(3);
  const known = () => [1, 2, 3, 4, 5, 6].map((index) => recent.get(index));
  for (const index of [1, 2, 3, 4, 1]) recent.set(index, index);
  expect(known()).toEqual([0, 2, 3, 4, 0, 0]);
  recent.set(6, 6);
  expect(known()).toEqual([0, 0, 0, 0, 0, 6]);
});

test('a damaged file of outcomes yields the records before the damage', () => {
  const records = [1, 3].map((from) => ({ kind: 'outcomes', from, outcomes: new Uint8Array(8).fill(from) }));
  const [first, second] = records.map(encodeRecord);
  const bytes = Uint8Array.of(...first, ...second);
  expect([...decodeRecords(bytes)]).toEqual(records);
  const rng = new Rng(seedFromEnv());
  for (let at = 0; at < bytes.length; at++) {
    for (const damaged of [bytes.subarray(0, at), bytes.with(at, bytes[at] ^ (1 + rng.int(255)))]) {
      expect([...decodeRecords(damaged)]).toEqual(records.slice(0, Number(at >= first.length)));
    }
  }
});

test('a change to any byte of a file is detected', async () => {
  const fs = new MemoryFileSystem();
  await writeFile(fs, '/file', withTrailer([Buffer.from('content')], { a: 1 }));
  for (let at = 0; at < (await fs.stat('/file')).sizeBytes; at++) {
    flipByte(fs, '/file', at);
    await expect(verifyFile(fs, '/file')).rejects.toMatchObject({ code: 'RAFT_CORRUPT_STATE' });
    flipByte(fs, '/file', at);
  }
  expect((await verifyFile(fs, '/file')).meta).toEqual({ a: 1 });
});

test('a batch is admitted once, after its predecessor, and only in the current session', () => {
  let state = new ReplicatedState({ ...EMPTY_STATE, table });
  for (const [fields, isAdmitted] of [
    [{ sequence: 2, after: 1 }, false],
    [{ sequence: 1 }, true],
    [{ sequence: 1 }, false],
    [{ sequence: 3, after: 1 }, true],
    [{ sequence: 2, after: 1 }, false],
    [{ session: 8, replaces: 0 }, false],
    [{ session: 8, replaces: 7 }, true],
    [{ session: 7, sequence: 1 }, false],
    [{ replicaId: 2 }, false],
  ]) {
    expect(state.admit({ ...batch, ...fields }) !== undefined, JSON.stringify(fields)).toBe(isAdmitted);
    state = new ReplicatedState(state.stored);
  }
});
